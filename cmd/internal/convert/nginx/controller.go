package nginx

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// controller is the configuration of ingress-nginx itself. Its settings are the keys of the ConfigMap.
type controller struct {
	*settings
	found       bool              // the input has the controller's pods
	args        map[string]string // flags of these pods
	certificate string            // NAMESPACE/NAME of the default certificate, "" = unknown
}

// readController finds the pods of ingress-nginx, its ConfigMap and its Service.
func (c *conversion) readController() (*controller, error) {
	k := &controller{settings: newSettings(c.out.AboutText("ingress-nginx"))}
	workload, err := c.findWorkload(k)
	if err != nil {
		return nil, err
	}
	configMap, err := c.findConfigMap(k.args["configmap"])
	if err != nil {
		return nil, err
	}
	if configMap.Unstructured != nil {
		k.notes = c.out.About(configMap)
		data, _ := configMap.Object["data"].(Map)
		for key, value := range data {
			k.values[key] = strings.TrimSpace(scalar(value))
		}
	} else {
		k.notes.Different("ConfigMap", "the input has none, so the defaults are assumed. If yours has settings, add "+
			"it, and name it with --configmap")
	}
	if doubt := cmp.Or(configMap.Doubt, workload.Doubt); doubt != "" {
		k.deny("the manifest", doubt)
	}
	k.certificate = cmp.Or(c.DefaultCertificate, k.args["default-ssl-certificate"])
	k.denyBy(lookupKey,
		func(string) string { return "ingress-nginx documents no such key. Remove it if it has no effect" })
	k.readArgs()
	c.readLoadBalancer(k, workload)
	return k, nil
}

// findWorkload reads the flags of the Deployment or DaemonSet that serves the classes.
func (c *conversion) findWorkload(k *controller) (found convert.Object, _ error) {
	for _, o := range slices.Concat(c.in.All("apps", "Deployment"), c.in.All("apps", "DaemonSet")) {
		args := controllerArgs(o)
		class := cmp.Or(args["ingress-class"], defaultClass)
		if args == nil || c.ConfigMap.Name != "" && args["configmap"] != c.ConfigMap.String() ||
			c.ConfigMap.Name == "" && len(c.IngressClasses) > 0 && !slices.Contains(c.IngressClasses, class) {
			continue
		}
		if k.found && args["configmap"] != k.args["configmap"] {
			return o, fmt.Errorf("both %s and %s run ingress-nginx. Convert one at a time, with --ingress-class and "+
				"--configmap", found, o)
		}
		found, k.found, k.args = o, true, args
	}
	return found, nil
}

// controllerArgs returns the flags of ingress-nginx in a workload, or nil if it runs something else.
func controllerArgs(o convert.Object) map[string]string {
	var workload struct {
		Spec struct {
			Template struct {
				Spec struct {
					Containers []struct{ Command, Args []string }
				}
			}
		}
	}
	if o.Decode(&workload) != nil {
		return nil
	}
	for _, container := range workload.Spec.Template.Spec.Containers {
		words := slices.Concat(container.Command, container.Args)
		if !slices.Contains(words, "/nginx-ingress-controller") {
			continue
		}
		args := map[string]string{}
		for i, word := range words {
			name, value, joined := strings.Cut(word, "=")
			if !joined && i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") {
				value = words[i+1]
			}
			value = strings.ReplaceAll(value, "$(POD_NAMESPACE)", o.GetNamespace())
			args[strings.TrimLeft(name, "-")] = cmp.Or(value, "true")
		}
		return args
	}
	return nil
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
		return convert.Object{}, fmt.Errorf("both %s and %s may be that of ingress-nginx. Name one with --configmap",
			all[0], all[1])
	}
	return append(all, convert.Object{})[0], nil
}

func ofController(o convert.Object) bool {
	return o.GetLabels()["app.kubernetes.io/name"] == "ingress-nginx"
}

