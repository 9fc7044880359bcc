// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/corazawaf/coraza/v3/collection"
	"github.com/corazawaf/coraza/v3/experimental/plugins"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types"
	"github.com/corazawaf/coraza/v3/types/variables"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// Coraza has one registry for the whole process.
func init() {
	plugins.RegisterBodyProcessor("json", func() plugintypes.BodyProcessor { return bodyParser(parseJSON) })
	plugins.RegisterBodyProcessor("xml", func() plugintypes.BodyProcessor { return bodyParser(parseXML) })
	plugins.RegisterOperator("graphQL",
		func(plugintypes.OperatorOptions) (plugintypes.Operator, error) { return graphQL{}, nil })
	plugins.RegisterOperator("dropArguments",
		func(plugintypes.OperatorOptions) (plugintypes.Operator, error) { return dropArguments{}, nil })
}

// A bodyParser fills the variables of rules from the body of a request.
type bodyParser func([]byte, plugintypes.TransactionVariables, plugintypes.BodyProcessorOptions) error

func (parse bodyParser) ProcessRequest(r io.Reader, v plugintypes.TransactionVariables,
	o plugintypes.BodyProcessorOptions) error {
	body, err := io.ReadAll(r)
	return errors.Join(err, parse(body, v, o))
}

func (bodyParser) ProcessResponse(io.Reader, plugintypes.TransactionVariables, plugintypes.BodyProcessorOptions) error {
	return errors.ErrUnsupported
}

// transaction adds the methods that Coraza's transactions have beside their public interface.
type transaction interface {
	types.Transaction
	RemoveRuleByID(id int)
	RemoveRuleTargetByID(id int, v variables.RuleVariable, name string, names *regexp.Regexp)
	Variables() plugintypes.TransactionVariables
}

func set(variable collection.Single, value string) { variable.(interface{ Set(string) }).Set(value) }

// inspect runs the rules on a request. It parses the body by its Content-Type, and then in the other ways in which
// backends may parse it, because many backends ignore the Content-Type.
func (rules *ruleSet) inspect(r *request) (verdict, error) {
	body, mediaType := r.http.RawBody, strings.ToLower(r.header("content-type"))
	if r.isHeadersOnly() {
		out, err := rules.run(r, reading{})
		if err == nil && out.parser == asJSON && r.MaxDisguised > 0 && !json.Valid(body) && formText.Match(body) {
			return rules.run(r, reading{asForm, body})
		}
		return out, err
	}
	declared, others := reading{body: body}, []reading(nil)
	switch {
	case strings.HasPrefix(mediaType, "multipart/"):
		declared, others = multipartReadings(r)
	case strings.HasPrefix(mediaType, "text/plain") && json.Valid(body): // Browsers send beacons this way.
		declared.parser = asJSON
	}
	out, err := rules.run(r, declared)
	if out.parser != asJSON && out.parser != asXML {
		if other := guess(body, true); other.parser == asJSON || other.parser == asXML {
			others = append(others, other)
		}
	}
	for _, other := range others {
		if err == nil && out.result == allowed.result {
			out, err = rules.run(r, other)
		}
	}
	return out, err
}

func (rules *ruleSet) run(r *request, as reading) (_ verdict, err error) {
	tx := rules.waf.NewTransaction().(transaction)
	defer func() { err = errors.Join(err, tx.Close()) }()
	exempt(tx, r, rules.exemptible)
	addHeaders(tx, r)
	v := tx.Variables()
	if tx.ProcessRequestHeaders() == nil && r.MaxDisguised > 0 && as.parser == "" && len(v.TX().Get("unmask")) > 0 {
		isWhole := len(r.http.RawBody) <= r.MaxDisguised
		as = guess(r.http.RawBody, isWhole)
		switch {
		case len(r.http.RawBody) > 0 && mayInflateToText(r.header("content-encoding"), r.http.RawBody, isWhole):
			v.TX().Set("compressed_text", []string{"1"})
		case as.parser != "" && !isWhole && r.RefuseDisguised:
			return tooLarge, nil
		case !isWhole:
			as = reading{}
		}
	}
	if as.parser != "" {
		set(v.RequestBodyProcessor(), as.parser)
	}
	parser, query := v.RequestBodyProcessor().Get(), v.QueryString().Get()
	if (parser == "" || parser == asForm) && isDenseForm(as.body) || isDense(strings.Count(query, "&"), len(query)) ||
		isDense(strings.Count(r.header("cookie"), ";"), len(r.header("cookie"))) {
		markDense(v)
	}
	if !tx.IsInterrupted() {
		_, _, err = tx.WriteRequestBody(as.body)
	}
	if err == nil && !tx.IsInterrupted() {
		_, err = tx.ProcessRequestBody() // Most rules about headers and the query also run in this phase.
	}
	if tx.IsInterrupted() {
		return refusalOf(tx, r.route), err
	}
	out := allowed
	out.parser = v.RequestBodyProcessor().Get()
	return out, err
}

