// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"golang.org/x/text/encoding/charmap"
)

var (
	// xmlEncoding finds the encoding in a declaration. Go's decoder overlooks one with spaces around its "=".
	xmlEncoding = regexp.MustCompile(`\A\s*<\?xml\s[^>]*?encoding\s*=\s*["']([^"']*)`)
	xmlSpaces   = strings.NewReplacer("\t", " ", "\n", " ")
)

// xmlWalker collects the texts of a document. Coraza's own parser closes elements such as param and link as in HTML,
// and knows only UTF-8.
type xmlWalker struct {
	attributes, texts []string
	open              []xmlElement
	all               []byte          // all text so far, without the indentation of tags
	known             map[string]bool // the set of the elements of texts
	size              int             // the total size of texts
	hasRoot           bool
}

type xmlElement struct {
	pieces []string // the text between its children and comments
	start  int      // an offset in xmlWalker.all
	// inMixed says that an ancestor has text of its own, so that the ancestor's whole text will be collected.
	inMixed, hasText bool
}

func parseXML(body []byte, v plugintypes.TransactionVariables, o plugintypes.BodyProcessorOptions) error {
	body, err := decodeXML(bytes.TrimPrefix(body, []byte("\ufeff")))
	decoder, w := xml.NewDecoder(bytes.NewReader(body)), &xmlWalker{known: map[string]bool{}}
	decoder.CharsetReader = func(_ string, decoded io.Reader) (io.Reader, error) { return decoded, nil }
	// Text with elements in it is collected several times, and at each level of nesting.
	const freeBytes, usualCopies, mostCopies = 2 << 10, 2, 8
	for err == nil && len(w.open) <= o.RequestBodyRecursionLimit && w.size <= freeBytes+mostCopies*len(body) {
		var token xml.Token
		token, err = decoder.Token()
		if err == nil {
			err = w.add(token)
		}
	}
	w.addText(strings.TrimSpace(string(w.all))) // A value may be spread over elements that hold nothing else.
	if w.size > freeBytes+usualCopies*len(body) {
		markDense(v)
	}
	v.RequestXML().Set("//@*", w.attributes)
	v.RequestXML().Set("/*", w.texts)
	if errors.Is(err, io.EOF) && w.hasRoot {
		return nil
	}
	return errors.Join(errors.New("the XML cannot be read"), err)
}

// decodeXML converts a document from its declared encoding to UTF-8.
func decodeXML(body []byte) ([]byte, error) {
	declared := xmlEncoding.FindSubmatch(body)
	if declared == nil {
		return body, nil
	}
	switch strings.ToLower(string(declared[1])) {
	case "utf-8", "utf8", "us-ascii":
		return body, nil
	case "iso-8859-1":
		return charmap.ISO8859_1.NewDecoder().Bytes(body)
	case "iso-8859-15":
		return charmap.ISO8859_15.NewDecoder().Bytes(body)
	case "windows-1252":
		return charmap.Windows1252.NewDecoder().Bytes(body)
	}
	return nil, fmt.Errorf("the encoding %.32q is unknown", declared[1])
}

func (w *xmlWalker) add(token xml.Token) error {
	switch token := token.(type) {
	case xml.StartElement:
		e := xmlElement{start: len(w.all)}
		if n := len(w.open); n > 0 {
			e.inMixed = w.open[n-1].inMixed || w.open[n-1].hasText
		}
		w.open, w.hasRoot = append(w.open, e), true
		for _, a := range token.Attr { // Most parsers turn line ends into spaces, and Go's does not.
			w.attributes = append(w.attributes, slices.Compact([]string{a.Value, xmlSpaces.Replace(a.Value)})...)
		}
	case xml.EndElement:
		w.close()
	case xml.CharData:
		isText := len(bytes.TrimSpace(token)) > 0
		if len(w.open) > 0 {
			e := &w.open[len(w.open)-1]
			e.pieces, e.hasText = append(e.pieces, string(token)), e.hasText || isText
			if e.hasText || !bytes.ContainsRune(token, '\n') {
				w.all = append(w.all, token...)
			}
		} else if isText {
			return errors.New("it has text outside of its root")
		}
	case xml.Directive:
		if bytes.ContainsRune(token, '[') {
			return errors.New("it defines entities")
		}
	}
	return nil
}

// close collects each text that a backend may read from an element: a single piece, all pieces joined, and all pieces
// including its children's.
func (w *xmlWalker) close() {
	e := w.open[len(w.open)-1]
	w.open = w.open[:len(w.open)-1]
	if !e.hasText {
		return
	}
	texts := append(e.pieces, strings.Join(e.pieces, ""))
	if !e.inMixed {
		texts = append(texts, string(w.all[e.start:]))
	}
	for _, text := range texts {
		text = strings.TrimRightFunc(text, unicode.IsSpace)
		trimmed := strings.TrimSpace(text)
		w.addText(trimmed)
		if strings.ContainsAny(text[:len(text)-len(trimmed)], "\r\n") { // A line end separates commands.
			w.addText(text)
		}
	}
}

func (w *xmlWalker) addText(text string) {
	if text != "" && !w.known[text] {
		w.texts, w.known[text], w.size = append(w.texts, text), true, w.size+len(text)
	}
}
