// SPDX-License-Identifier: Apache-2.0

package pemfile

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func certificate(t *testing.T, serial int64) string {
	t.Helper()
	key, template := ed25519.NewKeyFromSeed(make([]byte, 32)), &x509.Certificate{SerialNumber: big.NewInt(serial)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return block("CERTIFICATE", der)
}

func block(label string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der}))
}

func TestAWarningNamesTheBlock(t *testing.T) {
	good := certificate(t, 1)
	for text, want := range map[string]string{
		good + block("EC PARAMETERS", nil) + block("EC PRIVATE KEY", nil):    "",
		"subject=a\n" + good + "# " + strings.ReplaceAll(good, "\n", "\n# "): "",
		good + good[:100]:                      "PEM block 2 is ignored because it is malformed:",
		good[:100] + "\n" + good:               "PEM block 1 is ignored because it is malformed:",
		good + good[1:]:                        "PEM block 2 is ignored because its BEGIN line is missing or damaged:",
		good + block("CERTIFICATE", []byte{1}): "PEM block 2 is ignored because it is a malformed certificate:",
		block("X509 CRL", nil) + good + good[1:]: "PEM block 1 is ignored because its type is not CERTIFICATE, and so " +
			"are 1 more:",
	} {
		f := Read([]byte(text))
		if got := f.Warning(); !strings.HasPrefix(got, want) || (got == "") != (want == "") || string(f.Bundle()) != good {
			t.Errorf("got %q and %d certificates, want %q and one, for\n%s", got, len(f.Certificates), want, text)
		}
	}
}

// TestNoCertificateIsLostInSilence damages bundles, and compares the reader with Go's decoder.
func TestNoCertificateIsLostInSilence(t *testing.T) {
	const count = 3
	whole := []byte(certificate(t, 1) + certificate(t, 2) + certificate(t, 3))
	for seed := range uint64(5000) {
		r := rand.New(rand.NewPCG(seed, 0))
		at := r.IntN(len(whole))
		text := slices.Concat(whole[:at], []byte([]string{"", "", "\n", " ", "-", "A"}[r.IntN(6)]),
			whole[min(len(whole), at+[]int{0, 1, 4, 65}[r.IntN(4)]):])
		f := Read(text)
		var want []*pem.Block
		for b, rest := pem.Decode(f.Tidied); b != nil; b, rest = pem.Decode(rest) {
			want = append(want, b)
		}
		begun := bytes.Count(append([]byte("\n"), f.Tidied...), []byte("\n"+begin))
		malformed := slices.ContainsFunc(f.Problems, func(p Problem) bool { return errors.Is(p.Err, ErrMalformed) })
		if !reflect.DeepEqual(f.Blocks, want) || malformed != (begun > len(want)) ||
			len(f.Certificates) < count && f.Warning() == "" {
			t.Fatalf("seed %d: %d blocks, want %d, with the problems %v, in\n%s", seed, len(f.Blocks), len(want),
				f.Problems, text)
		}
	}
}
