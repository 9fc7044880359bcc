package v1alpha1

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// HTTP3 configures HTTP/3.
type HTTP3 struct {
	// disabled turns HTTP/3 off for one Gateway, even if the EnvoyFleet of its GatewayClass turns it on.
	Disabled bool `json:"disabled,omitempty"`
	// bypassProxies serves HTTP/3 even if numTrustedHops is set. Over QUIC, Envoy uses the source address of the
	// connection, and does not trust X-Forwarded-For. TCP connections must still come only from the trusted proxies.
	BypassProxies bool `json:"bypassProxies,omitempty"`
	// ports lists the listener ports that clients reach at another UDP port number, such as a node port. By default,
	// Alt-Svc names the port of the listener.
	// +kubebuilder:validation:MaxItems=64
	// +listType=map
	// +listMapKey=port
	Ports []HTTP3Port `json:"ports,omitempty"`
}

// HTTP3Port maps the port of a listener to the UDP port that clients use.
type HTTP3Port struct {
	// port is the port of HTTPS listeners.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port"`
	// advertisedPort is the UDP port that Alt-Svc names.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	AdvertisedPort int32 `json:"advertisedPort"`
}

// TLS restricts the handshakes of clients.
//
// +kubebuilder:validation:XValidation:rule="!has(self.maxVersion) || !has(self.minVersion) || self.minVersion <= self.maxVersion",message="minVersion must not exceed maxVersion"
// +kubebuilder:validation:XValidation:rule="!has(self.cipherSuites) || !has(self.minVersion) || self.minVersion != '1.3'",message="cipherSuites have no effect on TLS 1.3"
// +kubebuilder:validation:XValidation:rule="!has(self.minVersion) || self.minVersion >= '1.2' || has(self.cipherSuites) && self.cipherSuites.exists(c, c.endsWith('-SHA'))",message="TLS 1.0 and 1.1 need one of the cipherSuites that end in -SHA"
type TLS struct {
	// minVersion is the oldest version of TLS, in quotes. The default is "1.2".
	// +kubebuilder:validation:Enum="1.0";"1.1";"1.2";"1.3"
	MinVersion string `json:"minVersion,omitempty"`
	// maxVersion is the newest version of TLS, in quotes. The default is "1.3".
	// +kubebuilder:validation:Enum="1.2";"1.3"
	MaxVersion string `json:"maxVersion,omitempty"`
	// cipherSuites lists the cipher suites for TLS 1.2 and older, in order of preference. The suites of TLS 1.3 cannot
	// be chosen. The default is the six suites with ECDHE and either GCM or CHACHA20.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=14
	// +kubebuilder:validation:items:Enum=ECDHE-ECDSA-AES128-GCM-SHA256;ECDHE-RSA-AES128-GCM-SHA256;ECDHE-ECDSA-AES256-GCM-SHA384;ECDHE-RSA-AES256-GCM-SHA384;ECDHE-ECDSA-CHACHA20-POLY1305;ECDHE-RSA-CHACHA20-POLY1305;ECDHE-ECDSA-AES128-SHA;ECDHE-RSA-AES128-SHA;ECDHE-ECDSA-AES256-SHA;ECDHE-RSA-AES256-SHA;AES128-GCM-SHA256;AES256-GCM-SHA384;AES128-SHA;AES256-SHA
	// +listType=set
	CipherSuites []string `json:"cipherSuites,omitempty"`
	// ecdhCurves lists the groups for the key exchange, in order of preference. The default is Envoy's own list.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=5
	// +kubebuilder:validation:items:Enum=X25519MLKEM768;X25519;P-256;P-384;P-521
	// +listType=set
	ECDHCurves []string `json:"ecdhCurves,omitempty"`
}

