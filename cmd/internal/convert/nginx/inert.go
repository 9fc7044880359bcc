// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// nonRestrictingDirectives lists the directives that cannot restrict access, whatever their arguments are. They never
// cause requests to be denied, even if they are not converted.
var nonRestrictingDirectives = indexByName([]supportEntry{
	{"worker_priority worker_rlimit_core working_directory timer_resolution thread_pool pcre_jit env error_log aio " +
		"sendfile_max_chunk output_buffers client_body_buffer_size subrequest_output_buffer_size proxy_buffers " +
		"proxy_busy_buffers_size proxy_max_temp_file_size proxy_temp_file_write_size proxy_headers_hash_max_size " +
		"proxy_headers_hash_bucket_size map_hash_max_size map_hash_bucket_size variables_hash_max_size " +
		"variables_hash_bucket_size gzip_buffers", supportNoEffect, "", "only sizes or schedules nginx's own work"},
	{"client_header_buffer_size large_client_header_buffers proxy_buffer_size grpc_buffer_size proxy_buffering " +
		"proxy_request_buffering client_body_timeout client_header_timeout send_timeout keepalive_timeout " +
		"keepalive_requests keepalive_time reset_timedout_connection proxy_socket_keepalive grpc_socket_keepalive " +
		"chunked_transfer_encoding gzip_types gzip_comp_level gzip_min_length gzip_proxied gzip_vary gzip_disable " +
		"gzip_http_version brotli_types brotli_comp_level brotli_min_length",
		supportLeftOut, "", "Envoy's own limits and defaults apply"},
	{"log_format proxy_cache_path limit_req_zone limit_conn_zone lua_shared_dict", supportNoEffect, "",
		"only declares what another directive may use"},
	{"access_log", supportLost, "", convert.SetAccessLog.After("a Gateway has one log")},
	{"gzip brotli", supportLost, "", convert.SetCompression.After("responses are not compressed")},
	{"proxy_cache proxy_cache_valid proxy_cache_key proxy_cache_methods proxy_cache_lock proxy_cache_use_stale " +
		"proxy_cache_revalidate proxy_cache_background_update proxy_cache_min_uses proxy_cache_bypass proxy_no_cache",
		supportLost, "off", "Fleetgate caches nothing. Make sure that the backend can take all requests"},
	{"sub_filter sub_filter_once sub_filter_types sub_filter_last_modified expires charset proxy_redirect " +
		"proxy_cookie_path proxy_cookie_domain proxy_cookie_flags", supportLost, "off", setInBackendNote},
	{"proxy_ssl_server_name proxy_ssl_name", supportLost, "off",
		convert.SetBackendHostname.After("the backend does not get this name")},
	{"underscores_in_headers", supportLost, "off", convert.SetUnderscores.After("such headers are removed")},
	{"grpc_read_timeout grpc_send_timeout", supportLost, "",
		convert.SetStreamIdleTimeout.After("the timeout for HTTP applies")},
})

// dropsUnderscoreHeaders reports whether a directive makes nginx drop headers with underscores in their names, while
// the ConfigMap makes the whole Gateway accept such headers.
func (s *snippet) dropsUnderscoreHeaders(d directive) bool {
	return strings.EqualFold(d.String(), "underscores_in_headers off") &&
		s.source.configMap().boolean("enable-underscores-in-headers", false)
}

// readNonRestrictingDirective handles a directive that cannot restrict access, and records its verdict. It returns
// false for any other directive.
func (s *snippet) readNonRestrictingDirective(d directive, at nginxContext) bool {
	e, inert := nonRestrictingDirectives[d.name]
	switch {
	case definesUserOnlyVariable(d):
		s.addPendingVerdict(convert.NoEffect, d.name+" only defines a variable, and what uses one is not converted")
	case d.block != nil || len(d.args) == 0:
		return false
	case d.name == "load_module" && at == inMain && bundledModuleRegexp.MatchString(d.args[0]):
		s.addPendingVerdict(convert.NoEffect, "load_module only provides other directives")
	case d.name == "access_log" && at == inSnippetLocation && d.args[0] == "off":
		s.addPendingVerdict(convert.Different, "the requests of its locations are logged")
	case slices.Contains(perLocationDirectives, d.name):
		return s.readPerLocationDirective(d, at)
	case d.name == "error_page" && at != inMain: // Leaving it out admits no request, because the error remains.
		s.addPendingVerdict(convert.NotConverted, convert.SetErrorPages.After("error_page is left out, so clients get "+
			"the error itself"))
	case !inert:
		return false
	case e.support == supportNoEffect:
		s.addPendingVerdict(convert.NoEffect, d.name+" "+e.note)
	case d.args[0] != e.harmlessValue:
		s.addPendingVerdict(verdictBySupport[e.support], d.name+" is left out: "+e.note)
	}
	return true
}

