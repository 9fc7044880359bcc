// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

const logFormatKey = "log-format-upstream"

// logValue is what an Envoy access log has in place of an nginx variable.
type logValue struct {
	operator   string
	difference string // completes a sentence about the variable; "" if the value is the same
}

const (
	requestURIOperator = "%REQ(X-ENVOY-ORIGINAL-PATH?:PATH)%"
	missingLogValue    = "-"
	inMilliseconds     = "in milliseconds"
	nameOfRule         = "the name of the route's rule"
	nameOfCluster      = "the name of Envoy's cluster"
	wholeURI           = "the path with the query"
	alwaysEmpty        = "always empty"
)

// logValues maps the variables of nginx and ingress-nginx to Envoy's operators. logValueOf adds headers and query
// parameters.
var logValues = map[string]logValue{
	"remote_addr":         {"%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%", ""},
	"proxy_protocol_addr": {"%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%", "the client's address"},
	"realip_remote_addr":  {"%DOWNSTREAM_DIRECT_REMOTE_ADDRESS_WITHOUT_PORT%", ""},
	"remote_port":         {"%DOWNSTREAM_REMOTE_PORT%", ""},
	"server_addr":         {"%DOWNSTREAM_LOCAL_ADDRESS_WITHOUT_PORT%", ""},
	"server_port":         {"%DOWNSTREAM_LOCAL_PORT%", "the port of Envoy's pod"},
	"hostname":            {"%HOSTNAME%", ""},
	"connection":          {"%CONNECTION_ID%", ""},

	"time_local":   {"%EMIT_TIME(%d/%b/%Y:%H:%M:%S %z)%", ""},
	"time_iso8601": {"%EMIT_TIME(%Y-%m-%dT%H:%M:%S+00:00)%", ""},
	"msec":         {"%EMIT_TIME(%s.%3f)%", ""},

	"request":         {"%REQ(:METHOD)% " + requestURIOperator + " %PROTOCOL%", ""},
	"request_method":  {"%REQ(:METHOD)%", ""},
	"request_uri":     {requestURIOperator, ""},
	"uri":             {requestURIOperator, wholeURI},
	"document_uri":    {requestURIOperator, wholeURI},
	"args":            {requestURIOperator, wholeURI},
	"query_string":    {requestURIOperator, wholeURI},
	"server_protocol": {"%PROTOCOL%", ""},
	"scheme":          {"%REQ(X-FORWARDED-PROTO)%", ""},
	"host":            {hostOperator, ""},
	"http_host":       {hostOperator, ""},
	"best_http_host":  {hostOperator, ""},
	"server_name":     {hostOperator, "the request's host"},
	"content_type":    {"%REQ(CONTENT-TYPE)%", ""},
	"content_length":  {"%REQ(CONTENT-LENGTH)%", ""},
	"req_id":          {"%REQ(X-REQUEST-ID)%", ""},
	"request_id":      {"%REQ(X-REQUEST-ID)%", ""},
	"request_length":  {"%DOWNSTREAM_WIRE_BYTES_RECEIVED%", ""},

	"pass_access_scheme":        {"%REQ(X-FORWARDED-PROTO)%", ""},
	"proxy_add_x_forwarded_for": {"%REQ(X-FORWARDED-FOR)%", ""},
	"full_x_forwarded_for":      {"%REQ(X-FORWARDED-FOR)%", ""},

	"status":          {"%RESPONSE_CODE%", ""},
	"body_bytes_sent": {"%BYTES_SENT%", ""},
	"bytes_sent":      {"%DOWNSTREAM_WIRE_BYTES_SENT%", ""},
	"request_time":    {"%DURATION%", inMilliseconds},

	"upstream_addr":            {"%UPSTREAM_HOST%", ""},
	"upstream_status":          {"%RESPONSE_CODE%", "the status that the client gets"},
	"upstream_response_length": {"%BYTES_SENT%", "the length that the client gets"},
	"upstream_bytes_received":  {"%UPSTREAM_WIRE_BYTES_RECEIVED%", ""},
	"upstream_bytes_sent":      {"%UPSTREAM_WIRE_BYTES_SENT%", ""},
	"upstream_connect_time":    {"%UPSTREAM_CONNECTION_POOL_READY_DURATION%", inMilliseconds},
	"upstream_header_time":     {"%RESPONSE_DURATION%", inMilliseconds},
	"upstream_response_time":   {"%DURATION%", inMilliseconds},
	"proxy_upstream_name":      {"%UPSTREAM_CLUSTER%", nameOfCluster},
	"proxy_host":               {"%UPSTREAM_CLUSTER%", nameOfCluster},
	"service_name":             {"%UPSTREAM_CLUSTER%", nameOfCluster},
	"service_port":             {"%UPSTREAM_REMOTE_PORT%", "the port of the backend's pod"},
	"namespace":                {"%ROUTE_NAME%", nameOfRule},
	"ingress_name":             {"%ROUTE_NAME%", nameOfRule},
	"location_path":            {"%ROUTE_NAME%", nameOfRule},

	"ssl_protocol":           {"%DOWNSTREAM_TLS_VERSION%", ""},
	"ssl_cipher":             {"%DOWNSTREAM_TLS_CIPHER%", ""},
	"ssl_server_name":        {"%REQUESTED_SERVER_NAME%", ""},
	"ssl_session_id":         {"%DOWNSTREAM_TLS_SESSION_ID%", ""},
	"ssl_client_s_dn":        {"%DOWNSTREAM_PEER_SUBJECT%", ""},
	"ssl_client_i_dn":        {"%DOWNSTREAM_PEER_ISSUER%", ""},
	"ssl_client_serial":      {"%DOWNSTREAM_PEER_SERIAL%", ""},
	"ssl_client_fingerprint": {"%DOWNSTREAM_PEER_FINGERPRINT_1%", ""},
	"opentelemetry_trace_id": {"%TRACE_ID%", ""},
	"opentelemetry_span_id":  {"%SPAN_ID%", ""},

	"remote_user":                     {missingLogValue, alwaysEmpty},
	"proxy_alternative_upstream_name": {missingLogValue, alwaysEmpty},
	"upstream_cache_status":           {missingLogValue, alwaysEmpty},
	"connection_requests":             {missingLogValue, alwaysEmpty},
	"gzip_ratio":                      {missingLogValue, alwaysEmpty},
	"nginx_version":                   {missingLogValue, alwaysEmpty},
	"pid":                             {missingLogValue, alwaysEmpty},
	"pipe":                            {missingLogValue, alwaysEmpty},
}

