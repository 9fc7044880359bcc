// SPDX-License-Identifier: Apache-2.0

// Package pemfile reads the certificates and keys that users give to Fleetgate. Go's decoder skips a damaged block
// without an error, so this package names each block that cannot be used. It is not meant for other programs.
package pemfile

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// File is the content of a PEM text. All lists are in the order of the text.
type File struct {
	// Tidied is the text without byte order marks, UTF-16 and indentation, so that Go and Envoy find its blocks.
	Tidied       []byte
	Blocks       []*pem.Block // all that can be decoded
	Certificates []*x509.Certificate
	Keys         []*pem.Block // the private keys
	Problems     []Problem
}

// Problem describes a block that is neither a certificate nor a part of a private key.
type Problem struct {
	Number int    // the first block is 1
	Type   string // "" if the block cannot be decoded
	Err    error
}

// ErrMalformed means that a block begins but cannot be decoded. Envoy rejects a file with such a block.
var ErrMalformed = errors.New("it is malformed")

var (
	errNoBegin   = errors.New("its BEGIN line is missing or damaged")
	errOtherType = errors.New("its type is not CERTIFICATE")
)

const begin, end = "-----BEGIN ", "-----END "

// Read returns the content of a PEM text. It ignores text between the blocks.
func Read(text []byte) File {
	f := File{Tidied: tidy(text)}
	number, start, offset := 0, -1, 0 // start is the offset of the open block, or -1.
	finish := func() {
		if start >= 0 {
			f.add(number, f.Tidied[start:offset])
		}
		start = -1
	}
	for line := range bytes.Lines(f.Tidied) {
		if bytes.HasPrefix(line, []byte(begin)) {
			finish()
			number, start = number+1, offset
		}
		offset += len(line)
		if !bytes.HasPrefix(line, []byte(end)) {
			continue
		}
		if start < 0 {
			number++
			f.Problems = append(f.Problems, Problem{Number: number, Err: errNoBegin})
		}
		finish()
	}
	finish()
	return f
}

func (f *File) add(number int, text []byte) {
	block, _ := pem.Decode(text)
	if block == nil {
		f.Problems = append(f.Problems, Problem{Number: number, Err: ErrMalformed})
		return
	}
	f.Blocks = append(f.Blocks, block)
	switch {
	case block.Type == "CERTIFICATE":
		if c, err := x509.ParseCertificate(block.Bytes); err != nil {
			f.Problems = append(f.Problems, Problem{number, block.Type, err})
		} else {
			f.Certificates = append(f.Certificates, c)
		}
	case strings.HasSuffix(block.Type, "PRIVATE KEY"):
		f.Keys = append(f.Keys, block)
	case block.Type != "EC PARAMETERS": // OpenSSL writes these before a key.
		f.Problems = append(f.Problems, Problem{number, block.Type, errOtherType})
	}
}

// Bundle returns only the certificates, in PEM, or nil if there are none.
func (f File) Bundle() (out []byte) {
	for _, c := range f.Certificates {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return out
}

// Warning returns a message about the problems, or "" if there are none. It quotes nothing of the text, which may come
// from a Secret.
func (f File) Warning() string {
	if len(f.Problems) == 0 {
		return ""
	}
	first, more := f.Problems[0], ""
	why := first.Err.Error()
	if first.Type == "CERTIFICATE" {
		why = "it is a malformed certificate"
	}
	if n := len(f.Problems) - 1; n > 0 {
		more = fmt.Sprintf(", and so are %d more", n)
	}
	return fmt.Sprintf("PEM block %d is ignored because %s%s: correct or remove it", first.Number, why, more)
}

const mark = "\ufeff"

// PEM is ASCII, so UTF-16 only adds a zero byte to each character.
var toASCII = strings.NewReplacer(mark, "\n", "\xff\xfe", "\n", "\xfe\xff", "\n", "\x00", "")

// tidy undoes what editors and templates do to PEM, even if the text joins files with different encodings or
// indentation. Text that is not PEM only loses a leading byte order mark.
func tidy(text []byte) []byte {
	plain := toASCII.Replace(string(text))
	if !strings.Contains(plain, begin) {
		return bytes.TrimPrefix(text, []byte(mark))
	}
	out := make([]byte, 0, len(plain))
	for line := range strings.Lines(plain) {
		out = append(out, strings.TrimLeft(line, " \t")...)
	}
	return out
}
