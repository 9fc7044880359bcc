package api

import (
	"encoding/base64"
	"encoding/json"
	"errors"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Position marks where a page ends in a paginated view. The zero value is the beginning of the view.
type Position struct {
	List int // which of the view's lists the page ends in, counted from 1
	Key  record.Key
}

// Token encodes the position for View.Continue. Clients must treat the token as opaque.
func (p Position) Token() string {
	b, _ := json.Marshal(p) // cannot fail: p has only numbers and strings
	return base64.RawURLEncoding.EncodeToString(b)
}

var errToken = errors.New("continue: want the token that came with the previous page")

// ParsePosition is the inverse of Token. An empty token means the beginning of the view.
func ParsePosition(token string) (p Position, err error) {
	if token == "" {
		return p, nil
	}
	b, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || json.Unmarshal(b, &p) != nil || p.List < 1 {
		return Position{}, errToken
	}
	return p, nil
}
