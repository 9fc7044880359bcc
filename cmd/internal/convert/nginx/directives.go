package nginx

import (
	"errors"
	"regexp"
	"strings"
)

// directive is a statement of nginx's configuration.
type directive struct {
	name  string
	args  []string
	block []directive // non-nil if the directive has braces
}

// String returns the name and the arguments, without quotes.
func (d directive) String() string { return d.name + " " + strings.Join(d.args, " ") }

// nextTokenRegexp matches the next token as nginx's ngx_conf_read_token reads it: a comment, a semicolon, a brace, a
// quoted word, or an unquoted word. A quote, a # or a closing brace is special only at the start of a word.
var nextTokenRegexp = regexp.MustCompile(
	`(?s)^[ \t\r\n]*(?:(#[^\n]*)|([;{}])|"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|` +
		`((?:\$\{|\\.|[^ \t\r\n;{"'\\])(?:\$\{|\\.|[^ \t\r\n;{\\])*))`)

var unescaper = strings.NewReplacer(`\"`, `"`, `\'`, `'`, `\\`, `\`, `\t`, "\t", `\r`, "\r", `\n`, "\n")

var errSnippetSyntax = errors.New("it has an open quote, or a missing semicolon or brace")

// maxBlockDepth is how deep the blocks of a snippet may be nested.
const maxBlockDepth = 8

// parseDirectives parses a snippet. It returns an error if the snippet closes its enclosing block.
func parseDirectives(text string) ([]directive, error) {
	var words []string
	open := []directive{{}} // the snippet itself, followed by the blocks that are not closed yet
	add := func(d directive) { open[len(open)-1].block = append(open[len(open)-1].block, d) }
	for strings.Trim(text, " \t\r\n") != "" {
		m := nextTokenRegexp.FindStringSubmatch(text)
		if m == nil {
			return nil, errSnippetSyntax
		}
		text = text[len(m[0]):]
		switch sign := m[2]; {
		case m[1] != "":
		case sign == "":
			words = append(words, unescaper.Replace(m[3]+m[4]+m[5]))
		case sign == "}" && len(words) == 0 && len(open) > 1:
			closed := open[len(open)-1]
			open = open[:len(open)-1]
			add(closed)
		case sign == "}" || len(words) == 0:
			return nil, errSnippetSyntax
		case sign == ";":
			add(directive{name: words[0], args: words[1:]})
			words = nil
		case len(open) > maxBlockDepth:
			return nil, unsupportedDirectiveError(words[0])
		default:
			open, words = append(open, directive{words[0], words[1:], []directive{}}), nil
		}
	}
	if len(words) > 0 || len(open) > 1 {
		return nil, errSnippetSyntax
	}
	return open[0].block, nil
}

// unsupportedDirectiveError returns the error for a directive that cannot be converted. The message omits the
// arguments, because they may contain passwords.
func unsupportedDirectiveError(name string) error {
	if !validHeaderName.MatchString(name) {
		return errSnippetSyntax
	}
	return errors.New("its directive `" + name + "` cannot be converted as it is written")
}
