package translate

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/anypb"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Session persistence (GEP-1619) starts after a backend has been selected by weight, and overrides neither the
// selection nor the match. Each backend therefore has separate sessions. If the weights send a client back to an
// earlier backend, the client finds its earlier session there.

// pin is the Envoy configuration that sends the requests of a session to the same endpoint of a share's backend. The
// cookie of the secure variant has the attribute Secure.
type pin struct{ clear, secure map[string]*anypb.Any }

// at returns the variant for a listener with the given scheme.
func (p *pin) at(scheme string) map[string]*anypb.Any {
	if scheme == "https" {
		return p.secure
	}
	return p.clear
}

func (r *ruleCompiler) newPin(s envoy.Session) (*pin, error) {
	s.Lax = r.view.c.cfg.Allows(format.EverydayTraffic)
	clear, err := s.Filters()
	if err != nil {
		return nil, err
	}
	s.Secure = true
	secure, err := s.Filters()
	return &pin{clear, secure}, err
}

// pinShares configures session persistence for the shares of a rule. If a backend is listed twice, with different
// filters, both entries share its sessions.
func (r *ruleCompiler) pinShares(shares []share) error {
	in := r.rule.SessionPersistence
	if in == nil {
		return r.pinToBackends(shares)
	}
	session, err := readSession(in, r.generatedCookie(strconv.Itoa(r.index)))
	if err != nil {
		return fmt.Errorf("sessionPersistence: %w", err)
	}
	for i, one := range shares {
		s := r.sessionOfShare(session, one, one.cluster == shares[0].cluster, value(in.Cookie).Name == nil)
		if shares[i].pin, err = r.newPin(s); err != nil {
			return fmt.Errorf("sessionPersistence: %w", err)
		}
	}
	return nil
}

// pinToBackends configures session persistence for shares whose XBackend requests it. It applies only if the rule has
// none, because the setting closer to the request has precedence (GEP-1619).
func (r *ruleCompiler) pinToBackends(shares []share) error {
	first := map[string]string{} // cookie name to cluster
	for i, one := range shares {
		if one.backend == nil || one.backend.spec.SessionPersistence == nil {
			continue
		}
		s, err := one.backend.session()
		if err != nil {
			continue // the XBackend's own record reports this, and requests get a 500
		}
		// A generated name belongs to one XBackend, so it needs no change.
		if value(one.backend.spec.SessionPersistence.Cookie).Name != nil {
			first[s.Cookie] = cmp.Or(first[s.Cookie], one.cluster)
			s = r.sessionOfShare(s, one, first[s.Cookie] == one.cluster, false)
		}
		if shares[i].pin, err = r.newPin(s); err != nil {
			return fmt.Errorf("sessionPersistence of XBackend %s: %w", one.backend.object.Name, err)
		}
	}
	return nil
}

// sessionOfShare gives one of the backends that share a cookie name its own cookie. Otherwise, each backend would
// overwrite the cookie of the others. first says that the backend is the first with that name, and generated that the
// user chose no name.
//
// The lasting name of a cookie depends on no position in a list. The positional name is the one that clients have got
// below format.EverydayTraffic. It is still read, and it remains the name of the first backend if the user chose it.
func (r *ruleCompiler) sessionOfShare(s envoy.Session, one share, first, generated bool) envoy.Session {
	if s.Header != "" {
		return s
	}
	base := s.Cookie
	if !first {
		s.Cookie += "-" + record.Hash([]byte(one.cluster))
	}
	if one.cluster == InvalidCluster || r.spec.positionalCookies || !r.view.c.cfg.Allows(format.EverydayTraffic) {
		return s
	}
	if generated {
		base = r.generatedCookie(r.firstMatch())
	}
	switch lasting := base + "-" + r.backendHash(one.key); {
	case first && !generated: // The backend may have been the second one, whose clients have the lasting name.
		s.OtherCookie, s.PreferOther = lasting, true
	case lasting != s.Cookie:
		s.Cookie, s.OtherCookie = lasting, s.Cookie
	}
	r.spec.hasOtherCookies = r.spec.hasOtherCookies || s.OtherCookie != ""
	return s
}

// backendHash identifies a backend by its object and port, whatever retries and policies its rule has.
func (r *ruleCompiler) backendHash(k record.Key) string {
	name := nameOfBackend(k)
	k.Name = backendName(kindOfBackend(k), name.Object, name.Port, r.spec.consumer).String()
	return record.Hash([]byte(record.ClusterName(k)))
}

