// SPDX-License-Identifier: Apache-2.0

// Package bom removes byte order marks from files of certificates and keys.
package bom

import "bytes"

// Remove replaces the UTF-8 byte order marks of text with line breaks. Editors put a mark at the beginning of a file,
// so a chain that was joined from such files has several. Go and Envoy would both skip the PEM block behind a mark,
// without an error.
func Remove(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\ufeff"), []byte("\n")) }
