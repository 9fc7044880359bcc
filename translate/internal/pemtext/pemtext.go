// SPDX-License-Identifier: Apache-2.0

// Package pemtext undoes what editors and templates do to files of certificates and keys.
package pemtext

import (
	"bytes"
	"strings"
)

const mark = "\ufeff"

// PEM is ASCII, so UTF-16 only adds a zero byte to each character.
var toASCII = strings.NewReplacer(mark, "\n", "\xff\xfe", "\n", "\xfe\xff", "\n", "\x00", "")

// Tidy returns PEM without byte order marks, UTF-16 and indentation, also if it was joined from files that differ in
// these. Go and Envoy would both skip such a block without an error. Other text only loses a mark at its beginning.
func Tidy(text []byte) []byte {
	plain := toASCII.Replace(string(text))
	if !strings.Contains(plain, "-----BEGIN ") {
		return bytes.TrimPrefix(text, []byte(mark))
	}
	tidy := make([]byte, 0, len(plain))
	for line := range strings.Lines(plain) {
		tidy = append(tidy, strings.TrimLeft(line, " \t")...)
	}
	return tidy
}
