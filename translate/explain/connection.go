package explain

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	proxyprotocolv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/proxy_protocol/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpproxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	udpproxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/udp/udp_proxy/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// trace follows a Probe through the resources of one fleet.
type trace struct {
	Probe
	*Tracer
	gateway      record.Key
	fleet        string
	client       netip.Addr // the address that AccessPolicies see; the zero value if it is unknown
	isL4         bool       // the listener forwards bytes or datagrams, so only addresses are checked
	upgradeOffer string     // the upgrade protocol that the request offers to its route; empty if none
	authHeaders  []string   // the headers that auth checks have set so far
	answer       Answer
	err          error // error of the first resource that could not be decoded
}

// errConfigChanged means that the listener referred to a resource that has been removed in the meantime.
var errConfigChanged = errors.New("the configuration is changing: try again")

// Gateway returns what the Envoys of a Gateway do with a probe, once they have received their current configuration.
func Gateway(state *assemble.State, gateway record.Key, p Probe) (Answer, error) {
	return NewTracer(state).Trace(gateway, p)
}

// port returns the port that the client connects to.
func (p Probe) port() string {
	if p.usesTLS() {
		return cmp.Or(strings.TrimLeft(p.URL.Port(), "0"), "443")
	}
	return cmp.Or(strings.TrimLeft(p.URL.Port(), "0"), "80")
}

func (p Probe) usesTLS() bool { return p.URL.Scheme == "https" || p.URL.Scheme == "tls" }

// serverName returns the name that the client sends in its TLS handshake. Clients send no name for an IP address (RFC
// 6066, section 3).
func (p Probe) serverName() string {
	if _, err := netip.ParseAddr(p.URL.Hostname()); err == nil || !p.usesTLS() {
		return ""
	}
	return strings.TrimSuffix(strings.ToLower(p.URL.Hostname()), ".")
}

// addOutcome adds an outcome for a share of the traffic. It merges equal outcomes.
func (t *trace) addOutcome(percent float64, o Outcome) {
	if percent == 0 {
		return
	}
	i := slices.IndexFunc(t.answer.Outcomes, func(known Outcome) bool { return known.String() == o.String() })
	if i < 0 {
		i, t.answer.Outcomes = len(t.answer.Outcomes), append(t.answer.Outcomes, o)
	}
	t.answer.Outcomes[i].Percent += percent
}

func (t *trace) closeConnection(reason string) {
	t.addOutcome(100, Outcome{Action: Close, Reason: reason})
}

func (t *trace) addRequirement(r Requirement) {
	if !slices.Contains(t.answer.Requires, r) {
		t.answer.Requires = append(t.answer.Requires, r)
	}
}

func (t *trace) addNote(text string) {
	if !slices.Contains(t.answer.Notes, text) {
		t.answer.Notes = append(t.answer.Notes, text)
	}
}

// traceConnection follows the probe from the listener of its port to a filter chain.
func (t *trace) traceConnection() {
	name, protocol := t.fleet+"/"+t.port(), "TCP"
	if t.URL.Scheme == "udp" {
		name, protocol = name+"/udp", "UDP"
	}
	l, _, listens := loadResource[listenerv3.Listener](t, resource.Listener, name)
	t.answer.Listens = listens
	if !listens {
		why := t.listenerProblem(t.serverName())
		t.answer.Listens = why != ""
		t.closeConnection(cmp.Or(why, fmt.Sprintf("no listener has %s port %s", protocol, t.port())))
		return
	}
	if l.GetUdpListenerConfig().GetQuicOptions() != nil {
		t.closeConnection("the port expects HTTP/3, which has the same routes as https:// on that port")
		return
	}
	if t.isEastWest() {
		t.closeConnection("the port accepts only the proxies of other member clusters")
		return
	}
	for _, f := range l.ListenerFilters {
		if p := compiled.As[proxyprotocolv3.ProxyProtocol](f.GetTypedConfig()); p != nil &&
			!p.AllowRequestsWithoutProxyProtocol {
			t.addRequirement(ProxyProtocol)
		}
		if p := compiled.As[udpproxyv3.UdpProxyConfig](f.GetTypedConfig()); p != nil {
			action := p.GetMatcher().GetOnNoMatch().GetAction()
			t.traceL4(compiled.As[udpproxyv3.Route](action.GetTypedConfig()).GetCluster())
			return
		}
	}
	chain := t.selectChain(itemsForHost(t, l, l.FilterChains, serverNames, t.serverName()))
	switch {
	case chain != nil && len(chain.Filters) > 0:
		t.traceChain(chain)
	case !t.usesTLS():
		t.closeConnection("the port expects TLS")
	case t.serverName() == "":
		t.closeConnection("the listeners of the port have hostnames, and clients send no server name for an IP address")
	default:
		t.closeConnection(cmp.Or(t.listenerProblem(t.serverName()),
			"no listener of the port has a hostname that matches "+t.serverName()))
	}
}

