package nginx

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// controller is the configuration of ingress-nginx itself. Its settings are the keys of the ConfigMap.
type controller struct {
	*settings
	workload
	configured                     bool // the input has the ConfigMap
	balancer                       *balancer
	certificate                    string // NAMESPACE/NAME of the default certificate, "" = unknown
	request, response              edits
	inHTTP, inServers, inLocations snippet
	streams                        []*stream
	defaultService                 *defaultService // nil = there is none
	blocklists                     []blocklist
}

// readController reads the ConfigMap, the flags and the Service of ingress-nginx.
func (c *conversion) readController(pods workload, served []*ingress) (*controller, error) {
	k := &controller{settings: newSettings(c.out.AboutText("ingress-nginx")), workload: pods}
	configMap, err := c.findConfigMap(k.args["configmap"])
	if err != nil {
		return nil, err
	}
	k.configured = configMap.Unstructured != nil
	if k.configured {
		k.notes = c.out.About(configMap)
		data, _ := configMap.Object["data"].(Map)
		for key, value := range data {
			k.values[key] = strings.TrimSpace(scalar(value))
		}
	} else {
		k.notes.Different("ConfigMap", "the input has none, so the defaults are assumed. If yours has settings, add "+
			"it, and name it with --configmap")
	}
	if doubt := cmp.Or(configMap.Doubt, pods.Doubt); doubt != "" {
		k.deny("the manifest", doubt)
	}
	k.certificate = cmp.Or(c.DefaultCertificate, k.args["default-ssl-certificate"])
	k.denyBy(lookupKey)
	c.readStreams(k)
	c.readDefaultService(k)
	c.readHeaders(k)
	readSnippet(k.settings, "main-snippet", inMain)
	k.inHTTP = readSnippet(k.settings, "http-snippet", inHTTP)
	k.response = append(k.response, k.inHTTP.response...)
	k.inServers = readSnippet(k.settings, "server-snippet", inServer)
	k.inLocations = readSnippet(k.settings, "location-snippet", inLocation)
	if k.inServers.answer != nil || k.inServers.locations != nil {
		k.differs("server-snippet", "it does not answer for hosts that no Ingress names")
	}
	k.balancer = c.readBalancer(k, served)
	k.checkRedirectServer()
	k.readBlocklists()
	return k, nil
}

// findConfigMap returns the ConfigMap that the user or the controller names, or else the one with the chart's labels or
// name. It returns a zero object if there is none.
func (c *conversion) findConfigMap(named string) (convert.Object, error) {
	if c.ConfigMap.Name != "" {
		named = c.ConfigMap.String()
	}
	if named != "" {
		namespace, name := qualified(named, "")
		o, ok := c.in.Get("", "ConfigMap", namespace, name)
		if !ok && c.ConfigMap.Name != "" {
			return o, fmt.Errorf("the input lacks the ConfigMap %s. Add it", named)
		}
		return o, nil
	}
	all := slices.DeleteFunc(slices.Clone(c.in.All("", "ConfigMap")), func(o convert.Object) bool {
		return o.GetName() != "ingress-nginx-controller" && o.GetName() != "nginx-configuration" &&
			(!ofController(o) || !strings.HasSuffix(o.GetName(), "-controller"))
	})
	if len(all) > 1 {
		return convert.Object{}, fmt.Errorf("both %s and %s may be the ConfigMap of ingress-nginx. Name one with "+
			"--configmap",
			all[0], all[1])
	}
	return append(all, convert.Object{})[0], nil
}

func ofController(o convert.Object) bool {
	return o.GetLabels()["app.kubernetes.io/name"] == "ingress-nginx" ||
		strings.HasPrefix(o.GetLabels()["helm.sh/chart"], "ingress-nginx-")
}

func (k *controller) proxyProtocol() bool { return k.flag("use-proxy-protocol", false) }

// learnsScheme reports whether a request without TLS may count as one over HTTPS. With the PROXY protocol, nginx and
// Envoy both tell that by the port 443.
func (k *controller) learnsScheme() bool { return k.behindProxy() || k.proxyProtocol() }

// mayMissClients reports whether nginx may see addresses of clients that Envoy will not.
func (k *controller) mayMissClients() bool {
	return k.balancer.notes == nil && !k.proxyProtocol() && !k.trustsAddresses()
}

// behindProxy reports whether X-Forwarded-Proto says if a request came over HTTPS.
func (k *controller) behindProxy() bool { return k.flag("use-forwarded-headers", false) }

func (k *controller) trustsAddresses() bool {
	realIP := k.flag("enable-real-ip", false)
	return k.behindProxy() || realIP
}

// otherAddressHeader reports whether nginx takes the client's address from another header than X-Forwarded-For.
func (k *controller) otherAddressHeader() bool {
	return k.readsAddressHeader() && !keysByName[addressHeaderKey].isHarmless(k.values[addressHeaderKey])
}

// readsAddressHeader reports whether nginx takes the client's address from any header.
func (k *controller) readsAddressHeader() bool {
	return k.behindProxy() || k.trustsAddresses() && !k.proxyProtocol()
}