// hostOperator logs the client's Host, also if a rule has rewritten it.
const hostOperator = "%REQ(X-ENVOY-ORIGINAL-HOST?:AUTHORITY)%"

var (
	variableRegexp      = regexp.MustCompile(`\$\{\w+\}|\$\w+`)
	namedVariableRegexp = regexp.MustCompile(`^(http|sent_http|upstream_http|arg)_(\w+)$`)
	// stringOrVariableRegexp matches a JSON string, or a variable outside of strings.
	stringOrVariableRegexp = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\$\{\w+\}|\$\w+`)
	jsonStartRegexp        = regexp.MustCompile(`^\{ *"`)
	queryVariableRegexp    = regexp.MustCompile(`\$\{?(request|request_uri|args|query_string)\b`)
)

// logValueOf returns the counterpart of a variable, whose name has no dollar sign.
func logValueOf(variable string) (_ logValue, known bool) {
	m := namedVariableRegexp.FindStringSubmatch(variable)
	if value, listed := logValues[variable]; listed || m == nil {
		return value, listed
	}
	if m[1] == "arg" {
		return logValue{operator: "%QUERY_PARAM(" + m[2] + ")%"}, true
	}
	command := "RESP"
	if m[1] == "http" {
		command = "REQ"
	}
	return logValue{operator: "%" + command + "(" + strings.ToUpper(strings.ReplaceAll(m[2], "_", "-")) + ")%"}, true
}

// logFormat converts the parts of one log format, and collects what the report must say about them.
type logFormat struct {
	logsQueries bool
	differences map[string][]string // variables, by their logValue.difference
	unknown     []string
}

// convert returns a text with Envoy's operators in place of nginx's variables.
func (f *logFormat) convert(text string) string {
	return variableRegexp.ReplaceAllStringFunc(strings.ReplaceAll(text, "%", "%%"), func(written string) string {
		name := strings.Trim(written, "${}")
		value, known := logValueOf(name)
		// Envoy's path has the query, which may hold credentials that the format has kept out of the log.
		if !known || value.difference == wholeURI && !f.logsQueries {
			f.unknown = append(f.unknown, "$"+name)
			return missingLogValue
		}
		if value.difference != "" {
			f.differences[value.difference] = append(f.differences[value.difference], "$"+name)
		}
		return value.operator
	})
}

// addFields converts the members of a JSON object. Envoy's fields cannot be nested, so their names get a prefix.
func (f *logFormat) addFields(fields map[string]string, prefix string, object Map) {
	for _, name := range slices.Sorted(maps.Keys(object)) {
		f.unknown = append(f.unknown, variableRegexp.FindAllString(name, -1)...)
		switch value := object[name].(type) {
		case Map:
			f.addFields(fields, prefix+name+".", value)
		case []any:
			for i, item := range value {
				f.addFields(fields, prefix+name+".", Map{strconv.Itoa(i): item})
			}
		default:
			fields[prefix+name] = cmp.Or(f.convert(scalarText(value)), missingLogValue)
		}
	}
}

// parseJSONFormat returns the object that a log format describes, or nil if the format is no JSON object.
func parseJSONFormat(format string) (object Map) {
	quoted := stringOrVariableRegexp.ReplaceAllStringFunc(format, func(token string) string {
		if token[0] == '$' {
			return `"` + token + `"`
		}
		return token
	})
	if json.Unmarshal([]byte(quoted), &object) != nil {
		return nil
	}
	return object
}

// readAccessLog returns the accessLog field of the Gateways' EnvoyFleets. Unlike Fleetgate, nginx logs by default.
func (k *controller) readAccessLog() Map {
	disabled, disabledForHTTP := k.boolean("disable-access-log", false), k.boolean("disable-http-access-log", false)
	if disabled || disabledForHTTP {
		return Map{"type": "Off"}
	}
	// ingress-nginx pastes the format between single quotes, so it may consist of several quoted parts.
	format := oneLine(k.text(logFormatKey))
	if parsed, err := parseDirectives("log_format '" + format + "';"); err == nil && len(parsed) == 1 {
		format = oneLine(strings.Join(parsed[0].args, ""))
	}
	if format == "" {
		return Map{"type": "Text"}
	}
	f := logFormat{logsQueries: queryVariableRegexp.MatchString(format), differences: map[string][]string{}}
	defer f.report(k.settings)
	object := parseJSONFormat(format)
	if len(object) == 0 && jsonStartRegexp.MatchString(format) { // As text, a client's quotes could forge fields.
		k.markLost(logFormatKey, convert.SetAccessLog.After("it cannot be read as JSON, so the log has other fields"))
		return Map{"type": "JSON"}
	}
	if len(object) == 0 {
		return Map{"type": "Text", "format": f.convert(format) + "\n"}
	}
	fields := map[string]string{}
	f.addFields(fields, "", object)
	k.markDifferent(logFormatKey, "fields are sorted by name, and nested names are joined with dots. Numbers have no "+
		"quotes, and a missing value is null")
	return Map{"type": "JSON", "fields": fields}
}

func (f *logFormat) report(to *settings) {
	var each []string
	for _, difference := range slices.Sorted(maps.Keys(f.differences)) {
		each = append(each, strings.Join(distinct(f.differences[difference]), ", ")+": "+difference)
	}
	to.markDifferent(logFormatKey, strings.Join(append(each, "request headers are logged as backends get them"), "; "))
	if f.unknown != nil {
		to.markLost(logFormatKey, convert.SetAccessLog.After("the log lacks "+strings.Join(distinct(f.unknown), ", ")+
			", for which Envoy has no equal operator"))
	}
}