// CipherSuites and Curves are the values of the lists of TLS. Envoy rejects a listener with an unknown name.
var (
	CipherSuites = []string{
		"ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384",
		"ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-ECDSA-CHACHA20-POLY1305", "ECDHE-RSA-CHACHA20-POLY1305",
		"ECDHE-ECDSA-AES128-SHA", "ECDHE-RSA-AES128-SHA", "ECDHE-ECDSA-AES256-SHA", "ECDHE-RSA-AES256-SHA",
		"AES128-GCM-SHA256", "AES256-GCM-SHA384", "AES128-SHA", "AES256-SHA",
	}
	Curves = []string{"X25519MLKEM768", "X25519", "P-256", "P-384", "P-521"}
)

// ForwardClientCertificate configures the header X-Forwarded-Client-Cert.
type ForwardClientCertificate struct {
	// details lists what the header contains in addition to the certificate's SHA-256 hash. Subject, URI and DNS add
	// the certificate's names. Cert adds the whole certificate, and Chain adds the chain that the client sent. The
	// default is only the hash.
	// +kubebuilder:validation:MaxItems=5
	// +kubebuilder:validation:items:Enum=Subject;URI;DNS;Cert;Chain
	// +listType=set
	Details []string `json:"details,omitempty"`
}

// ClientTimeouts limit how long the clients of HTTP and HTTPS listeners may take.
type ClientTimeouts struct {
	// idle is how long a connection without requests stays open. It must exceed the idle timeout of a load balancer
	// that reuses connections. The default is 15m.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(h|m|s|ms)){1,4}$`
	Idle *metav1.Duration `json:"idle,omitempty"`
	// requestHeaders is the time from the first byte of a request to the end of its headers. The default is 30s.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(h|m|s|ms)){1,4}$`
	RequestHeaders *metav1.Duration `json:"requestHeaders,omitempty"`
	// request is the time in which a client must send a whole request, unless the response begins first. The default is
	// no limit.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(h|m|s|ms)){1,4}$`
	Request *metav1.Duration `json:"request,omitempty"`
	// streamIdle ends a request that is idle in both directions for this long, unless its route has its own idle
	// timeout. The default is 5m.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(h|m|s|ms)){1,4}$`
	StreamIdle *metav1.Duration `json:"streamIdle,omitempty"`
	// maxConnectionAge is the age of a connection at which Envoy asks the client to reconnect. Requests in progress
	// continue. The default is no limit.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(h|m|s|ms)){1,4}$`
	MaxConnectionAge *metav1.Duration `json:"maxConnectionAge,omitempty"`
}

// TCPKeepalive configures how dead clients are detected. Linux sets the maximum values.
type TCPKeepalive struct {
	// idleSeconds is how long a connection is silent before the first probe. The default is 120.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=32767
	IdleSeconds *int32 `json:"idleSeconds,omitempty"`
	// intervalSeconds is the time between probes. The default is 30.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=32767
	IntervalSeconds *int32 `json:"intervalSeconds,omitempty"`
	// probes is the number of unanswered probes after which the connection is closed. The default is 4.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=127
	Probes *int32 `json:"probes,omitempty"`
}

// ListenerFields returns the fields that are set, among the settings of listeners that releases of format level 3 do
// not know.
func (s EnvoyFleetSpec) ListenerFields() (names []string) {
	for name, set := range map[string]bool{
		"http3": s.HTTP3 != nil, "tls": s.TLS != nil, "forwardClientCertificate": s.ForwardClientCertificate != nil,
		"clientTimeouts": s.ClientTimeouts != nil, "tcpKeepalive": s.TCPKeepalive != nil,
	} {
		if set {
			names = append(names, "spec."+name)
		}
	}
	slices.Sort(names)
	return names
}