// generatedCookie returns a cookie name that belongs to the rule. The argument stands for a rule without a name.
func (r *ruleCompiler) generatedCookie(rule string) string {
	if r.rule.Name != nil {
		rule = "/" + string(*r.rule.Name)
	}
	o := r.spec.object
	return "fleetgate-" + record.Hash([]byte(record.Join(o.Kind, o.Namespace, o.Name, rule)))
}

// firstMatch returns a text for the rule's first match. Cookie names contain its hash, so its form never changes.
func (r *ruleCompiler) firstMatch() string {
	var m gatewayv1.HTTPRouteMatch
	if len(r.rule.Matches) > 0 {
		m = r.rule.Matches[0]
	}
	out := fmt.Sprintf("%s %s %q", value(m.Method), *pathType(&m), pathValue(&m))
	for _, h := range m.Headers {
		out += fmt.Sprintf(" %s:%q", h.Name, h.Value)
	}
	for _, q := range m.QueryParams {
		out += fmt.Sprintf(" %s=%q", q.Name, q.Value)
	}
	return out
}

// readSession reads session persistence. defaultName is the cookie name to use if none is set.
func readSession(in *gatewayv1.SessionPersistence, defaultName string) (envoy.Session, error) {
	timeout, err := duration("absoluteTimeout", in.AbsoluteTimeout)
	if err != nil {
		return envoy.Session{}, err
	}
	switch kind := value(in.Type); kind {
	case gatewayv1.HeaderBasedSessionPersistence:
		return headerSession(in.Header, in.AbsoluteTimeout != nil)
	case gatewayv1.CookieBasedSessionPersistence, "":
		return cookieSession(in.Cookie, in.AbsoluteTimeout != nil, timeout, defaultName)
	default:
		return envoy.Session{}, fmt.Errorf("type %s is not supported: use Cookie or Header", kind)
	}
}

func headerSession(in *gatewayv1.HeaderConfig, limited bool) (envoy.Session, error) {
	name := strings.ToLower(string(value(in).Name))
	switch {
	case limited:
		return envoy.Session{}, fmt.Errorf("absoluteTimeout is not supported with a header, which lives as long as " +
			"the client sends it: remove it, or use a cookie with lifetimeType Permanent")
	case !token.MatchString(name):
		return envoy.Session{}, fmt.Errorf("header %q is not a valid header name: correct it", name)
	}
	return envoy.Session{Header: name}, checkHeader(name)
}

func cookieSession(in *gatewayv1.CookieConfig, limited bool, timeout time.Duration, defaultName string) (envoy.Session,
	error) {
	cookie := value(in)
	out := envoy.Session{Cookie: defaultName, Path: "/"}
	if cookie.Name != nil {
		out.Cookie = string(*cookie.Name)
	}
	if !token.MatchString(out.Cookie) {
		return out, fmt.Errorf("cookie.name %q is not valid: use letters, digits and dashes", out.Cookie)
	}
	if p := value(cookie.Path); p != "" {
		out.Path = p
	}
	if !strings.HasPrefix(out.Path, "/") || strings.ContainsFunc(out.Path, func(c rune) bool {
		return c == ';' ||
			c < ' ' || c > '~'
	}) {
		return out, fmt.Errorf("cookie.path %q is not valid: begin it with a slash, and use printable ASCII without "+
			"semicolons", out.Path)
	}
	switch life := value(cookie.LifetimeType); {
	case life == gatewayv1.PermanentCookieLifetimeType && timeout <= 0:
		return out, fmt.Errorf("a cookie of lifetimeType Permanent needs an absoluteTimeout above 0: set it")
	case life == gatewayv1.PermanentCookieLifetimeType:
		out.MaxAge = (timeout + time.Second - 1).Truncate(time.Second)
	case life != "" && life != gatewayv1.SessionCookieLifetimeType:
		return out, fmt.Errorf("lifetimeType %s is not supported: use Session or Permanent", life)
	case limited:
		return out, fmt.Errorf("absoluteTimeout is not supported for a cookie of lifetimeType Session: remove it, " +
			"or set lifetimeType: Permanent")
	}
	return out, nil
}

// token matches a valid name of a header or a cookie (RFC 9110 5.6.2, RFC 6265 4.1.1).
var token = regexp.MustCompile("^[A-Za-z0-9!#$%&'*+.^_`|~-]+$")