const (
	addressHeaderKey = "forwarded-for-header"
	onlyForwardedFor = "Fleetgate takes the client's address only from X-Forwarded-For. Make sure that it is there"
)

// defaults returns the fields of the Gateway's TrafficPolicy.
func (k *controller) defaults() Map {
	policy := Map{"maxRequestBody": "1Mi", "streamIdleTimeout": "60s", "loadBalancing": Map{"type": "RoundRobin"},
		"upgrades": []string{"SPDY/3.1", "tailscale-control-protocol", "DERP"}}
	maps.Copy(policy, trafficPolicy(k.settings))
	var compression []string
	if k.flag("enable-brotli", false) {
		compression = append(compression, "Brotli")
	}
	if k.flag("use-gzip", false) {
		compression = append(compression, "Gzip")
	}
	if compression != nil {
		policy["compression"] = compression
	}
	if seconds := k.number("upstream-keepalive-timeout", 0); seconds > 0 {
		policy["connectionIdleTimeout"] = duration(min(seconds, 3600))
	}
	return policy
}

// fleet returns the spec of a Gateway's EnvoyFleet.
func (k *controller) fleet() Map {
	headers, timeouts := Map{"setForwarded": true, "keepRequestID": true}, Map{}
	spec := Map{"headers": headers}
	switch behindProxy := k.behindProxy(); {
	case k.proxyProtocol():
		spec["proxyProtocol"] = Map{}
	case behindProxy:
		spec["clientIPDetection"] = Map{"xForwardedFor": k.trustedProxies()}
	case k.trustsAddresses():
		spec["clientIPDetection"] = Map{"xForwardedFor": k.trustedProxies(), "trust": "Address"}
	}
	if k.flag("enable-underscores-in-headers", false) {
		headers["withUnderscoresAction"] = "Allow"
	}
	if k.flag("disable-access-log", false) {
		spec["accessLog"] = Map{"type": "Off"}
	}
	for key, field := range map[string]string{"keep-alive": "idle", "client-header-timeout": "requestHeaders"} {
		if seconds, _ := strconv.Atoi(k.text(key)); seconds > 0 {
			timeouts[field], spec["clientTimeouts"] = duration(seconds), timeouts
		}
	}
	if tls := k.tls(); len(tls) > 0 {
		spec["tls"] = tls
	}
	return spec
}

func (k *controller) trustedProxies() Map {
	trusted, err := ranges(k.text("proxy-real-ip-cidr"))
	if err != nil {
		k.deny("proxy-real-ip-cidr", err.Error())
	}
	if len(trusted) == 0 || slices.ContainsFunc(trusted, func(p netip.Prefix) bool { return p.Bits() == 0 }) {
		return Map{"numTrustedHops": 1}
	}
	return Map{"trustedCIDRs": trusted}
}

func (k *controller) tls() Map {
	tls, versions := Map{}, strings.Fields(k.text("ssl-protocols"))
	switch {
	case slices.Equal(versions, []string{"TLSv1.3"}):
		return Map{"minVersion": "1.3"}
	case len(versions) > 0 && !slices.Contains(versions, "TLSv1.3"):
		tls["maxVersion"] = "1.2"
	}
	if slices.Contains(versions, "TLSv1") || slices.Contains(versions, "TLSv1.1") {
		k.lose("ssl-protocols", "clients need TLS 1.2. To allow older versions, set tls in the EnvoyFleet")
	}
	if suites := cipherSuites(k.settings); len(suites) > 0 {
		tls["cipherSuites"] = suites
	}
	return tls
}

func (k *controller) report() {
	if !k.readsAddressHeader() && !keysByName[addressHeaderKey].isHarmless(k.values[addressHeaderKey]) {
		k.differs(addressHeaderKey, "nginx takes no address from this header here. Backends still get the header, "+
			"but no copy in X-Original-Forwarded-For")
	}
	k.reportBy(lookupKey, restrictingKeys, "no Ingress uses it, or another setting switches it off")
	for _, d := range silentDefaults {
		switch field := "default: " + d.names; {
		case d.fate == exact:
			k.notes.Record(field, convert.Exact, d.note)
		case d.names != "load balancer":
			k.notes.Usual(field, d.note)
		case k.balancer.notes == nil:
			k.notes.Warn(field, d.note)
		}
	}
}

var keysByName = index(configMapKeys)

// restrictingKeys are the keys for which a mistyped one gets a warning.
var restrictingKeys = []string{"whitelist-source-range", "denylist-source-range", "block-cidrs", "block-user-agents",
	"block-referers", "global-auth-url", "enable-modsecurity"}

// lookupKey finds a key of the ConfigMap by its name, or else by a pattern.
func lookupKey(key string) (entry, bool) {
	if e, known := keysByName[key]; known {
		return e, true
	}
	for _, e := range configMapKeys {
		for pattern := range strings.FieldsSeq(e.names) {
			if matches, _ := path.Match(pattern, key); matches {
				return e, true
			}
		}
	}
	return entry{}, false
}
