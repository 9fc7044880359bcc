// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/corazawaf/coraza/v3"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// transaction adds the methods that Coraza's transactions have beside their public interface.
type transaction interface {
	types.Transaction
	RemoveRuleByID(id int)
	Variables() plugintypes.TransactionVariables
}

// unparsedBodyRule refuses a body that Coraza cannot parse.
const unparsedBodyRule = 200002

// paddedJSON is the size at which Coraza accepts 1,000 JSON values with paths of 128 bytes.
const paddedJSON = 16 << 10

// inspect runs the rules on a request. Coraza refuses JSON whose paths add up to eight times its size, as those of a
// nested list of small numbers do. Such a body gets a second run, with spaces at its end.
func inspect(waf coraza.WAF, r *request) (verdict, error) {
	body := r.http.RawBody
	out, err := runRules(waf, r, body)
	if out.rule == unparsedBodyRule && len(body) < paddedJSON && json.Valid(body) {
		return runRules(waf, r, slices.Concat(body, bytes.Repeat([]byte(" "), paddedJSON-len(body))))
	}
	return out, err
}

func runRules(waf coraza.WAF, r *request, body []byte) (_ verdict, err error) {
	tx := waf.NewTransaction().(transaction)
	defer func() { err = errors.Join(err, tx.Close()) }()
	for _, id := range slices.Concat(r.Exempt[""], r.Exempt[r.route]) {
		tx.RemoveRuleByID(int(id))
	}
	addHeaders(tx, r)
	if tx.ProcessRequestHeaders() == nil && !r.isHeadersOnly() {
		_, _, err = tx.WriteRequestBody(body)
	}
	if err == nil && !tx.IsInterrupted() {
		_, err = tx.ProcessRequestBody() // Most rules about headers and the query also run in this phase.
	}
	if !tx.IsInterrupted() {
		return allowed, err
	}
	return refusalOf(tx), err
}

func addHeaders(tx transaction, r *request) {
	tx.ProcessConnection(r.client, 0, "", 0)
	tx.ProcessURI(r.header(":path"), r.http.Method, r.http.Protocol)
	tx.SetServerName(r.http.Host)
	tx.AddRequestHeader("host", r.http.Host)
	for _, h := range r.http.HeaderMap.Headers {
		if !strings.HasPrefix(h.Key, ":") && h.Key != "x-envoy-auth-partial-body" {
			tx.AddRequestHeader(h.Key, string(h.RawValue))
		}
	}
	if r.isHeadersOnly() {
		tx.Variables().TX().Set("headers_only", []string{"1"})
	} else if len(r.http.RawBody) > 0 && r.header("content-length") == "" {
		tx.AddRequestHeader("transfer-encoding", "chunked") // Envoy has removed it, and the rules look for it.
	}
}

// plainName matches the names of arguments that may be logged. If JSON is parsed as a form, all of it is one name.
var plainName = regexp.MustCompile(`^[\w.\[\]-]{1,64}$`)

// refusalOf describes an interrupted transaction. It leaves out the matched values, which may be passwords.
func refusalOf(tx transaction) verdict {
	out, last := refused, tx.Interruption().RuleID
	var ids []string
	for _, m := range tx.MatchedRules() {
		id := m.Rule().ID()
		logged, _ := m.(interface{ Log() bool })
		if id != last && (logged == nil || !logged.Log()) {
			continue
		}
		if id != envoy.FirewallScoreRule {
			ids = append(ids, strconv.Itoa(id))
		}
		if places := m.MatchedDatas(); len(places) > 0 {
			out.matches = append(out.matches, fmt.Sprintf("%d %s:%s %.100s", id, places[0].Variable().Name(),
				plainName.FindString(places[0].Key()), m.Message()))
		}
	}
	if len(ids) == 0 {
		ids = []string{strconv.Itoa(last)}
	}
	out.rule, out.reason = last, strings.Join(ids, ",")
	return out
}
