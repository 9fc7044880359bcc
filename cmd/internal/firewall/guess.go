// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// These are Coraza's names for the parsers of bodies.
const (
	asJSON = "JSON"
	asXML  = "XML"
	asForm = "URLENCODED"
)

// A reading is a way to parse a body.
type reading struct {
	parser string // With "", the rules choose by the Content-Type.
	body   []byte
}

var (
	// xmlStart matches a declaration, a tag or an attribute. Its last case is "<?xm" in EBCDIC, as invalid UTF-8.
	xmlStart = regexp.MustCompile(`\A\s*<(?:[?!]|[\pL_:][^\x00- <>]*(?:\s+[^\x00- <>=]+\s*=|\s*/?>))|\ALo\x{fffd}{2}`)
	// unfinishedStart matches padding that fills the beginning of a body.
	unfinishedStart = regexp.MustCompile(`\A\s*(?:<(?:[^\x00-\x08\x0e-\x1f<>\x{fffd}][^\x00-\x08\x0e-\x1f<>]*)?)?\z`)
	formText        = regexp.MustCompile(`\A(?:[^\x00-\x1f]*&)?[\w.%\[\]+-]+=+[^\x00-\x1f=][^\x00-\x1f]*\s*\z`)
	pythonNumbers   = strings.NewReplacer("NaN", "0", "Infinity", "0")
)

// guess returns what a backend reads if it parses a body regardless of its Content-Type. The parser is "" if the body
// does not begin like JSON, XML or a form.
func guess(body []byte, isWhole bool) reading {
	text := toUTF8(body)
	if values := leadingJSON(text, isWhole); values != nil {
		return reading{asJSON, values}
	}
	switch {
	case xmlStart.Match(text) || !isWhole && unfinishedStart.Match(text):
		return reading{asXML, text}
	case formText.Match(body) || !isWhole && isNoFrame(body):
		return reading{asForm, body}
	}
	return reading{}
}

// isNoFrame reports whether Envoy has sent only the first few bytes of a stream, and they do not begin a gRPC or
// Connect frame. So few bytes cannot show what else the body is.
func isNoFrame(start []byte) bool {
	const peekedBytes, highestFlags = 6, 3
	return len(start) > 0 && len(start) <= peekedBytes && start[0] > highestFlags
}

func startsLikeJSON(text []byte) bool {
	start := bytes.TrimLeft(text, " \t\r\n")
	return len(start) > 0 && (start[0] == '{' || start[0] == '[')
}

// leadingJSON returns the objects and arrays at the beginning of a text, or nil. Go's decoder ignores what follows
// them. If one of them starts well but is malformed, the result is the whole text, which then fails to parse.
func leadingJSON(text []byte, isWhole bool) (values []byte) {
	if !startsLikeJSON(text) {
		return nil
	}
	text = []byte(pythonNumbers.Replace(string(text)))
	if !isWhole { // The body may be truncated within one of these words.
		text = bytes.TrimRight(text, "NaInfity")
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	for depth, tokens := 0, 0; ; tokens++ {
		token, err := decoder.Token()
		isCut := !isWhole && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF))
		switch {
		case err != nil && (tokens >= 3 || isCut):
			return text
		case err != nil:
			return values
		case token == json.Delim('{') || token == json.Delim('['):
			depth++
		case token == json.Delim('}') || token == json.Delim(']'):
			depth--
		}
		if depth == 0 {
			values, tokens = text[:decoder.InputOffset()], -1
		}
	}
}

// toUTF8 recognizes UTF-16 and UTF-32 by a byte order mark or by the zero bytes in ASCII characters, as Python's JSON
// parser does.
func toUTF8(text []byte) []byte {
	has := func(prefix string) bool { return bytes.HasPrefix(text, []byte(prefix)) }
	isZero := func(i int) bool { return len(text) > i && text[i] == 0 }
	// Truncation within a character leaves only its leading zero bytes.
	uncut := func(width int) []byte {
		if end := len(text) - len(text)%width; len(bytes.Trim(text[end:], "\x00")) == 0 {
			return text[:end]
		}
		return text
	}
	// The decoders replace what is invalid, and return no errors.
	switch {
	case isZero(0) && isZero(1):
		text, _ = utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM).NewDecoder().Bytes(uncut(4))
	case (isZero(1) || has("\xff\xfe")) && isZero(2) && isZero(3):
		text, _ = utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM).NewDecoder().Bytes(text[:len(text)&^3])
	case isZero(0) || has("\xfe\xff"):
		text, _ = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder().Bytes(uncut(2))
	case isZero(1) || has("\xff\xfe"):
		text, _ = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder().Bytes(text[:len(text)&^1])
	}
	return bytes.TrimPrefix(text, []byte("\ufeff"))
}

// mayInflateToText reports whether a backend that decodes a Content-Encoding may find JSON, XML or a form. Frameworks
// decode gzip, deflate and Brotli for any body. Only applications that expect snappy or zstd decode those.
func mayInflateToText(encoding string, body []byte, isWhole bool) bool {
	const enough = 1 << 10
	var inflated io.Reader
	var err error
	switch strings.ToLower(encoding) {
	case "", "identity", "snappy", "zstd", "aws-chunked":
		return false
	case "gzip", "x-gzip":
		inflated, err = gzip.NewReader(bytes.NewReader(body))
	case "deflate":
		inflated, err = zlib.NewReader(bytes.NewReader(body))
	default:
		return true
	}
	if err != nil {
		return true
	}
	start, err := io.ReadAll(io.LimitReader(inflated, enough))
	if err != nil && (isWhole || !errors.Is(err, io.ErrUnexpectedEOF)) { // Another decoder may go on.
		return true
	}
	return guess(start, isWhole && len(start) < enough).parser != ""
}
