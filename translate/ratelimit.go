package translate

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/translate/record"
)

// RateLimitServices holds the address of the global rate limit service for the proxies of each cluster. Gateway records
// carry the address, so edge replicas need no setting of their own. The zero value means that no cluster has a service.
type RateLimitServices struct {
	byCluster map[string]*record.RateLimitService // the key "" is the default for all other clusters
	caPEM     []byte
}

// SetAddresses sets the addresses, each of the form [CLUSTER=]grpc://HOST:PORT, or with grpcs for TLS.
func (s *RateLimitServices) SetAddresses(values []string) error {
	s.byCluster = map[string]*record.RateLimitService{}
	for _, v := range values {
		cluster, address, named := strings.Cut(v, "=")
		if !named {
			cluster, address = "", v
		}
		service, err := parseRateLimitService(address)
		if err != nil {
			return err
		}
		if s.byCluster[cluster] != nil {
			return fmt.Errorf("%q is a second address for the same clusters: remove one", v)
		}
		s.byCluster[cluster] = service
	}
	return nil
}

func parseRateLimitService(address string) (*record.RateLimitService, error) {
	malformed := fmt.Errorf("%q: write grpc://HOST:PORT, or grpcs://HOST:PORT for TLS", address)
	u, err := url.Parse(address)
	if err != nil || address != "grpc://"+u.Host && address != "grpcs://"+u.Host {
		return nil, malformed
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	out := &record.RateLimitService{Host: strings.ToLower(u.Hostname()), Port: uint16(port), TLS: u.Scheme == "grpcs"}
	ip, _ := netip.ParseAddr(out.Host)
	switch isName := len(validation.IsDNS1123Subdomain(strings.TrimSuffix(out.Host, "."))) == 0; {
	case err != nil || port == 0 || !isName && !ip.IsValid():
		return nil, malformed
	case out.TLS && ip.IsValid():
		return nil, fmt.Errorf("%q: TLS needs the name that the certificate has, not an IP address", address)
	}
	return out, nil
}

// SetTrust sets the PEM certificates that proxies trust for addresses with TLS.
func (s *RateLimitServices) SetTrust(text string) error {
	file := pemfile.Read([]byte(text))
	if len(file.Blocks) > len(file.Certificates) {
		return errors.New("it has a PEM block that is no certificate: remove that")
	}
	s.caPEM = file.Bundle()
	if s.caPEM == nil {
		return errors.New("it has no PEM certificate: give the text, not the name of a file")
	}
	return nil
}

// rateLimitService returns the rate limit service for the cluster's Gateways, or nil if there is none.
func (c Config) rateLimitService() *record.RateLimitService {
	all := c.RateLimitServices
	if all == nil || !c.Allows(format.Policies) {
		return nil
	}
	service := cmp.Or(all.byCluster[c.Cluster], all.byCluster[""])
	if service == nil || !service.TLS {
		return service
	}
	out := *service
	out.Trust = all.caPEM
	return &out
}

// missingRateLimitService returns a problem if an AccessPolicy has global rate limits but the cluster has no rate limit
// service.
func missingRateLimitService(v *view, p *attach.Policy) []record.Problem {
	cfg := v.c.cfg
	global := func(l policyv1.RateLimit) bool { return l.Scope == policyv1.ScopeGlobal }
	if cfg.RateLimitServices == nil || cfg.rateLimitService() != nil || !cfg.Allows(format.Policies) ||
		v.isReportOnly(p) ||
		specOf[policyv1.AccessPolicySpec](p).Global != nil || // A global policy's status names the Gateways instead.
		!slices.ContainsFunc(specOf[policyv1.AccessPolicySpec](p).RateLimits, global) {
		return nil
	}
	return []record.Problem{{Condition: string(gatewayv1.RouteConditionPartiallyInvalid), Reason: "NoRateLimitService",
		Rule: -1, Message: "rateLimits: each proxy counts on its own, because cluster " + cfg.Cluster + " has no rate " +
			"limit service: have the chart's value rateLimits or --rate-limit-service set, or use scope Proxy"}}
}