// validateListeners returns the errors of the ListenerFields.
func (s EnvoyFleetSpec) validateListeners() error {
	var both error
	if s.HTTP3 != nil && !s.HTTP3.Disabled && value(s.TLS, TLS{}).MaxVersion == "1.2" {
		both = errors.New("spec.http3 needs TLS 1.3: remove spec.tls.maxVersion, or set spec.http3.disabled")
	}
	details := value(s.ForwardClientCertificate, ForwardClientCertificate{}).Details
	return errors.Join(both, s.HTTP3.validate(), s.TLS.Validate(), s.ClientTimeouts.validate(),
		s.TCPKeepalive.validate(),
		among("spec.forwardClientCertificate.details", []string{"Subject", "URI", "DNS", "Cert", "Chain"}, details...))
}

func (h *HTTP3) validate() error {
	var errs []error
	ports := value(h, HTTP3{}).Ports
	for i, p := range ports {
		errs = append(errs, upTo("spec.http3.ports.port", &p.Port, 65535),
			upTo("spec.http3.ports.advertisedPort", &p.AdvertisedPort, 65535))
		if slices.ContainsFunc(ports[:i], func(q HTTP3Port) bool { return q.Port == p.Port }) {
			errs = append(errs, fmt.Errorf("spec.http3.ports has port %d twice: remove one", p.Port))
		}
	}
	return errors.Join(errs...)
}

// Validate returns the errors of the field tls.
func (t *TLS) Validate() error {
	if t == nil {
		return nil
	}
	oldest, newest := cmp.Or(t.MinVersion, "1.2"), cmp.Or(t.MaxVersion, "1.3")
	if err := errors.Join(among("spec.tls.minVersion", []string{"1.0", "1.1", "1.2", "1.3"}, oldest),
		among("spec.tls.maxVersion", []string{"1.2", "1.3"}, newest),
		among("spec.tls.cipherSuites", CipherSuites, t.CipherSuites...),
		among("spec.tls.ecdhCurves", Curves, t.ECDHCurves...)); err != nil {
		return err
	}
	cbc := slices.ContainsFunc(t.CipherSuites, func(c string) bool { return strings.HasSuffix(c, "-SHA") })
	switch {
	case oldest > newest:
		return errors.New("spec.tls.minVersion exceeds maxVersion: change one of them")
	case oldest == "1.3" && len(t.CipherSuites) > 0:
		return errors.New("spec.tls.cipherSuites have no effect on TLS 1.3: remove them, or lower minVersion")
	case oldest < "1.2" && !cbc:
		return fmt.Errorf("spec.tls.minVersion %s needs cipherSuites: list one that ends in -SHA", oldest)
	}
	return nil
}

func (t *ClientTimeouts) validate() error {
	if t == nil {
		return nil
	}
	for i, d := range []*metav1.Duration{t.Idle, t.RequestHeaders, t.Request, t.StreamIdle, t.MaxConnectionAge} {
		if d != nil && (d.Duration < 0 || d.Hours() > 400000) { // the pattern of the schema allows no more
			name := []string{"idle", "requestHeaders", "request", "streamIdle", "maxConnectionAge"}[i]
			return fmt.Errorf("spec.clientTimeouts.%s %s: write 0s to 400000h", name, d.Duration)
		}
	}
	return nil
}

func (k *TCPKeepalive) validate() error {
	if k == nil {
		return nil
	}
	return errors.Join(upTo("spec.tcpKeepalive.idleSeconds", k.IdleSeconds, 32767),
		upTo("spec.tcpKeepalive.intervalSeconds", k.IntervalSeconds, 32767),
		upTo("spec.tcpKeepalive.probes", k.Probes, 127))
}

func upTo(field string, n *int32, most int32) error {
	if n != nil && (*n < 1 || *n > most) {
		return fmt.Errorf("%s %d: write 1 to %d", field, *n, most)
	}
	return nil
}

// among returns an error unless all values are known, and differ.
func among(field string, known []string, values ...string) error {
	for i, v := range values {
		if !slices.Contains(known, v) {
			return fmt.Errorf("%s %q: write one of %s", field, v, strings.Join(known, ", "))
		}
		if slices.Contains(values[:i], v) {
			return fmt.Errorf("%s has %s twice: remove one", field, v)
		}
	}
	return nil
}
