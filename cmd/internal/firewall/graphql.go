// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
)

// graphQLText is the name of the arguments that hold the strings and comments of a GraphQL document.
const graphQLText = "graphql.text"

var (
	// graphQLToken matches a string, comment, name, number or punctuator, after any characters that GraphQL ignores. It
	// does not match | and &, which only schemas use.
	graphQLToken = regexp.MustCompile(`\A[\s,\x{feff}]*(?:("""(?s:\\"""|.)*?"""|"(?:\\.|[^"\\\r\n])*"|#[^\r\n]*)|` +
		`([$@]?[A-Za-z_]\w*|-?\d[\w.+-]*)|(\.\.\.|[!():=\[\]{}]))`)
	graphQLKeyword = regexp.MustCompile(`\A(?:query|mutation|subscription|fragment)\z`)
	bracedEscape   = regexp.MustCompile(`\\\\|\\u\{[[:xdigit:]]+\}`)
)

// graphQL is the operator @graphQL. It matches a document of operations and fragments, which the rules would mistake
// for shell or MongoDB syntax. It adds the document's strings and comments as separate arguments.
type graphQL struct{}

func (graphQL) Evaluate(tx plugintypes.TransactionState, document string) bool {
	texts, depth, inDefinition, definitions := map[string]bool{}, 0, false, 0
	size := len(document)
	for document = strings.TrimRight(document, " \t\r\n,\ufeff"); document != ""; {
		token := graphQLToken.FindStringSubmatch(document)
		if token == nil {
			return false
		}
		document = document[len(token[0]):]
		switch text, word, mark := token[1], token[2], token[3]; {
		case text != "":
			text, ok := unquoteGraphQL(text)
			if !texts[text] {
				tx.Variables().ArgsPost().Add(graphQLText, text)
			}
			texts[text] = true
			if isDense(len(texts), size) {
				markDense(tx.Variables())
			}
			if !ok {
				return false
			}
		case !inDefinition && mark != "{" && !graphQLKeyword.MatchString(word):
			return false
		case mark == "{" || mark == "(":
			depth, inDefinition = depth+1, true
		case mark == "}" && depth == 1:
			depth, inDefinition, definitions = 0, false, definitions+1
		case mark == "}" || mark == ")":
			depth--
		default:
			inDefinition = true
		}
	}
	return definitions > 0 && !inDefinition
}

// unquoteGraphQL returns the value of a string or a comment.
func unquoteGraphQL(token string) (text string, ok bool) {
	if block, isBlock := strings.CutPrefix(token, `"""`); isBlock {
		return strings.ReplaceAll(strings.TrimSuffix(block, `"""`), `\"""`, `"""`), true
	}
	if comment, isComment := strings.CutPrefix(token, "#"); isComment {
		return comment, true
	}
	inJSON := bracedEscape.ReplaceAllStringFunc(strings.ReplaceAll(token, "\t", `\t`), func(escape string) string {
		if n, err := strconv.ParseUint(strings.Trim(escape, `\u{}`), 16, 32); err == nil {
			return fmt.Sprintf(`\u%04x`, min(n, 0xfffd))
		}
		return escape
	})
	if json.Unmarshal([]byte(inJSON), &text) != nil {
		return token, false
	}
	return text, true
}
