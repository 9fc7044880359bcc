package feature

import (
	"fmt"
	"net/url"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/login"
	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/translate/record"
)

// checkProviderURL validates a URL that the agent will fetch. Errors do not quote the URL, which may contain a
// password.
func (g *AccessPolicyCompiler) checkProviderURL(field, text string) error {
	u, err := url.Parse(text)
	if err != nil {
		return fmt.Errorf("%s is no URL: write it like https://login.example.com", field)
	}
	if err := login.CheckURL(u, g.AllowLoopback); err != nil {
		return fmt.Errorf("%s %w", field, err)
	}
	return nil
}

// providerCAs returns the CA certificates in the referenced ConfigMap as PEM, or nil if ref is nil.
func (g *AccessPolicyCompiler) providerCAs(field string, ref *v1alpha1.KeyRef) ([]byte, error) {
	if ref == nil {
		return nil, nil
	}
	text, err := ReadValue(g.Objects, "ConfigMap", *ref, "ca.crt")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", field, err)
	}
	file := pemfile.Read(text)
	out := file.Bundle()
	if out == nil {
		return nil, invalidDataError("%s: ConfigMap %s has no certificate: put PEM certificates there", field, ref.Name)
	}
	g.addTrust(*ref, record.Trust{PEM: out, Ignored: file.Warning()})
	return out, nil
}

func (g *AccessPolicyCompiler) addTrust(ref v1alpha1.KeyRef, t record.Trust) {
	t.Source = record.Cause{Kind: "ConfigMap", Namespace: g.Policy.Namespace, Name: ref.Name}
	g.Trust = append(g.Trust, t)
}
