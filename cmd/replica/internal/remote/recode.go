package remote

import (
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// convertSecretChange applies f, which encrypts or decrypts, to the key material in a change to a Secret record. Other
// changes are returned as they are. The record's hash is not recomputed, because the Raft group identifies the record
// by that hash.
func convertSecretChange(c store.Change, f func(b, additional []byte) ([]byte, error)) (store.Change, error) {
	if c.Key.Kind != record.KindSecret || c.Record == nil {
		return c, nil
	}
	out := *c.Record
	var err error
	if out.Cur, err = convertSecretContent(c.Key, out.Cur, f); err == nil && out.Prev != nil {
		var prev store.Content
		prev, err = convertSecretContent(c.Key, *out.Prev, f)
		out.Prev = &prev
	}
	c.Record = &out
	return c, err
}

func convertSecretContent(k store.Key, c store.Content, f func(b, additional []byte) ([]byte, error)) (store.Content,
	error) {
	var s record.Secret
	if err := record.UnmarshalWhole(c.Payload, &s); err != nil || len(s.Sealed) == 0 {
		return c, nil // Assembly skips an unreadable record, so other records are unaffected.
	}
	var err error
	if s.Sealed, err = f(s.Sealed, translate.SecretContext(k)); err != nil {
		return c, fmt.Errorf("%s: %w", k, err)
	}
	c.Payload, err = record.Marshal(s)
	return c, err
}
