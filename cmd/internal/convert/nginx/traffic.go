package nginx

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// traffic is how the requests and responses of an Ingress are treated.
type traffic struct {
	policy            Map // fields of its TrafficPolicy
	request, response edits
	cors              Map
	mirror            Map
	host              string // Host header that the backend gets, "" = the client's
	retry             Map
	retriesAll        bool   // also POST and PATCH, after a status
	cookie            string // name of the session cookie, "" = no affinity
	persistence       bool   // sessions use sessionPersistence, and not a hash
}

func (c *conversion) readTraffic(ing *ingress) {
	t := &ing.traffic
	t.policy = trafficPolicy(ing.settings)
	maps.Copy(t.policy, ing.snippetPolicy())
	if ing.flag("disable-proxy-intercept-errors", false) {
		t.policy["errorPages"] = []Map{}
	}
	readHashKey(ing)
	readAffinity(ing)
	readRetry(ing)
	t.cors = readCORS(ing)
	t.request = slices.Clone(c.controller.request)
	for _, s := range ing.snippets {
		t.request = slices.Concat(slices.DeleteFunc(slices.Clone(s.input), ing.access.replaces), t.request)
		t.response = append(t.response, s.response...)
		if !strings.HasPrefix(ing.protocol(), "GRPC") {
			t.request = append(t.request, s.request...) // nginx has other directives for gRPC
		}
	}
	t.response = append(t.response, c.headersIn(ing.settings, "custom-headers", ing.namespace)...)
	t.host = strings.ToLower(ing.text("upstream-vhost"))
	if isOwnHost(t.host) {
		t.host = ""
	} else if t.host != "" && !validHost(t.host) {
		t.host = ""
		ing.lose("upstream-vhost", "a route can set a hostname, but no port or variable, so the backend gets the "+
			"client's Host. Add a URLRewrite")
	}
	if target := ing.text("mirror-target"); target != "" && !strings.EqualFold(ing.text("mirror-request-body"), "off") {
		c.readMirror(ing, target)
	}
}

var bodySize = regexp.MustCompile(`^(\d{1,12})([kKmMgG]?)$`)

// trafficPolicy returns the fields of a TrafficPolicy for the keys that annotations and the ConfigMap have in common.
func trafficPolicy(s *settings) Map {
	policy := Map{}
	if m := bodySize.FindStringSubmatch(s.text("proxy-body-size")); m != nil {
		policy["maxRequestBody"] = m[1] + map[string]string{"k": "Ki", "m": "Mi", "g": "Gi"}[strings.ToLower(m[2])]
	} else if s.own("proxy-body-size") {
		s.lose("proxy-body-size", "it is no size of nginx, such as 8m, so the default applies. Correct it")
	}
	if seconds := s.number("proxy-connect-timeout", 0); seconds > 0 {
		policy["connectTimeout"] = duration(min(seconds, 120))
		if seconds > 120 {
			s.differs("proxy-connect-timeout", "it is 2 minutes, the longest that Fleetgate allows")
		}
	}
	if s.own("proxy-read-timeout") || s.own("proxy-send-timeout") {
		policy["streamIdleTimeout"] = idleTimeout(s)
	}
	switch s.text("load-balance") {
	case "round_robin":
		policy["loadBalancing"] = Map{"type": "RoundRobin"}
	case "ewma":
		policy["loadBalancing"] = Map{"type": "LeastRequest"}
	default:
		s.invalid("load-balance", "round_robin or ewma")
	}
	if pages := errorPages(s); pages != nil {
		policy["errorPages"] = pages
	}
	return policy
}

// idleTimeout ignores the default of the send timeout: the read timeout is what ends a request to a silent backend.
func idleTimeout(s *settings) string {
	return duration(max(1, s.number("proxy-read-timeout", 60), s.number("proxy-send-timeout", 0)))
}

func errorPages(s *settings) []Map {
	var codes []int
	for _, item := range split(s.text("custom-http-errors")) {
		if code, _ := strconv.Atoi(item); code >= 400 && code <= 599 && len(codes) < 40 {
			codes = append(codes, code)
		} else {
			s.lose("custom-http-errors", "a page replaces up to 40 statuses from 400 to 599. Remove the other statuses")
		}
	}
	if codes == nil {
		return nil
	}
	return []Map{{"codes": distinct(codes), "contentType": "text/plain", "body": "The request has failed.\n"}}
}

var hashVariable = regexp.MustCompile(`^\$\{?(http|cookie|arg)_(\w+)\}?$`)

func readHashKey(ing *ingress) {
	key := ing.text("upstream-hash-by")
	by := Map{"type": "Address"}
	switch m := hashVariable.FindStringSubmatch(key); {
	case key == "":
		return
	case key == "$remote_addr" || key == "$binary_remote_addr":
	case m != nil && m[1] == "http":
		by = Map{"type": "Header", "name": strings.ReplaceAll(m[2], "_", "-")}
	case m != nil:
		by = Map{"type": map[string]string{"cookie": "Cookie", "arg": "QueryParameter"}[m[1]], "name": m[2]}
	default:
		ing.lose("upstream-hash-by", "requests are hashed by one header, cookie or query parameter, or by their "+
			"address. Choose one in loadBalancing of the TrafficPolicy")
		return
	}
	ing.traffic.policy["loadBalancing"] = Map{"type": "ConsistentHash", "by": by}
}

