// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"bytes"
	"fmt"
	"mime"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

var (
	// plainTransfer matches a header that Java clients add to each part of a form. These encodings leave the content
	// unchanged, but Coraza refuses them like all others.
	plainTransfer = regexp.MustCompile(`(?i)\r\nContent-Transfer-Encoding: (?:binary|[78]bit)\r\n`)
	// encodedFileName matches a parameter that makes a part a file for Go, while PHP ignores it and reads a field.
	encodedFileName = regexp.MustCompile(`(?i);\s*filename\*[^;\r\n]*`)
	// onlyEncodedFileName matches the header of a part that has no other file name.
	onlyEncodedFileName = regexp.MustCompile(`(\n(?i:Content-Disposition): *form-data); *` +
		`(name=(?:"[^"\\\r\n]*"|[\w.-]+)); *(filename\*=[\w-]*'[\w-]*'([^\s;"]+)\r\n)`)
	// bareBoundary matches a boundary such as *****, which Coraza accepts only in quotes.
	bareBoundary = regexp.MustCompile(`\A([^"]*; *boundary=)([\w+.-]*[*#][\w+.*#-]*)(;|\z)`)
	emptyLine    = regexp.MustCompile(`\n\r?\n`)
	quotedPairs  = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
)

func quoteBoundary(mediaType string) string {
	return bareBoundary.ReplaceAllString(mediaType, `$1"$2"$3`)
}

// multipartReadings returns a multipart body in a form that Coraza accepts, and also as PHP reads it if that differs.
func multipartReadings(r *request) (declared reading, others []reading) {
	body := editPartHeaders(r, r.http.RawBody, func(h []byte) []byte {
		return plainTransfer.ReplaceAll(h, []byte("\r\n"))
	})
	forPHP := editPartHeaders(r, body, func(h []byte) []byte { return encodedFileName.ReplaceAll(h, nil) })
	if len(forPHP) == len(body) {
		return reading{body: body}, nil
	}
	return reading{body: editPartHeaders(r, body, addPlainFileName)}, []reading{{body: forPHP}}
}

// addPlainFileName copies a lone filename* parameter to filename. Coraza would refuse the part, because backends
// disagree on whether it is a file. The firewall reads it both ways instead.
func addPlainFileName(headers []byte) []byte {
	return onlyEncodedFileName.ReplaceAllFunc(headers, func(line []byte) []byte {
		m := onlyEncodedFileName.FindSubmatch(line)
		name, err := url.PathUnescape(string(m[4]))
		if err != nil || strings.ContainsAny(name, "\r\n") {
			return line
		}
		return fmt.Appendf(nil, `%s; %s; filename="%s"; %s`, m[1], m[2], quotedPairs.Replace(name), m[3])
	})
}

// editPartHeaders applies edit to the headers of each part of a multipart body, and leaves the contents unchanged.
func editPartHeaders(r *request, body []byte, edit func(headers []byte) []byte) []byte {
	_, parameters, _ := mime.ParseMediaType(r.header("content-type")) // Coraza refuses an invalid type.
	boundary := []byte("\n--" + parameters["boundary"])
	parts := bytes.Split(slices.Concat([]byte("\n"), body), boundary)
	for i, part := range parts {
		if end := emptyLine.FindIndex(part); end != nil {
			parts[i] = slices.Concat(edit(part[:end[1]]), part[end[1]:])
		}
	}
	return bytes.Join(parts, boundary)[1:]
}
