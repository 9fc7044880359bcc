// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
)

// TestALimitHasOneBucketForAllWaysToItsRoute: a request reaches the route directly, or after its body has named the
// model.
func TestALimitHasOneBucketForAllWaysToItsRoute(t *testing.T) {
	t.Parallel()
	r := start(t, routesByModel("")+routeWithRules("a", "{name: large, matches: [{"+forModel("large")+"}], "+toWeb+"}",
		"{"+toWeb+"}")+policy("AccessPolicy", "a", "HTTPRoute/a/large", "rateLimits: [{requests: 2, per: Day}]"), withAgent)
	r.posts("200", "a.example", asksFor("large"))
	r.posts("200", "a.example", asksFor("large"), modelHeader+": large")
	r.posts("429", "a.example", asksFor("large"))
	r.posts("429", "a.example", asksFor("large"), modelHeader+": large")
}

// TestFinishingAnUpgradeChangesOnlyRoutes: no listener drains, a limit keeps its bucket, and an allowed request still
// has the name of its check for a log.
func TestFinishingAnUpgradeChangesOnlyRoutes(t *testing.T) {
	t.Parallel()
	o := andAgent(atLevel(format.SafeRetries - 1))
	o.flags = []string{"--file-flush-interval-msec", "20"}
	r := start(t, staffAndClients+protected("a", "authentication: {basic: {secretRef: {name: staff}}}")+
		protected("limit", "rateLimits: [{requests: 2, per: Day}]"), o)
	r.answers("200", "GET limit.example/")
	r.commit(r.compiler.SetLevel(format.SafeRetries))
	r.acknowledged()
	r.workerIsCurrent()
	r.mentions(r.adminPage("/config_dump"), "LuaPerRoute|!request.method ==")
	r.mentions(r.adminPage("/stats?filter=listener_modified"), "listener_modified: 0")
	r.answers("200", "GET limit.example/")
	r.answers("429", "GET limit.example/")

	r.apply(fleetWith(`accessLog: {type: Text, format: "check=%DYNAMIC_METADATA(fleetgate.access:check)%\n"}`) +
		edgeWith(httpListener, ""))
	r.until("the log has the check", func() bool {
		req := r.request("GET a.example/", "", basicLogin(annsPassword))
		req.Close = true
		return matches(send(req), "200") && strings.Count(r.log(), "check=shop/a:authentication.basic\n") > 5
	})
	r.mentions(r.log(), "!check=-")
}

// TestAMirrorDoesNotSeeTheConditionOfRetries: a filter sets that condition in a header that is only for the router.
func TestAMirrorDoesNotSeeTheConditionOfRetries(t *testing.T) {
	t.Parallel()
	r, mirrored := start(t, ""), make(chan http.Header, 100)
	r.apply(r.service("copy", http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) { mirrored <- req.Header })) +
		routeWithRules("a", "{filters: [{type: RequestMirror, requestMirror: {backendRef: {name: copy, port: 80}}}], "+
			toWeb+"}"))
	r.workerIsCurrent()
	r.answers("200|!retry-on", "GET a.example/")
	r.until("the mirror gets the request", func() bool { return len(mirrored) > 0 })
	r.mentions(lines("", <-mirrored), "!retry-on")
}
