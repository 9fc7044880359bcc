package agent

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"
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
	IDToken      string         `json:"id,omitempty"`     // see endpoints.logoutHint

	// Sessions of earlier releases lack these fields.
	Login        int64    `json:"login,omitempty"`   // see began
	SignedExpiry int64    `json:"signed,omitempty"`  // expiry of the newest ID token
	FromUserInfo []string `json:"info,omitempty"`    // the names of the claims that no ID token has stated
	ID           string   `json:"sid,omitempty"`     // random, and new at each refresh
	Parent       string   `json:"parent,omitempty"`  // ID of the session that this one has replaced in the browser
	Landing      string   `json:"landing,omitempty"` // the path to which the login has led

	received []string // the names of all claims that the provider has sent; cookies do not hold them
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
