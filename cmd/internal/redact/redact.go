// SPDX-License-Identifier: Apache-2.0

// Package redact removes secrets from what people are shown or pass on. Fleetgate seals what it reads from Secrets, but
// users also write tokens into routes, as the values of headers, and passwords into URLs.
package redact

import (
	"bytes"
	"regexp"
)

// Mark stands in place of what was removed.
const Mark = "[redacted]"

// forms match secrets within a line, and without quotes, so that JSON stays valid. A pattern is tried only where its
// hint occurs, since most text has none.
var forms = []struct {
	hint    string
	pattern *regexp.Regexp
	with    string
}{
	{"eyJ", regexp.MustCompile(`eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*`), Mark}, // a JWT
	{"Bearer ", regexp.MustCompile(`Bearer [\w.~+/=-]{8,}`), "Bearer " + Mark},
	{"Basic ", regexp.MustCompile(`Basic [\w+/=]{16,}`), "Basic " + Mark},
	{"$", regexp.MustCompile(`\$(?:2[abxy]|apr1|[156])\$[\w./$=]{12,}`), Mark}, // hashes of htpasswd
	{"SHA}", regexp.MustCompile(`\{S?SHA\}[\w+/=]{12,}`), Mark},
	{"=", regexp.MustCompile(`(?i)((?:password|secret|token|api[-_]?key|signature)=)[^\s\\&]+`), "${1}" + Mark},
	{"://", regexp.MustCompile(`://[^\s\\/]+@`), "://" + Mark + "@"},
	// Any parameter of a URL may be a key, or another URL with one. JSON may have an escape for the ampersand.
	{"?", regexp.MustCompile(`(://[^\s\\?]+\?)(?:[^\s\\]|\\u0026)+`), "${1}" + Mark},
}

// privateKey matches a key in PEM, also if its end was cut off.
var privateKey = regexp.MustCompile(
	`-----BEGIN [A-Z ]*PRIVATE KEY-----[^"]*?(?:-----END [A-Z ]*PRIVATE KEY-----|(\\?"|\z))`)

// Text removes private keys, tokens and passwords that it recognizes by their form. It is for logs and messages, which
// should have none in the first place.
func Text(text []byte) []byte {
	text = privateKey.ReplaceAll(text, []byte(Mark+"${1}"))
	out := make([]byte, 0, len(text))
	for {
		end := bytes.IndexAny(text, "\"\n")
		if end < 0 {
			return append(out, inPiece(text)...)
		}
		out, text = append(append(out, inPiece(text[:end])...), text[end]), text[end+1:]
	}
}

func inPiece(piece []byte) []byte {
	for _, f := range forms {
		if bytes.Contains(piece, []byte(f.hint)) {
			piece = f.pattern.ReplaceAll(piece, []byte(f.with))
		}
	}
	return piece
}
