package feature

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
)

// defaultForwardAuthHeaders lists the request headers that Envoy always sends to a forward authentication server, in
// addition to Authorization.
var defaultForwardAuthHeaders = []string{"accept", "accept-language", "cookie", "origin", "user-agent",
	"x-forwarded-for",
	"x-forwarded-proto", "x-request-id", "x-requested-with"}

// addForwardAuth makes an external authorization server allow or deny each request.
func addForwardAuth(g *AccessPolicyCompiler) (err error) {
	a := g.Spec.Authentication
	if a == nil || a.Forward == nil {
		return nil
	}
	in := a.Forward
	out := envoy.ForwardAuth{Path: cmp.Or(in.Path, "/"), NotesCookies: g.Objects.Allows(format.SparingLogins)}
	if !requestURIPattern.MatchString(out.Path) {
		return fmt.Errorf("path %q is not valid: begin it with a slash, and escape special characters", in.Path)
	}
	if out.Sent, err = parseHeaderNames("requestHeaders", in.RequestHeaders, false); err != nil {
		return err
	}
	if out.Copied, err = parseHeaderNames("responseHeaders", in.ResponseHeaders, true); err != nil {
		return err
	}
	if in.SignIn != nil {
		if out.SignIn, err = signInPrefix(in.SignIn.URL, cmp.Or(in.SignIn.ReturnParameter, "rd")); err != nil {
			return err
		}
	}
	server, err := g.Objects.Server(in.BackendRef, false)
	if err != nil {
		return err
	}
	out.Cluster, out.Sent = server.Cluster, append(out.Sent, defaultForwardAuthHeaders...)
	if kind, _ := server.Key.BackendObject(); backendref.Named(kind).MayShareAddress == backendref.Yes {
		out.Host = server.Authority
	}
	g.Refs = append(g.Refs, server.Key)
	g.describeSetting("authentication.forward", server.Authority+out.Path)
	addBasicChallenge(g)
	filters := out.Filters()
	if strings.HasPrefix(out.SignIn, "/") && g.Objects.Allows(format.EverydayTraffic) {
		returnOnlyPath(filters[len(filters)-1].(*authzv3.ExtAuthz))
	}
	g.addPausingFilters(filters...)
	return nil
}

// returnOnlyPath tells the script of the forward-auth listener to give the sign-in page only the path and the query to
// return to. The script of an earlier release ignores the header, and gives the whole URL.
func returnOnlyPath(check *authzv3.ExtAuthz) {
	request := check.GetHttpService().AuthorizationRequest
	request.HeadersToAdd = append(request.HeadersToAdd,
		&corev3.HeaderValue{Key: "x-envoy-fleetgate-returns-path", Value: "true"})
}

var (
	requestURIPattern = regexp.MustCompile(`^/(?:[-A-Za-z0-9/._~!$&'()*+,;=:@?]|%[0-9a-fA-F]{2})*$`)
	headerNamePattern = regexp.MustCompile("^[-A-Za-z0-9!#$%&'*+.^_`|~]+$")
)

// parseHeaderNames validates header names and returns them in lower case. If mustBeWritable is true, it also rejects
// headers that a filter is not allowed to set.
func parseHeaderNames(field string, names []string, mustBeWritable bool) (out []string, _ error) {
	for i, name := range names {
		name = strings.ToLower(name)
		err := envoy.CheckHeader(name)
		switch {
		case !headerNamePattern.MatchString(name):
			err = errors.New("it is not the name of a header: correct it")
		case !mustBeWritable:
			err = nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s[%d] %q: %w", field, i, name, err)
		}
		out = append(out, name)
	}
	return out, nil
}

// signInPrefix returns the sign-in URL up to the point where the escaped URL of the original request is appended.
func signInPrefix(signIn, parameter string) (string, error) {
	u, err := url.Parse(signIn)
	if err != nil || u.Fragment != "" || u.User != nil || !requestURIPattern.MatchString(u.RequestURI()) ||
		u.Host == "" && !strings.HasPrefix(signIn, "/") || u.Host != "" && u.Scheme != "https" && u.Scheme != "http" {
		return "", errors.New("signIn.url is not valid: write a path, or an http or https URL without a fragment")
	}
	if u.RawQuery != "" {
		u.RawQuery += "&"
	}
	u.RawQuery += url.QueryEscape(parameter) + "="
	return u.String(), nil
}
