package api

import (
	"encoding/base64"
	"encoding/json"
	"errors"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Position is the place in a view at which a page ends. The zero value is the view's beginning.
type Position struct {
	List int // which of the view's lists, from 1
	Key  record.Key
}

// Token returns the position as View.Continue has it. Clients must treat it as opaque.
func (p Position) Token() string {
	b, _ := json.Marshal(p) // it has only numbers and strings
	return base64.RawURLEncoding.EncodeToString(b)
}

var errToken = errors.New("continue: want the token that came with the previous page")

// ParsePosition is the inverse of Token. "" is the beginning.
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