// isDense reports whether a text has too many values for its size. Each value costs a run of most rules, however short
// it is.
func isDense(values, size int) bool {
	const freeValues, bytesPerValue = 128, 12
	return values > freeValues+size/bytesPerValue
}

// markDense makes rule 200125 refuse the request.
func markDense(v plugintypes.TransactionVariables) { v.TX().Set("dense", []string{"1"}) }

// isDenseForm is isDense for a form. It also counts JSON values, because a form that is also JSON is read twice.
func isDenseForm(body []byte) bool {
	values := bytes.Count(body, []byte("&"))
	if startsLikeJSON(body) {
		values += bytes.Count(body, []byte(","))
	}
	return isDense(values, len(body))
}

func addHeaders(tx transaction, r *request) {
	tx.ProcessConnection(r.client.Addr().String(), int(r.client.Port()), r.server.Addr().String(), int(r.server.Port()))
	tx.ProcessURI(r.header(":path"), r.http.Method, r.http.Protocol)
	// Coraza decodes REQUEST_URI, but user-defined rules expect the URI as it was sent.
	set(tx.Variables().RequestURI(), r.header(":path"))
	tx.SetServerName(r.http.Host)
	tx.AddRequestHeader("host", r.http.Host)
	for _, h := range r.http.HeaderMap.Headers {
		if h.Key == "content-type" {
			tx.AddRequestHeader(h.Key, quoteBoundary(string(h.RawValue)))
		} else if !strings.HasPrefix(h.Key, ":") && h.Key != "x-envoy-auth-partial-body" {
			tx.AddRequestHeader(h.Key, string(h.RawValue))
		}
	}
	addDecodedCookies(tx.Variables().RequestCookies())
	if r.isHeadersOnly() {
		tx.Variables().TX().Set("headers_only", []string{"1"})
	} else if len(r.http.RawBody) > 0 && r.header("content-length") == "" {
		tx.AddRequestHeader("transfer-encoding", "chunked") // Envoy has removed it, and the rules look for it.
	}
}

var (
	percentEscape   = regexp.MustCompile(`%[[:xdigit:]]{2}`)
	backslashEscape = regexp.MustCompile(`\\(?:[0-3][0-7]{2}|.)`)
)

// addDecodedCookies adds the cookie values as backends decode them. PHP and Node decode percent escapes, Python decodes
// backslash escapes, and most backends remove quotes.
func addDecodedCookies(cookies collection.Map) {
	byteIn := func(base int) func(string) string {
		return func(escape string) string {
			if n, err := strconv.ParseUint(escape[1:], base, 8); err == nil && len(escape) > 2 {
				return string([]byte{byte(n)})
			}
			return escape[1:]
		}
	}
	for _, c := range cookies.FindAll() {
		value := c.Value()
		if len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
			value = value[1 : len(value)-1]
		}
		if decoded := percentEscape.ReplaceAllStringFunc(value, byteIn(16)); decoded != c.Value() {
			cookies.Add(c.Key(), decoded)
		}
		if decoded := backslashEscape.ReplaceAllStringFunc(value, byteIn(8)); decoded != value {
			cookies.Add(c.Key(), decoded)
		}
	}
}

// refusalOf describes an interrupted transaction. It leaves out the matched values, which may be passwords.
func refusalOf(tx transaction, route string) verdict {
	out, last := refused, tx.Interruption().RuleID
	var ids []string
	var matched []types.MatchedRule
	for _, m := range tx.MatchedRules() {
		id := m.Rule().ID()
		logged, _ := m.(interface{ Log() bool })
		if id != last && (logged == nil || !logged.Log()) {
			continue
		}
		if id != envoy.FirewallScoreRule {
			ids, matched = append(ids, strconv.Itoa(id)), append(matched, m)
		}
		if places := m.MatchedDatas(); len(places) > 0 {
			out.matches = append(out.matches, fmt.Sprintf("%d %s:%s %.100s", id, places[0].Variable().Name(),
				plainName.FindString(places[0].Key()), m.Message()))
		}
	}
	if len(ids) == 0 {
		ids = []string{strconv.Itoa(last)}
	}
	out.reason, out.exemptions = strings.Join(ids, ","), narrowestExemptions(matched, route)
	return out
}
