package agent

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"math"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/translate/login"
)

// decodeKeepingNumbers is like json.Unmarshal, but decodes numbers as json.Number, so that they keep all digits.
func decodeKeepingNumbers(text []byte, value any) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(value)
}

// replaceLargeNumbers returns a copy of claim in which replace is applied to each number that is too large for a
// float64 to represent exactly.
func replaceLargeNumbers(claim any, replace func(json.Number) any) any {
	switch v := claim.(type) {
	case json.Number:
		if f, _ := v.Float64(); math.Abs(f) >= 1<<53 {
			return replace(v)
		}
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = replaceLargeNumbers(v[i], replace)
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for key := range v {
			out[key] = replaceLargeNumbers(v[key], replace)
		}
		return out
	}
	return claim
}

// withoutLargeNumbers replaces the numbers in claims that a float64 cannot represent exactly with nil. Earlier
// Fleetgate releases rounded such numbers, so in a session that they wrote, a numeric ID may identify a different user.
func withoutLargeNumbers(claims map[string]any) map[string]any {
	return replaceLargeNumbers(claims, func(json.Number) any { return nil }).(map[string]any)
}

// claimsHeader returns the value of login.ClaimsHeader. It encodes large numbers as strings, since Envoy would round
// them.
func (s *session) claimsHeader() (string, error) {
	claims := replaceLargeNumbers(s.Claims, func(n json.Number) any { return n.String() }).(map[string]any)
	for _, name := range login.ScopeClaims {
		if text, ok := claims[name].(string); ok {
			var words []any
			for word := range strings.FieldsSeq(text) {
				words = append(words, word)
			}
			claims[name] = words
		}
	}
	value, err := structpb.NewValue(claims)
	if err != nil {
		return "", err
	}
	wire, err := proto.Marshal(value)
	return base64.StdEncoding.EncodeToString(wire), err
}

// claimAt returns the nested claim at path, or nil.
func claimAt(claims map[string]any, path []string) any {
	var at any = claims
	for _, key := range path {
		object, _ := at.(map[string]any)
		at = object[key]
	}
	return at
}

// pickClaims returns only the claims at the given paths.
func pickClaims(all map[string]any, paths [][]string) map[string]any {
	out := map[string]any{}
	for _, path := range paths {
		value := claimAt(all, path)
		if value == nil || len(path) == 0 || claimAt(out, path) != nil {
			continue
		}
		object := out
		for _, key := range path[:len(path)-1] {
			if object[key] == nil {
				object[key] = map[string]any{}
			}
			object = object[key].(map[string]any)
		}
		object[path[len(path)-1]] = value
	}
	return out
}

// claimHeaderValue formats a claim as a header value, in the same way as Envoy's JWT filter. It returns "" if the claim
// is nil, or is a string that is not valid in a header.
func claimHeaderValue(claim any) string {
	switch v := claim.(type) {
	case nil:
		return ""
	case string:
		if !httpguts.ValidHeaderFieldValue(v) {
			return ""
		}
		return v
	case bool:
		return strconv.FormatBool(v)
	case json.Number:
		return v.String()
	}
	text, _ := json.Marshal(claim) // cannot fail: the claim was decoded from JSON
	return base64.StdEncoding.EncodeToString(text)
}
