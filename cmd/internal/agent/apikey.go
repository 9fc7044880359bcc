package agent

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"github.com/fleetgate/fleetgate/translate/credential"
)

// checkAPIKey checks the key from the first source that has one. It denies the request if that source has several
// keys, because the backend might read one that was not checked.
func checkAPIKey(_ context.Context, r *request) (*authv3.CheckResponse, error) {
	var settings credential.Settings
	if err := json.Unmarshal(r.settings, &settings); err != nil {
		return nil, err
	}
	keys, err := parsed(r.secret, credential.ParseKeys)
	if err != nil {
		return nil, err
	}
	for _, source := range settings.From {
		found, removal := r.keysIn(source)
		if len(found) == 0 {
			continue
		}
		if client := keys.Client(found[0]); client != "" && len(found) == 1 {
			return r.admit(settings, client, removal), nil
		}
		break
	}
	return deny(typev3.StatusCode_Unauthorized, header("www-authenticate", challenge(settings.From))), nil
}

// challenge returns a value for WWW-Authenticate, which every answer 401 must have (RFC 9110, section 15.5.2).
func challenge(from []credential.Source) string {
	for _, source := range from {
		if source.Header == "authorization" {
			return "Bearer"
		}
	}
	return "APIKey"
}

// keysIn returns the keys in one place of a request, and the change that removes them.
func (r *request) keysIn(s credential.Source) (found []string, removal *authv3.OkHttpResponse) {
	switch {
	case s.Query != "":
		return r.keysInQuery(s.Query)
	case s.Cookie != "":
		return r.keysInCookie(s.Cookie)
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

// keysInQuery rewrites the path itself: Envoy's removal of a parameter would sort the others.
func (r *request) keysInQuery(name string) (found []string, removal *authv3.OkHttpResponse) {
	path, query, _ := strings.Cut(strings.Join(r.headers(":path"), ""), "?")
	found, rest := cutPairs(query, "&", name)
	for i, key := range found {
		if plain, err := url.PathUnescape(key); err == nil { // keys have no spaces, so a + is a +
			found[i] = plain
		}
	}
	if rest != "" {
		path += "?" + rest
	}
	return found, replacing(":path", path)
}

func (r *request) keysInCookie(name string) (found []string, removal *authv3.OkHttpResponse) {
	found, rest := cutPairs(strings.Join(r.headers("cookie"), "; "), ";", name)
	for i, key := range found {
		found[i] = strings.Trim(key, `"`)
	}
	rest = strings.TrimSpace(rest)
	if rest == "" {
		return found, &authv3.OkHttpResponse{HeadersToRemove: []string{"cookie"}}
	}
	return found, replacing("cookie", rest)
}

// cutPairs returns the values of one name in a list of NAME=VALUE, and the list without them.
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

// replacing returns the change that sets a header to text of the client. A response can hold only UTF-8, so other bytes
// are percent-encoded.
func replacing(name, value string) *authv3.OkHttpResponse {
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
	return &authv3.OkHttpResponse{Headers: []*corev3.HeaderValueOption{header(name, value)}}
}