func serverNames(c *listenerv3.FilterChain) []string { return c.GetFilterChainMatch().GetServerNames() }

// selectChain returns the chain with the most specific server name. Among equally specific chains, it prefers the chain
// for the client's address.
func (t *trace) selectChain(chains []*listenerv3.FilterChain) (chosen *listenerv3.FilterChain) {
	best, server := -1, t.serverName()
	for _, c := range chains {
		names, ranges := c.GetFilterChainMatch().GetServerNames(), c.GetFilterChainMatch().GetDirectSourcePrefixRanges()
		// Skip the chain that closes the connections of denied clients. checkPolicies checks the client's address
		// instead, because it can name the policy that denies it.
		if strings.HasSuffix(c.Name, "#refused") {
			continue
		}
		if len(ranges) > 0 && !slices.ContainsFunc(ranges, t.comesFromRange) {
			t.noteUntrustedClient()
			continue
		}
		if len(names) == 0 {
			names = []string{"*"}
		}
		for _, name := range names {
			if score := 2*rank(name) + min(len(ranges), 1); MatchesDomain(name, server) && score > best {
				chosen, best, t.answer.Hostname = c, score, name
			}
		}
	}
	return chosen
}

// noteUntrustedClient adds a note that the result assumes an untrusted client, if the probe has no source address. The
// note is needed because the Gateway treats trusted clients differently.
func (t *trace) noteUntrustedClient() {
	if !t.From.IsValid() && len(t.answer.Notes) == 0 {
		t.answer.Notes = []string{"this is the answer for a client outside of trustedCIDRs; --from sets its address"}
	}
}

func (p Probe) comesFromRange(r *corev3.CidrRange) bool {
	address, err := netip.ParseAddr(r.AddressPrefix)
	return err == nil && netip.PrefixFrom(address, int(r.PrefixLen.GetValue())).Contains(p.From)
}

// traceChain follows the probe through a filter chain.
func (t *trace) traceChain(chain *listenerv3.FilterChain) {
	tls := memoize(t, chain, func() *tlsv3.DownstreamTlsContext {
		return compiled.As[tlsv3.DownstreamTlsContext](chain.GetTransportSocket().GetTypedConfig())
	})
	manager := t.managerOf(chain)
	switch {
	case tls != nil && !t.usesTLS():
		t.closeConnection("the port expects TLS")
		return
	case tls == nil && t.usesTLS() && manager != nil:
		t.closeConnection("the port expects HTTP without TLS")
		return
	case tls.GetRequireClientCertificate().GetValue():
		t.addRequirement(ClientCertificate)
	}
	if manager == nil {
		t.answer.Listener = chain.Name[:max(0, strings.LastIndex(chain.Name, "/"))]
		t.traceL4(compiled.As[tcpproxyv3.TcpProxy](t.lastFilterConfig(chain)).GetCluster())
		return
	}
	if tls != nil {
		t.answer.Listener, _, _ = strings.Cut(chain.Name, "#")
	}
	t.traceRequest(manager)
}

// managerOf returns the HTTP connection manager of a filter chain, or nil if the chain is a TCP proxy.
func (t *trace) managerOf(chain *listenerv3.FilterChain) *hcmv3.HttpConnectionManager {
	config := t.lastFilterConfig(chain)
	return memoize(t, config,
		func() *hcmv3.HttpConnectionManager { return compiled.As[hcmv3.HttpConnectionManager](config) })
}

// lastFilterConfig returns the configuration of a chain's last network filter. The configuration may be a separate
// resource (ECDS).
func (t *trace) lastFilterConfig(chain *listenerv3.FilterChain) *anypb.Any {
	f := chain.Filters[len(chain.Filters)-1]
	if f.GetConfigDiscovery() == nil {
		return f.GetTypedConfig()
	}
	e, _, ok := loadResource[corev3.TypedExtensionConfig](t, resource.Extension, f.Name)
	if !ok {
		t.err = cmp.Or(t.err, errConfigChanged)
	}
	return e.TypedConfig
}

func (t *trace) isEastWest() bool {
	facts := memoize(t, t.gateway, func() []assemble.ListenerFacts {
		status, _ := t.state.GatewayStatus(t.gateway)
		return status.Facts
	})
	return t.URL.Scheme != "udp" && slices.ContainsFunc(facts, func(f assemble.ListenerFacts) bool {
		return f.Protocol == "fleetgate.io/EastWest" && fmt.Sprint(f.Port) == t.port()
	})
}