var (
	// bundledModuleRegexp matches the modules in the ingress-nginx image. They do nothing unless their directives are
	// used.
	bundledModuleRegexp = regexp.MustCompile(`^(/etc/nginx/)?modules/(otel_ngx|ngx_(http|stream)_(geoip2|brotli_filter|` +
		`brotli_static|modsecurity|auth_digest))_module\.so$`)
	// variableUsedByNginx matches the variables through which a snippet can change the behavior of ingress-nginx,
	// because nginx itself, the configuration template or the Lua code reads them.
	variableUsedByNginx = regexp.MustCompile(`(?i)^\$((http|arg|cookie|sent|upstream|ssl|proxy|pass|request|` +
		`remote|server|allowlist|whitelist|geoip2|force|service|forwarded|modsecurity)_.*|args|limit_rate|` +
		`block_(ua|ref)|req_id|auth_(cookie|path|response_headers|keepalive_share_vars)|(tmp_)?cache_key|` +
		`target|cors|namespace|ingress_name|location_path|best_http_host|full_x_forwarded_for|escaped_request_uri|` +
		`literal_dollar|loggable|redirect_to|preserve_trailing_slash|use_port_in_redirects)$`)
)

// definesUserOnlyVariable reports whether a directive defines a variable that nginx and ingress-nginx do not read
// themselves, so that it matters only to other snippets and annotations.
func definesUserOnlyVariable(d directive) bool {
	var variable string
	switch n := len(d.args); {
	case d.block == nil && (d.name == "set" || d.name == "auth_request_set") && n == 2:
		variable = d.args[0]
	case d.block != nil && !hasLua(d) && slices.Contains([]string{"map", "geo", "split_clients"}, d.name) && n > 0:
		variable = d.args[n-1]
	}
	return strings.HasPrefix(variable, "$") && !variableUsedByNginx.MatchString(variable)
}

// perLocationDirectives lists the directives that ingress-nginx generates from annotations and writes into each
// location.
var perLocationDirectives = []string{"proxy_read_timeout", "proxy_send_timeout", "proxy_connect_timeout",
	"client_max_body_size"}

var (
	nginxDurationRegexp = regexp.MustCompile(`^(\d{1,7})([smhd]?)$`)
	secondsInUnit       = map[string]int{"": 1, "s": 1, "m": 60, "h": 3600, "d": 86400}
)

// readPerLocationDirective converts a timeout or body size directive to the equivalent annotation. It returns false if
// it cannot parse the value.
func (s *snippet) readPerLocationDirective(d directive, at nginxContext) bool {
	if at != inLocation {
		s.addPendingVerdict(convert.NoEffect, "nginx ignores "+d.name+" here, since each location has its own")
		return true
	}
	annotation, value := strings.ReplaceAll(d.name, "_", "-"), strings.Join(d.args, " ")
	switch m := nginxDurationRegexp.FindStringSubmatch(value); {
	case d.name == "client_max_body_size" && bodySizeRegexp.MatchString(value):
		annotation = "proxy-body-size"
	case d.name != "client_max_body_size" && m != nil:
		n, _ := strconv.Atoi(m[1])
		value = strconv.Itoa(min(n*secondsInUnit[m[2]], 1<<30))
	default:
		return false
	}
	s.annotations = append(s.annotations, [2]string{annotation, value})
	s.addPendingVerdict(convert.Different,
		d.name+" is converted like the annotation "+annotation+". With its own template, "+
			"ingress-nginx refuses it as a duplicate")
	return true
}

// snippetTrafficPolicyFields returns the fields of a TrafficPolicy that the snippets of an Ingress set.
func (ing *ingress) snippetTrafficPolicyFields() Map {
	var all [][2]string
	for _, s := range ing.snippets {
		all = append(all, s.annotations...)
	}
	if all == nil {
		return nil
	}
	// Convert the values with throwaway notes: the snippets' own entries in the report already cover them.
	values := newSettings(new(convert.Result).NotesForSubject(""))
	for _, key := range []string{"proxy-read-timeout", "proxy-send-timeout"} { // Both keys become streamIdleTimeout.
		if ing.isSet(key) {
			values.values[key] = ing.values[key]
		}
	}
	for _, pair := range all {
		values.values[pair[0]] = pair[1]
	}
	values.inherited = ing.inherited
	return trafficPolicyFields(values)
}
