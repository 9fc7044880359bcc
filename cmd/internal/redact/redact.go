// SPDX-License-Identifier: Apache-2.0

// Package redact removes secrets from output that users see or share. Fleetgate encrypts the data that it reads from
// Secrets, but users also write tokens into the header values of routes, and passwords into URLs.
package redact

import (
	"bytes"
	"regexp"
)

// Placeholder replaces each redacted value.
const Placeholder = "[redacted]"

// secretPatterns lists the regular expressions that match secrets. The function Text applies them to each stretch of
// input between newlines and quotes, so that no match spans two JSON strings and the JSON stays valid. For speed, a
// pattern is tried only on text that contains the pattern's hint.
var secretPatterns = []struct {
	hint        string
	pattern     *regexp.Regexp
	replacement string
}{
	{"eyJ", regexp.MustCompile(`eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*`), Placeholder}, // a JWT
	{"Bearer ", regexp.MustCompile(`Bearer [\w.~+/=-]{8,}`), "Bearer " + Placeholder},
	{"Basic ", regexp.MustCompile(`Basic [\w+/=]{16,}`), "Basic " + Placeholder},
	{"$", regexp.MustCompile(`\$(?:2[abxy]|apr1|[156])\$[\w./$=]{12,}`), Placeholder}, // htpasswd hashes
	{"SHA}", regexp.MustCompile(`\{S?SHA\}[\w+/=]{12,}`), Placeholder},
	{"=", regexp.MustCompile(`(?i)((?:password|secret|token|api[-_]?key|signature)=)[^\s\\&]+`), "${1}" + Placeholder},
	{"://", regexp.MustCompile(`://[^\s\\/]+@`), "://" + Placeholder + "@"},
	// Redact the whole query of a URL: any parameter may be an API key, or another URL that contains one. JSON may
	// escape the ampersand as \u0026.
	{"?", regexp.MustCompile(`(://[^\s\\?]+\?)(?:[^\s\\]|\\u0026)+`), "${1}" + Placeholder},
}

// privateKeyPattern matches a PEM private key, even a truncated one.
var privateKeyPattern = regexp.MustCompile(
	`-----BEGIN [A-Z ]*PRIVATE KEY-----[^"]*?(?:-----END [A-Z ]*PRIVATE KEY-----|(\\?"|\z))`)

// Text redacts the private keys, tokens and passwords that it recognizes by their format. It is a safety net for logs
// and messages, which should not contain secrets in the first place.
func Text(text []byte) []byte {
	text = privateKeyPattern.ReplaceAll(text, []byte(Placeholder+"${1}"))
	out := make([]byte, 0, len(text))
	for {
		end := bytes.IndexAny(text, "\"\n")
		if end < 0 {
			return append(out, redactSegment(text)...)
		}
		out, text = append(append(out, redactSegment(text[:end])...), text[end]), text[end+1:]
	}
}

func redactSegment(piece []byte) []byte {
	for _, f := range secretPatterns {
		if bytes.Contains(piece, []byte(f.hint)) {
			piece = f.pattern.ReplaceAll(piece, []byte(f.replacement))
		}
	}
	return piece
}
