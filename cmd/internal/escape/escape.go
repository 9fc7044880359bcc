// Package escape keeps untrusted text from controlling a terminal. Anyone who may edit a route can choose names,
// messages and reasons, and an escape sequence in them could erase the screen or forge its contents.
package escape

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Text escapes invalid bytes, the characters that change the direction of text, and all control characters except
// newline and tab. It uses JSON's \u notation for characters, so that escaping a JSON log line does not change its
// decoded value.
func Text(s string) string {
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}

// Line is like Text, but first replaces each run of white space, including line breaks, with one space.
func Line(s string) string { return Text(strings.Join(strings.Fields(s), " ")) }

// Writer returns a writer that passes all text through Text. Each write must consist of whole characters.
func Writer(w io.Writer) io.Writer { return escapingWriter{Exact(w)} }

// Exact returns the unescaped writer behind a writer that Writer returned, for output that programs read. It returns
// any other writer unchanged.
func Exact(w io.Writer) io.Writer {
	if escaping, ok := w.(escapingWriter); ok {
		return escaping.dst
	}
	return w
}

type escapingWriter struct{ dst io.Writer }

func (w escapingWriter) Write(b []byte) (int, error) {
	if _, err := io.WriteString(w.dst, Text(string(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}