func (k *controller) readArgs() {
	for _, arg := range [][2]string{
		{"default-backend-service", "requests without a route get an empty 404. Add a route without hostnames"},
		{"tcp-services-configmap", "its ports are not served. Add TCP listeners and TCPRoutes"},
		{"udp-services-configmap", "its ports are not served. Add UDP listeners and UDPRoutes"},
	} {
		if k.args[arg[0]] != "" {
			k.lose("--"+arg[0], arg[1])
		}
	}
	if prefix := k.args["annotations-prefix"]; prefix != "" && prefix+"/" != annotationPrefix {
		k.deny("--annotations-prefix", "only annotations with the default prefix are read. Replace it in the input")
	}
	for _, flag := range []string{"watch-namespace", "watch-namespace-selector"} {
		if k.args[flag] != "" {
			k.deny("--"+flag, "the Ingresses of all namespaces are converted. Remove those that it does not serve")
		}
	}
}

// readLoadBalancer denies if not everybody can reach ingress-nginx: a Gateway gets a public load balancer by default.
func (c *conversion) readLoadBalancer(k *controller, workload convert.Object) {
	for _, o := range c.in.All("", "Service") {
		var service corev1.Service
		if !ofController(o) || k.found && o.GetNamespace() != workload.GetNamespace() || o.Decode(&service) != nil {
			continue
		}
		if isRestricted(service) {
			k.deny(o.String(), "its load balancer is internal, or admits only some addresses. Set service.annotations "+
				"in the EnvoyFleet of the GatewayClass, or allow these addresses in the Gateway's AccessPolicy")
		}
	}
}

// restricting matches the annotations with which clouds make a load balancer internal, or limit its clients.
var restricting = regexp.MustCompile(`(?i)internal|private|source-ranges|security-group`)

func isRestricted(service corev1.Service) bool {
	for key, value := range convert.WithoutOwners(service.Annotations) {
		if value != "false" && restricting.MatchString(key+"="+value) {
			return true
		}
	}
	return len(service.Spec.LoadBalancerSourceRanges) > 0
}

// behindProxy reports whether X-Forwarded-Proto says if a request came over HTTPS.
func (k *controller) behindProxy() bool { return k.flag("use-forwarded-headers", false) }

func (k *controller) trustsAddresses() bool {
	realIP := k.flag("enable-real-ip", false)
	return k.behindProxy() || realIP
}

func (k *controller) otherAddressHeader() bool {
	return k.trustsAddresses() && !keysByName["forwarded-for-header"].isHarmless(k.values["forwarded-for-header"])
}

// defaults returns the fields of the Gateway's TrafficPolicy.
func (k *controller) defaults() Map {
	policy := Map{"maxRequestBody": "1Mi", "streamIdleTimeout": "60s", "loadBalancing": Map{"type": "RoundRobin"}}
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

// fleet returns the spec of an EnvoyFleet, which is empty if none is needed.
func (k *controller) fleet() Map {
	spec, timeouts := Map{}, Map{}
	if k.flag("use-proxy-protocol", false) {
		spec["proxyProtocol"] = Map{}
	} else if k.trustsAddresses() {
		spec["clientIPDetection"] = Map{"xForwardedFor": k.trustedProxies()}
	}
	if k.flag("enable-underscores-in-headers", false) {
		spec["headers"] = Map{"withUnderscoresAction": "Allow"}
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
		k.lose("ssl-protocols", "clients need TLS 1.2. To admit older ones, set tls in the EnvoyFleet")
	}
	if suites := cipherSuites(k.settings); len(suites) > 0 {
		tls["cipherSuites"] = suites
	}
	return tls
}

func (k *controller) report() {
	k.reportBy(lookupKey, "no Ingress uses it, or another setting switches it off")
	for _, d := range silentDefaults {
		k.notes.Record("default: "+d.names, verdicts[d.fate], d.note)
	}
}

var keysByName = index(configMapKeys)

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
