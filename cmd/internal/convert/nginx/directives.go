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
	block []directive // not nil if it has braces
}

// String returns the name and the arguments, without quotes.
func (d directive) String() string { return d.name + " " + strings.Join(d.args, " ") }

// token matches what comes next, as nginx's ngx_conf_read_token reads it: a comment, a sign, a word in quotes, or a
// word without. A quote, a # or a closing brace has a meaning only where a word begins.
var token = regexp.MustCompile(`(?s)^[ \t\r\n]*(?:(#[^\n]*)|([;{}])|"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|` +
	`((?:\$\{|\\.|[^ \t\r\n;{"'\\])(?:\$\{|\\.|[^ \t\r\n;{\\])*))`)

var unescape = strings.NewReplacer(`\"`, `"`, `\'`, `'`, `\\`, `\`, `\t`, "\t", `\r`, "\r", `\n`, "\n")

var errSyntax = errors.New("it has an open quote, or a missing semicolon or brace")

// parseDirectives parses a snippet. One that closes the block around it is an error, and so is a block in a block.
func parseDirectives(text string) ([]directive, error) {
	var top []directive
	var words []string
	into := &top
	for strings.Trim(text, " \t\r\n") != "" {
		m := token.FindStringSubmatch(text)
		if m == nil {
			return nil, errSyntax
		}
		text = text[len(m[0]):]
		switch sign := m[2]; {
		case m[1] != "":
		case sign == "":
			words = append(words, unescape.Replace(m[3]+m[4]+m[5]))
		case sign == "}" && len(words) == 0 && into != &top:
			into = &top
		case sign == "}" || len(words) == 0:
			return nil, errSyntax
		case sign == ";":
			*into, words = append(*into, directive{name: words[0], args: words[1:]}), nil
		case into != &top:
			return nil, unsupported(words[0])
		default:
			top, words = append(top, directive{words[0], words[1:], []directive{}}), nil
			into = &top[len(top)-1].block
		}
	}
	if len(words) > 0 || into != &top {
		return nil, errSyntax
	}
	return top, nil
}

// unsupported is the error for a directive. It names no argument, since those may be passwords.
func unsupported(name string) error {
	if !headerName.MatchString(name) {
		return errSyntax
	}
	return errors.New("its directive `" + name + "` cannot be converted as it is written")
}