// readAffinity prefers a hash of the cookie, which needs no experimental CRD, and is rebalanced as in nginx.
func readAffinity(ing *ingress) {
	if ing.text("affinity") != "cookie" {
		ing.invalid("affinity", "cookie")
		return
	}
	t := &ing.traffic
	t.cookie = cmp.Or(ing.checked("session-cookie-name", cookieName), "INGRESSCOOKIE")
	sameSite := strings.ToLower(ing.text("session-cookie-samesite"))
	persistent := ing.text("affinity-mode") == "persistent"
	path := cmp.Or(ing.checked("session-cookie-path", cookiePath), "/")
	secure := ing.flag("session-cookie-secure", false)
	t.persistence = persistent || path != "/" || sameSite == "strict" || secure && sameSite == ""
	if sameSite == "none" || sameSite == "lax" && t.persistence {
		ing.lose("session-cookie-samesite", "browsers do not send the cookie with all requests from other sites. "+
			"Hash by a cookie that the backend sets")
	}
	if !t.persistence {
		t.policy["loadBalancing"] = Map{"type": "ConsistentHash",
			"by": Map{"type": "Cookie", "name": t.cookie, "lifetime": duration(min(ing.cookieLifetime(), 9600*3600))}}
	}
}

// cookieLifetime returns seconds, or 0 for the browser's session.
func (ing *ingress) cookieLifetime() int {
	return cmp.Or(ing.number("session-cookie-max-age", 0), ing.number("session-cookie-expires", 0))
}

func sessionPersistence(l *location) Map {
	path := l.written
	if literalPrefix(path) != path || !cookiePath.MatchString(path) {
		path = "/"
	}
	path = cmp.Or(l.ingress.checked("session-cookie-path", cookiePath), path)
	cookie := Map{"name": l.ingress.traffic.cookie, "path": path}
	out := Map{"type": "Cookie", "cookie": cookie}
	if seconds := l.ingress.cookieLifetime(); seconds > 0 {
		out["absoluteTimeout"], cookie["lifetimeType"] = duration(seconds), "Permanent"
	}
	return out
}

func readRetry(ing *ingress) {
	conditions := strings.Fields(ing.text("proxy-next-upstream"))
	if len(conditions) == 0 && ing.text("proxy-next-upstream-tries") == "" {
		return
	}
	tries := cmp.Or(ing.number("proxy-next-upstream-tries", 3), 10) // 0 means no limit
	retry := Map{"attempts": tries - 1}
	var codes []int
	for _, condition := range conditions {
		if code, err := strconv.Atoi(strings.TrimPrefix(condition, "http_")); err == nil && code/200 == 2 {
			codes = append(codes, code)
		}
	}
	if slices.Contains(conditions, "off") {
		retry["attempts"] = 0
	} else if codes != nil {
		retry["codes"] = distinct(codes)
	}
	ing.traffic.retry = retry
	ing.traffic.retriesAll = ing.inherited.flag("retry-non-idempotent", false) ||
		slices.Contains(conditions, "non_idempotent")
}

var (
	corsOrigin  = regexp.MustCompile(`^https?://(\*\.)?([a-zA-Z0-9-]+\.)*[a-zA-Z0-9-]+(:[0-9]{1,5})?$`)
	corsMethods = strings.Fields("GET HEAD POST PUT DELETE CONNECT OPTIONS TRACE PATCH")
)

func readCORS(ing *ingress) Map {
	if !ing.flag("enable-cors", false) {
		return nil
	}
	list := func(key, otherwise string, valid func(string) bool) []string {
		items := split(cmp.Or(ing.text(key), otherwise))
		if slices.Contains(items, "*") {
			return []string{"*"}
		}
		return slices.DeleteFunc(items, func(item string) bool {
			if !valid(item) {
				ing.lose(key, "the CORS filter cannot have "+item+". Correct it, or answer CORS in the backend")
			}
			return !valid(item)
		})
	}
	origins := list("cors-allow-origin", "*", corsOrigin.MatchString)
	if key := "cors-allow-origin"; ing.own(key) && !ing.judged[key] && !strings.Contains(ing.text(key), "*.") {
		ing.judge(key, verdicts[exact], "")
	}
	cors := Map{"allowOrigins": origins, "maxAge": max(1, ing.number("cors-max-age", 1728000)),
		"allowMethods": list("cors-allow-methods", "GET, PUT, POST, DELETE, PATCH, OPTIONS", func(method string) bool {
			return slices.Contains(corsMethods, method)
		}),
		"allowHeaders": list("cors-allow-headers", "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,"+
			"Cache-Control,Content-Type,Range,Authorization", headerName.MatchString)}
	if exposed := list("cors-expose-headers", "", headerName.MatchString); len(exposed) > 0 {
		cors["exposeHeaders"] = exposed
	}
	// Browsers refuse credentials with nginx's "*". Envoy names the origin instead, which would admit them.
	if ing.flag("cors-allow-credentials", true) && !slices.Contains(origins, "*") {
		cors["allowCredentials"] = true
	}
	return cors
}

func (c *conversion) readMirror(ing *ingress, target string) {
	u, err := url.Parse(strings.TrimSuffix(target, "$request_uri"))
	if err != nil || strings.Trim(u.RequestURI(), "/") != "" {
		ing.lose("mirror-target", "a copy has the path of its request. Add a RequestMirror if that suits the mirror")
		return
	}
	ref, err := c.backendAt(ing, u, ing.routeKind())
	if err != nil {
		ing.lose("mirror-target", err.Error())
	}
	ing.traffic.mirror = ref
}
