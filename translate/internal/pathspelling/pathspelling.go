// SPDX-License-Identifier: Apache-2.0

// Package pathspelling describes the spellings of a path that a backend may treat as equal.
//
// Express ignores case and a final slash, Tomcat ignores parameters such as ";x", and most servers decode "%3A". Envoy
// does none of that when it matches a path. So whatever denies a path must also deny these spellings.
package pathspelling

import (
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// Before any filter runs, Envoy has decoded the unreserved characters of a path, turned backslashes into slashes, and
// resolved dot segments. These expressions cover the further normalization that backends perform, and the spellings
// that an EnvoyFleet's settings may let through.
const (
	separatorExpr = `(?:/|%2f|%5c)`
	semicolonExpr = `(?:;|%3b)`
	// ignoredExpr matches the text that some backends ignore after a segment: extra slashes, dots, white space and
	// path parameters.
	ignoredExpr = `(?:[/.]|%2f|%5c|%[01].|%20|` + semicolonExpr + `[^/]*)*`
)

// TraversalExpr matches a path with a ".." segment that Envoy has not resolved. Such a path may lead anywhere.
const TraversalExpr = `(?i)\C*` + separatorExpr + `\.\.(?:(?:` + separatorExpr + `|` + semicolonExpr +
	`|%[01].|%20)\C*)?`

// maxExprLength keeps an expression far below the size that Envoy accepts.
const maxExprLength = 4096

// Expr returns a regular expression for all paths that a backend may treat as equal to path. If includeSubpaths is
// true, the expression also matches their subpaths.
func Expr(path string, includeSubpaths bool) string {
	expr := "(?i)" + textExpr(strings.TrimSuffix(path, "/")) + ignoredExpr
	if includeSubpaths {
		expr += `(?:` + separatorExpr + `\C*)?`
	}
	return expr
}

// textExpr returns an expression for the spellings of a part of a path, apart from its case.
func textExpr(text string) string {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == '%' && i+2 < len(text) {
			if n, err := strconv.ParseUint(text[i+1:i+3], 16, 8); err == nil && isReserved(byte(n)) {
				c, i = byte(n), i+2
			}
		}
		switch {
		case c == '/':
			b.WriteString(ignoredExpr + separatorExpr)
		case isReserved(c):
			fmt.Fprintf(&b, "(?:%s|%%%02x)", byteExpr(c), c)
		default:
			b.WriteString(byteExpr(c))
		}
	}
	return b.String()
}

// isReserved reports whether a character may reach a backend both as it is and percent-encoded.
func isReserved(c byte) bool { return strings.IndexByte("!\"#$&'()*+,:;<=>?@[]^`{|}", c) >= 0 }

func byteExpr(c byte) string {
	if c <= ' ' || c > '~' {
		return fmt.Sprintf(`\x%02x`, c)
	}
	return regexp.QuoteMeta(string(rune(c)))
}

// AppendAlternative appends "|" and an expression to the last regular expression in the list. If that would make the
// last one too large for Envoy, it appends the expression as a new list element instead. Merging is cheaper, because
// Envoy scans the whole path once per element.
func AppendAlternative(all []string, expr string) []string {
	if n := len(all); n > 0 && len(all[n-1])+len(expr) <= maxExprLength {
		all[n-1] += "|" + expr
		return all
	}
	return append(all, expr)
}

// Fold returns a coarse form of the beginning of a path, for use as a key. If one spelling of a path begins with a and
// another with b, then one of Fold(a) and Fold(b) is a prefix of the other.
func Fold(prefix string) string {
	out := make([]byte, 0, len(prefix))
	for i := 0; i < len(prefix); i++ {
		c := prefix[i]
		if c == '%' {
			decoded, err := url.PathUnescape(prefix[i:min(i+3, len(prefix))])
			if err != nil {
				break
			}
			c, i = decoded[0], i+2
		}
		switch {
		case c == ';':
			return string(out)
		case c == '.' || c <= ' ':
		case c == '/' || c == '\\':
			if len(out) == 0 || out[len(out)-1] != '/' {
				out = append(out, '/')
			}
		case 'A' <= c && c <= 'Z':
			out = append(out, c+'a'-'A')
		default:
			out = append(out, c)
		}
	}
	return string(out)
}
