// SPDX-License-Identifier: Apache-2.0

package problems

import (
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	reasonClientCAExpired     = "ClientCAExpired"
	reasonClientCAExpiresSoon = "ClientCAExpiresSoon"
)

// IsOfClientCA reports whether a finding is about the CAs of a port. All listeners of the port share that finding, and
// its subject is their Gateway.
func IsOfClientCA(f api.Finding) bool {
	return f.Reason == reasonClientCAExpired || f.Reason == reasonClientCAExpiresSoon
}

// clientCA is the CA that expires last among those that a port trusts for client certificates. The other CAs do not
// count, because one expires in each rotation.
type clientCA struct {
	Certificate
	gateway api.Ref
	port    int32
}

func clientCAOf(state *assemble.State, owner record.Key, facts assemble.ListenerFacts) *clientCA {
	if facts.ClientCA == nil {
		return nil
	}
	if gateway, _, isSet := state.ParentOf(owner); isSet {
		owner = gateway
	}
	return &clientCA{Certificate{From: facts.ClientCA.NotBefore, Until: facts.ClientCA.NotAfter},
		refOf(owner, "Gateway"), facts.Port}
}

func (c *clientCA) findingAt(now time.Time) *api.Finding {
	if c == nil || !now.After(c.Due()) {
		return nil
	}
	f := errorFinding(c.gateway, reasonClientCAExpired, fmt.Sprintf("port %d refuses all clients after %s, when their "+
		"last CA expires: renew the CA that tls.frontend names", c.port, formatTime(c.Until)))
	if !now.After(c.Until) {
		f.Severity, f.Reason = api.SeverityWarning, reasonClientCAExpiresSoon
	}
	return f
}
