package feature

import (
	"fmt"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/credential"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// Passwords and API keys are checked by the agent, a process next to Envoy, and not by Envoy's built-in filters. Those
// filters do not support salted hashes, and would need the credentials in the route configuration, which is stored
// unencrypted.

// addBasicAuth adds filters that respond with 401 unless a request has a user name and password from the policy's
// htpasswd file.
func addBasicAuth(g *AccessPolicyCompiler) error {
	if a := g.Spec.Authentication; a == nil || a.Basic == nil {
		return nil
	}
	in, headers := g.Spec.Authentication.Basic, []string{"authorization"}
	settings, err := credentialSettings(g, "userHeader", in.UserHeader, in.ForwardCredentials, headers)
	if err != nil {
		return err
	}
	settings.Realm = realmOf(in)
	file, err := ReadValue(g.Objects, "Secret", in.SecretRef, "auth", ".htpasswd")
	if err != nil {
		return err
	}
	users, skipped, err := credential.ReadUsers(file)
	if err = g.warnOfUnusableCredentials("authentication.basic", in.SecretRef.Name, skipped, err); err != nil {
		return err
	}
	g.describeSetting("authentication.basic", "users of Secret "+in.SecretRef.Name)
	return g.addAgentCheck(credential.CheckBasic, g.AddSealedSecret("users", users.Bytes()), settings, headers...)
}

// addAPIKeyAuth adds filters that respond with 401 unless a request has one of the API keys in the policy's Secret.
func addAPIKeyAuth(g *AccessPolicyCompiler) error {
	if a := g.Spec.Authentication; a == nil || a.APIKey == nil {
		return nil
	}
	in := g.Spec.Authentication.APIKey
	from, headers, err := apiKeySources(in.From)
	if err != nil {
		return err
	}
	settings, err := credentialSettings(g, "clientHeader", in.ClientHeader, in.ForwardCredentials, headers)
	if err != nil {
		return err
	}
	settings.From = from
	data, err := g.Objects.Data("Secret", in.SecretRef.Name)
	if err != nil {
		return err
	}
	keys, skipped, err := credential.ReadKeys(data)
	if err = g.warnOfUnusableCredentials("authentication.apiKey", in.SecretRef.Name, skipped, err); err != nil {
		return err
	}
	g.describeSetting("authentication.apiKey", "keys of Secret "+in.SecretRef.Name)
	if in.ForwardCredentials && !g.ReportOnly {
		requireSingleAPIKey(g, from)
	}
	return g.addAgentCheck(credential.CheckAPIKey, g.AddSealedSecret("keys", keys.Bytes()), settings, headers...)
}

// apiKeySources returns the locations of an API key in a request, and the headers that the agent needs to read them.
func apiKeySources(in []v1alpha1.APIKeySource) (out []credential.Source, headers []string, _ error) {
	if len(in) == 0 {
		in = []v1alpha1.APIKeySource{{Header: "X-API-Key"}, {Header: "Authorization"}}
	}
	for i, s := range in {
		header := strings.ToLower(string(s.Header))
		switch {
		case s.Cookie != "":
			headers = append(headers, "cookie")
		case header != "":
			if err := checkCredentialHeader(fmt.Sprintf("from[%d]", i), header); err != nil {
				return nil, nil, err
			}
			headers = append(headers, header)
		}
		out = append(out, credential.Source{Header: header, Query: s.Query, Cookie: s.Cookie})
	}
	return out, headers, nil
}

// credentialSettings returns the agent settings that Basic and API key authentication share. header is the optional
// request header that tells backends who the client is, and field names its policy field in errors. forward says
// whether backends receive the credentials. sources lists the headers that carry the credentials.
func credentialSettings(g *AccessPolicyCompiler, field string, header gatewayv1.HTTPHeaderName, forward bool,
	sources []string,
) (credential.Settings, error) {
	out := credential.Settings{Policy: g.Policy.Namespace + "/" + g.Policy.Name, Forward: forward,
		Header: strings.ToLower(string(header))}
	switch {
	case header == "":
		return out, nil
	case slices.Contains(sources, out.Header):
		return out, fmt.Errorf("%s: %s carries the credentials: name another header", field, header)
	}
	return out, checkCredentialHeader(field, out.Header)
}

// checkCredentialHeader returns an error for a header that the agent must not replace or remove.
func checkCredentialHeader(field, name string) error {
	if err := envoy.CheckHeader(name); err != nil {
		return fmt.Errorf("%s: header %q cannot be used: %w", field, name, err)
	}
	if name == "cookie" {
		return fmt.Errorf("%s: header %q holds all cookies: name another", field, name)
	}
	return nil
}
