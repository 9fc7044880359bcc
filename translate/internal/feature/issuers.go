package feature

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/jwks"
	"github.com/fleetgate/fleetgate/translate/login"
	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/translate/record"
)

func issuersOf(in *v1alpha1.JWT) []v1alpha1.Issuer {
	return append([]v1alpha1.Issuer{{Issuer: in.Issuer, Audiences: in.Audiences, Keys: in.Keys}}, in.OtherIssuers...)
}

// jwtProvidersOf returns an Envoy JWT provider for each of the policy's issuers, by provider name. Each provider starts
// as a copy of template.
func jwtProvidersOf(g *AccessPolicyCompiler, in *v1alpha1.JWT,
	template *jwtv3.JwtProvider) (map[string]*jwtv3.JwtProvider, error) {
	first, all := proto.CloneOf(template), issuersOf(in)
	keys, err := setIssuer(g, first, all[0], "authorities")
	if err != nil {
		return nil, err
	}
	g.describeSetting("authentication.jwt.keys", keys)
	out := map[string]*jwtv3.JwtProvider{"issuer": first}
	for i, other := range in.OtherIssuers {
		same := func(earlier v1alpha1.Issuer) bool { return earlier.Issuer == other.Issuer }
		if slices.ContainsFunc(all[:i+1], same) {
			return nil, fmt.Errorf("otherIssuers[%d]: %s is listed twice: keep one", i, other.Issuer)
		}
		p := proto.CloneOf(template)
		if keys, err = setIssuer(g, p, other, "authorities-"+record.Hash([]byte(other.Issuer))); err != nil {
			return nil, fmt.Errorf("otherIssuers[%d]: %w", i, err)
		}
		out[fmt.Sprint("other", i)] = p
		g.describeSetting("authentication.jwt.otherIssuers", fmt.Sprintf("%s for %s, with the keys of %s", other.Issuer,
			cmp.Or(strings.Join(other.Audiences, ", "), "any audience"), keys))
	}
	return out, nil
}

// setIssuer configures a JWT provider for one issuer, and returns a description of where the issuer's keys come from.
// caSecretSuffix ends the name of the secret that holds the key server's CA certificates: see AddSealedSecret.
func setIssuer(g *AccessPolicyCompiler, p *jwtv3.JwtProvider, in v1alpha1.Issuer, caSecretSuffix string) (keys string,
	_ error) {
	if in.Issuer == "" {
		return "", errors.New("issuer is empty: set it") // Envoy would accept all issuers
	}
	p.Issuer, p.Audiences = in.Issuer, in.Audiences
	if in.Keys.ConfigMapRef != nil {
		return setLocalKeys(g, p, *in.Keys.ConfigMapRef)
	}
	return setRemoteKeys(g, p, in.Keys, caSecretSuffix)
}

func setLocalKeys(g *AccessPolicyCompiler, p *jwtv3.JwtProvider, ref v1alpha1.KeyRef) (text string, _ error) {
	data, err := ReadValue(g.Objects, "ConfigMap", ref, "jwks", "jwks.json")
	if err != nil {
		return "", fmt.Errorf("keys.configMapRef: %w", err)
	}
	keys, err := jwks.Parse(data)
	if err != nil {
		return "", invalidDataError("keys.configMapRef: ConfigMap %s %v", ref.Name, err)
	}
	file := pemfile.Read(data) // Parse has used or refused each block that has a type.
	file.Problems = slices.DeleteFunc(file.Problems, func(p pemfile.Problem) bool { return p.Type != "" })
	if warning := file.Warning(); warning != "" {
		g.addTrust(ref, record.Trust{Ignored: warning})
	}
	p.JwksSourceSpecifier = &jwtv3.JwtProvider_LocalJwks{LocalJwks: &corev3.DataSource{
		Specifier: &corev3.DataSource_InlineString{InlineString: string(keys)}}}
	return fmt.Sprintf("ConfigMap %s (%s)", ref.Name, record.Hash(keys)), nil
}

// Envoy forgets remote keys whenever routes change, and fetches them once for each route, worker and waiting request.
// So Envoy fetches the keys from the agent, which caches them.
const (
	jwksFetchTimeout = 5 * time.Second
	jwksCacheTime    = time.Second
	// legacyJWKSCacheTime applies below the format level format.AccessRules.
	legacyJWKSCacheTime = 10 * time.Second
)

func setRemoteKeys(g *AccessPolicyCompiler, p *jwtv3.JwtProvider, in v1alpha1.Keys,
	caSecretSuffix string) (text string, _ error) {
	if err := g.checkProviderURL("keys.url", in.URL); err != nil {
		return "", err
	}
	query := url.Values{"url": {in.URL}}
	authorities, err := g.providerCAs("keys.caConfigMapRef", in.CAConfigMapRef)
	if err != nil {
		return "", err
	}
	if authorities != nil {
		query.Set("ca", g.AddSealedSecret(caSecretSuffix, authorities))
	}
	lifetime := jwksCacheTime
	if !g.Allows(format.AccessRules) {
		lifetime = legacyJWKSCacheTime
	}
	p.JwksSourceSpecifier = &jwtv3.JwtProvider_RemoteJwks{RemoteJwks: &jwtv3.RemoteJwks{
		HttpUri: &corev3.HttpUri{Uri: "http://agent" + login.KeysPath + "?" + query.Encode(),
			Timeout:          durationpb.New(jwksFetchTimeout),
			HttpUpstreamType: &corev3.HttpUri_Cluster{Cluster: envoy.AgentCluster}},
		CacheDuration: durationpb.New(lifetime)}}
	return in.URL, nil
}
