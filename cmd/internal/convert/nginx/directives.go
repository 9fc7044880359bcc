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

// parseDirectives parses a snippet. It returns an error if the snippet closes its enclosing block, or has nested
// blocks.
func parseDirectives(text string) ([]directive, error) {
	var top []directive
	var words []string
	into := &top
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
		case sign == "}" && len(words) == 0 && into != &top:
			into = &top
		case sign == "}" || len(words) == 0:
			return nil, errSnippetSyntax
		case sign == ";":
			*into, words = append(*into, directive{name: words[0], args: words[1:]}), nil
		case into != &top:
			return nil, unsupportedDirectiveError(words[0])
		default:
			top, words = append(top, directive{words[0], words[1:], []directive{}}), nil
			into = &top[len(top)-1].block
		}
	}
	if len(words) > 0 || into != &top {
		return nil, errSnippetSyntax
	}
	return top, nil
}

// unsupportedDirectiveError returns the error for a directive that cannot be converted. The message omits the
// arguments, because they may contain passwords.
func unsupportedDirectiveError(name string) error {
	if !validHeaderName.MatchString(name) {
		return errSnippetSyntax
	}
	return errors.New("its directive `" + name + "` cannot be converted as it is written")
}
