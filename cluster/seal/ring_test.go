package seal

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

func parsed(t *testing.T, lines ...[]byte) *Key {
	t.Helper()
	k, err := Parse(slices.Concat(lines...))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// TestRingSealsWithItsFirstKeyAndOpensWithAll also checks that a ring writes the same bytes as its first key alone.
func TestRingSealsWithItsFirstKeyAndOpensWithAll(t *testing.T) {
	a, b, plain := Generate(), Generate(), []byte("secret")
	k := parsed(t, a)
	old, _ := k.Seal(plain, nil)
	k.Replace(parsed(t, a, b))
	if same, _ := k.Seal(plain, nil); !bytes.Equal(same, old) || k.Version(plain) != parsed(t, a).Version(plain) {
		t.Error("a second key changes what is written")
	}
	k.Replace(parsed(t, b, a))
	fresh, _ := k.Seal(plain, nil)
	if got, err := k.Open(old, nil); err != nil || !bytes.Equal(got, plain) {
		t.Errorf("the second key opens %q, %v", got, err)
	}
	k.Replace(parsed(t, b))
	if _, err := k.Open(fresh, nil); err != nil {
		t.Errorf("the new key: %v", err)
	}
	if _, err := k.Open(old, nil); !errors.Is(err, ErrOpen) {
		t.Errorf("a dropped key: %v", err)
	}
}

func TestKeyFileWithABadLineIsRefused(t *testing.T) {
	for _, text := range []string{"", "\n", string(Generate()) + "abcd\n"} {
		if _, err := Parse([]byte(text)); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
