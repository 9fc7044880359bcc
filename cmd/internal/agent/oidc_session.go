package agent

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/translate/login"
)

const (
	// maxLifetime is the longest time for which a session is valid without the provider being asked.
	maxLifetime = 24 * time.Hour
	// maxSessionSize bounds a session as JSON. Its cookies take a third more, and Envoy accepts 96 KiB of headers.
	maxSessionSize = 20 << 10
	// maxClaimsHeader is the length from which Envoy's filter header_to_metadata ignores a header.
	maxClaimsHeader = 8 << 10
)

// errTooLarge means that a user's tokens or claims do not fit into a session.
var errTooLarge = errors.New("the session is too large")

// session is the state of a login that the browser stores. A complete session is immutable.
type session struct {
	Subject      string         `json:"sub"`
	Claims       map[string]any `json:"claims"` // only those that the policy reads
	Renew        int64          `json:"renew"`  // when a refresh is due, in Unix milliseconds
	Expiry       int64          `json:"expiry"`
	RefreshToken string         `json:"refresh,omitempty"`
	AccessToken  string         `json:"access,omitempty"` // only if it is forwarded
	IDToken      string         `json:"id,omitempty"`     // only if the provider needs it for a logout

	// Sessions of earlier releases lack these fields.
	Login        int64    `json:"login,omitempty"`  // see began
	SignedExpiry int64    `json:"signed,omitempty"` // expiry of the newest ID token
	FromUserInfo []string `json:"info,omitempty"`   // the names of the claims that no ID token has stated
}

// began returns the time of the login. A session that does not have it counts from when it was issued, which is the
// same for all copies of its cookies.
func (s *session) began() int64 { return cmp.Or(s.Login, s.Expiry-4*(s.Expiry-s.Renew)) }

// endBy shortens a session that is issued now.
func (s *session) endBy(now, end int64) {
	if s.Expiry == 0 || end < s.Expiry {
		s.Renew, s.Expiry = now+(end-now)*3/4, end
	}
}

// attempt is what a browser holds of a login that has begun.
type attempt struct {
	Nonce    string `json:"nonce"`
	Verifier string `json:"verifier"` // PKCE
	Return   []byte `json:"return"`   // the path and query; as a string, each & would take six bytes
	Expiry   int64  `json:"expiry"`
}

func (s *session) checkSize() error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	claims, err := s.claimsHeader()
	if len(text) > maxSessionSize || len(claims) >= maxClaimsHeader {
		return fmt.Errorf("%w: it has %d bytes, and its claims %d: let the provider send fewer groups", errTooLarge,
			len(text), len(claims))
	}
	return err
}

// claimsHeader returns the value of login.ClaimsHeader.
func (s *session) claimsHeader() (string, error) {
	claims := maps.Clone(s.Claims)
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

// claimAt returns the claim that some keys lead to, or nil.
func claimAt(claims map[string]any, path []string) any {
	var at any = claims
	for _, key := range path {
		object, _ := at.(map[string]any)
		at = object[key]
	}
	return at
}

// pickClaims returns only the claims that some paths lead to.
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

// claimText returns a claim as Envoy's filter for JWTs writes it into a header, or "" if no header can hold it.
func claimText(claim any) string {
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
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	text, _ := json.Marshal(claim) // it was decoded from JSON
	return base64.StdEncoding.EncodeToString(text)
}
