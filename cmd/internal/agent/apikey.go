package agent

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"

	"github.com/fleetgate/fleetgate/translate/credential"
)

// checkAPIKey checks a request's API key. It takes the key from the first configured source (a header, cookie or query
// parameter) that has one. It denies the request if that source has several keys, because the backend might read one
// that was not checked.
func checkAPIKey(_ context.Context, r *authRequest) (*authv3.CheckResponse, error) {
	var settings credential.Settings
	if err := json.Unmarshal(r.settings, &settings); err != nil {
		return nil, err
	}
	keys, err := parseOnce(r.secret, credential.ParseKeys)
	if err != nil {
		return nil, err
	}
	for _, source := range settings.From {
		found, removal := r.apiKeysIn(source)
		if len(found) == 0 {
			continue
		}
		if client := keys.Client(found[0]); client != "" && len(found) == 1 {
			return r.allowAs(settings, client, removal), nil
		}
		break
	}
	return challenge(settings, authChallenge(settings.From)), nil
}

// authChallenge returns a value for the WWW-Authenticate header, which every 401 response must have (RFC 9110, section
// 15.5.2).
func authChallenge(from []credential.Source) string {
	for _, source := range from {
		if source.Header == "authorization" {
			return "Bearer"
		}
	}
	return "APIKey"
}

// apiKeysIn returns the API keys in one header, cookie or query parameter, and the request mutation that removes those
// keys.
func (r *authRequest) apiKeysIn(s credential.Source) (found []string, removal *authv3.OkHttpResponse) {
	switch {
	case s.Query != "":
		return r.apiKeysInQuery(s.Query)
	case s.Cookie != "":
		return r.apiKeysInCookie(s.Cookie)
	}
	for _, value := range r.headers(s.Header) {
		if s.Header != "authorization" {
			found = append(found, value)
		} else if scheme, key, _ := strings.Cut(value, " "); strings.EqualFold(scheme, "Bearer") {
			found = append(found, strings.TrimSpace(key))
		}
	}
	return found, &authv3.OkHttpResponse{HeadersToRemove: []string{s.Header}}
}

// apiKeysInQuery is like apiKeysIn, for a query parameter. Its mutation replaces the whole :path header, because
// Envoy's own removal of a parameter would sort the remaining ones.
func (r *authRequest) apiKeysInQuery(name string) (found []string, removal *authv3.OkHttpResponse) {
	path, query, _ := strings.Cut(strings.Join(r.headers(":path"), ""), "?")
	found, rest := cutPairs(query, "&", name)
	for i, key := range found {
		// Not QueryUnescape: keys contain no spaces, so + stands for itself.
		if plain, err := url.PathUnescape(key); err == nil {
			found[i] = plain
		}
	}
	if rest != "" {
		path += "?" + rest
	}
	return found, replaceHeader(":path", path)
}

func (r *authRequest) apiKeysInCookie(name string) (found []string, removal *authv3.OkHttpResponse) {
	found, rest := cutPairs(strings.Join(r.headers("cookie"), "; "), ";", name)
	for i, key := range found {
		found[i] = strings.Trim(key, `"`)
	}
	rest = strings.TrimSpace(rest)
	if rest == "" {
		return found, &authv3.OkHttpResponse{HeadersToRemove: []string{"cookie"}}
	}
	return found, replaceHeader("cookie", rest)
}

// cutPairs returns the values for the given name in a list of NAME=VALUE pairs, and the list without those pairs.
func cutPairs(list, separator, name string) (values []string, rest string) {
	var others []string
	for pair := range strings.SplitSeq(list, separator) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(pair), name+"="); ok {
			values = append(values, value)
		} else {
			others = append(others, pair)
		}
	}
	return values, strings.Join(others, separator)
}

// replaceHeader returns a request mutation that sets a header. The value comes from the client and may hold any bytes,
// but a gRPC response can hold only UTF-8. So if the value is not valid UTF-8, its non-ASCII bytes are percent-encoded.
func replaceHeader(name, value string) *authv3.OkHttpResponse {
	if strings.ToValidUTF8(value, "") != value {
		var escaped strings.Builder
		for i := range len(value) {
			if b := value[i : i+1]; b[0] < 0x80 {
				escaped.WriteString(b)
			} else {
				escaped.WriteString(url.PathEscape(b))
			}
		}
		value = escaped.String()
	}
	return &authv3.OkHttpResponse{Headers: []*corev3.HeaderValueOption{overwriteHeader(name, value)}}
}
