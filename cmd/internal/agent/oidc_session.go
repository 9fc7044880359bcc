package agent

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

const (
	// maxSessionValidity is the longest time that a session stays valid without contacting the provider.
	maxSessionValidity = 24 * time.Hour
	// maxSessionSize limits the JSON size of a session. Base64 makes its cookies a third larger, and they must fit in
	// the 96 KiB of headers that Envoy accepts.
	maxSessionSize = 20 << 10
	// maxClaimsHeaderSize is the size at which Envoy's header_to_metadata filter starts to ignore a header.
	maxClaimsHeaderSize = 8 << 10
)

// errSessionTooLarge means that a user's tokens or claims do not fit into a session.
var errSessionTooLarge = errors.New("the session is too large")

// session is the state of a logged-in user, which the browser stores in cookies. It is immutable once built.
type session struct {
	Subject      string         `json:"sub"`
	Claims       map[string]any `json:"claims"` // only the claims that the policy reads
	Renew        int64          `json:"renew"`  // when a refresh is due, in Unix milliseconds
	Expiry       int64          `json:"expiry"`
	RefreshToken string         `json:"refresh,omitempty"`
	AccessToken  string         `json:"access,omitempty"` // set only if the policy forwards it
	// set only if logout needs it; see discoveryDocument.logoutHint
	IDToken string `json:"id,omitempty"`

	// Sessions written by earlier Fleetgate releases lack these fields.
	Login        int64    `json:"login,omitempty"`   // time of the login in Unix milliseconds; read it with loginTime
	SignedExpiry int64    `json:"signed,omitempty"`  // expiry of the newest ID token
	FromUserInfo []string `json:"info,omitempty"`    // names of the claims that came only from the user info
	ID           string   `json:"sid,omitempty"`     // random, and new at each refresh
	Parent       string   `json:"parent,omitempty"`  // ID of the session that this one replaced in the browser
	Landing      string   `json:"landing,omitempty"` // path that the browser returned to after login

	receivedClaims []string // names of all claims that the provider sent; not stored in cookies
}

// loginTime returns the time of the login in Unix milliseconds. For an old session without the Login field, it returns
// the time when the session was issued. That time is computed from Renew and Expiry, so it is the same for every
// request with this session.
func (s *session) loginTime() int64 { return cmp.Or(s.Login, s.Expiry-4*(s.Expiry-s.Renew)) }

// capExpiry makes a newly issued session expire no later than end. A refresh is due after three quarters of the
// lifetime.
func (s *session) capExpiry(now, end int64) {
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
	if len(text) > maxSessionSize || len(claims) >= maxClaimsHeaderSize {
		return fmt.Errorf("%w: it has %d bytes, and its claims %d: let the provider send fewer groups",
			errSessionTooLarge, len(text), len(claims))
	}
	return err
}
