// SPDX-License-Identifier: Apache-2.0

package dev

import (
	"log/slog"
	"net/http"
	"sync"

	"github.com/fleetgate/fleetgate/cmd/internal/firewall"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// sharedFirewall has the default rules, and serves all simulated pods. Envoy's access log names the rules that refuse.
var sharedFirewall = sync.OnceValues(func() (*firewall.Server, error) {
	return firewall.New(firewall.RuleFiles{}, slog.New(slog.DiscardHandler))
})

func isFirewallCheck(r *http.Request) bool { return r.Header.Get(envoy.FirewallSettingsHeader) != "" }

// serveFirewall lets a simulated pod act as a real firewall if a policy uses it as one.
func serveFirewall(w http.ResponseWriter, r *http.Request) {
	server, err := sharedFirewall()
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	server.ServeHTTP(w, r)
}
