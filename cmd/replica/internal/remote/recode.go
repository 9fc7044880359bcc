package remote

import (
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// recode returns c with the sealed bytes of its record converted by f. The hash of the record stays the same, since the
// group identifies the record by it.
func recode(c store.Change, f func(b, additional []byte) ([]byte, error)) (store.Change, error) {
	if c.Key.Kind != record.KindSecret || c.Record == nil {
		return c, nil
	}
	out := *c.Record
	var err error
	if out.Cur, err = recodeSecret(c.Key, out.Cur, f); err == nil && out.Prev != nil {
		var prev store.Content
		prev, err = recodeSecret(c.Key, *out.Prev, f)
		out.Prev = &prev
	}
	c.Record = &out
	return c, err
}

func recodeSecret(k store.Key, c store.Content, f func(b, additional []byte) ([]byte, error)) (store.Content, error) {
	var s record.Secret
	if err := record.UnmarshalWhole(c.Payload, &s); err != nil || len(s.Sealed) == 0 {
		return c, nil // An unreadable record is set aside, and affects no other.
	}
	var err error
	if s.Sealed, err = f(s.Sealed, translate.SecretContext(k)); err != nil {
		return c, fmt.Errorf("%s: %w", k, err)
	}
	c.Payload, err = record.Marshal(s)
	return c, err
}
