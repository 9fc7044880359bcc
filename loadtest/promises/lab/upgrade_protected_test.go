package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/translate/format"
)

// TestMeasureUpgradeWithPolicies upgrades the last release, in two clusters, while each kind of protection admits some
// requests and refuses others. Each request keeps its answer throughout. make measure also goes back, and forward
// again. It runs alone, because the commands time out if other labs starve the API servers while those load new CRDs.
func TestMeasureUpgradeWithPolicies(t *testing.T) {
	upgradesWithPolicies(t, lastRelease, false)
}

// TestMeasureUpgradeOverARelease is the same for v0.5.0, for v0.4.0, whose checks of ExternalAuth take another
// path, and for v0.3.0, except as errCheckEnded says.
func TestMeasureUpgradeOverARelease(t *testing.T) {
	if !measuring {
		t.Skip("takes minutes: make measure runs it")
	}
	t.Run("v0.5.0", func(t *testing.T) { upgradesWithPolicies(t, "00d7cd83", false) })
	t.Run("v0.4.0", func(t *testing.T) { upgradesWithPolicies(t, "d03a56da", false) })
	t.Run("v0.3.0", func(t *testing.T) { upgradesWithPolicies(t, "796809f4", true) })
}

// upgradesWithPolicies upgrades a release. beforeServers means that its level is below format.Servers.
func upgradesWithPolicies(t *testing.T, commit string, beforeServers bool) {
	u := installsEarlierForTwo(t, commit, "experimental")
	routes := protectedRoutes
	if commit == lastRelease || commit == "00d7cd83" { // Earlier releases have neither processors nor pools.
		routes = append(slices.Clip(routes), u.startProcessing()...)
	}
	u.createProtectedRoutes(routes)
	u.records(commit)
	var mayEndChecks atomic.Bool
	stopRequests := u.sendRequests(routes, &mayEndChecks)
	defer stopRequests()
	before := u.memory()
	u.loads()
	defer u.end()
	sections := []string{"## Upgrade"}
	if measuring {
		sections = []string{"## Upgrade", "## Go back", "## Upgrade"}
	}
	for _, section := range sections {
		u.whileRoutesChange(section)
		u.everythingRuns(map[string]string{"## Upgrade": "fleetgate", "## Go back": u.earlier}[section])
		u.remembers(before)
	}
	if beforeServers {
		u.says("HTTPRoute default/external-yes", "upgrade", "status")
		mayEndChecks.Store(true)
	}
	u.whileRoutesChange("## Finish")
	u.says(upgradeFinished, "upgrade", "status")
	u.everythingRuns("fleetgate")
	u.remembers(before)
	for _, y := range u.yards {
		y.eventually("the limit", y.address, "scarce.example", func(r *http.Response, _ string, err error) bool {
			return err == nil && r.StatusCode == http.StatusTooManyRequests
		})
	}
	stopRequests()
	u.createNewProtectedRoute()
	u.steersClusters()
	u.createRouteWithNotices()
	u.records(fmt.Sprint("level-", format.Newest))
	u.speaksWith(u.release.Image)
}

// protectedRoute is a protected route, with a request and its answer.
type protectedRoute struct {
	name           string
	policy, filter string // the spec of its AccessPolicy, or else a filter of its rule
	backend        string // "" = nginx's Service
	password       string
	status         int // 0 = it gets no requests
}

// The server that decides is nginx, which has a page at / and none at /nobody.
const (
	needsPassword = "authentication: {basic: {secretRef: {name: users}}}"
	asksForward   = "authentication: {forward: {backendRef: {name: nginx-service, port: 8080}, path: %s}}"
	asksExternal  = "{type: ExternalAuth, externalAuth: {protocol: HTTP, " +
		"backendRef: {name: nginx-service, port: 8080}, http: {%s}}}"
)

var protectedRoutes = []protectedRoute{
	{name: "password-yes", policy: needsPassword, password: "wonderland", status: http.StatusOK},
	{name: "password-no", policy: needsPassword, password: "guess", status: http.StatusUnauthorized},
	{name: "address-yes", policy: "addresses: {deny: [192.0.2.0/24]}", status: http.StatusOK},
	{name: "address-no", policy: "addresses: {allow: [192.0.2.0/24]}", status: http.StatusForbidden},
	{name: "forward-yes", policy: fmt.Sprintf(asksForward, "/"), status: http.StatusOK},
	{name: "forward-no", policy: fmt.Sprintf(asksForward, "/nobody"), status: http.StatusNotFound},
	{name: "external-yes", filter: fmt.Sprintf(asksExternal, ""), status: http.StatusOK},
	{name: "external-no", filter: fmt.Sprintf(asksExternal, "path: /nobody"), status: http.StatusNotFound},
	{name: "plenty", policy: "rateLimits: [{requests: 1000, per: Second, by: {type: Address}}]", status: http.StatusOK},
	{name: "scarce", policy: "rateLimits: [{requests: 1, per: Day}]"},
}

func (d protectedRoute) manifests() string {
	text := fmt.Sprintf(`
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: %s}, spec: {
  parentRefs: [{name: nginx-gateway}], hostnames: [%[1]s.example],
  rules: [{backendRefs: [%s], filters: [%s]}]}}`, d.name, cmp.Or(d.backend, "{name: nginx-service, port: 8080}"),
		d.filter)
	if d.policy == "" {
		return text
	}
	return text + fmt.Sprintf(`
---
{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: %s}, spec: {%s,
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: %[1]s}]}}`, d.name, d.policy)
}

// createProtectedRoutes creates the protected routes in each cluster, and waits until all Envoys have them.
func (u *upgrade) createProtectedRoutes(routes []protectedRoute) {
	for _, y := range u.yards {
		y.showsClients()
	}
	manifests := `apiVersion: v1
kind: Secret
metadata: {name: users}
stringData: {auth: "alice:{SHA}tiY7sUhYKUwI5L3866kDY+ENcrQ="}`
	for _, d := range routes {
		manifests += d.manifests()
	}
	u.appliesEverywhere(manifests)
	for _, y := range u.yards {
		y.kubectl("wait", "accesspolicies", "--all", patience,
			`--for=jsonpath={.status.ancestors[0].conditions[?(@.type=="Programmed")].status}=True`)
		y.allLive("external-")
		for _, d := range routes[len(protectedRoutes):] {
			y.until(d.name+" answers", func() bool { return y.checkRequest(d) == nil })
		}
	}
}

// createNewProtectedRoute creates a protected route with fields that the finished upgrade allows.
func (u *upgrade) createNewProtectedRoute() {
	d := protectedRoute{name: "rules", policy: needsPassword + ", skipAuthentication: [{methods: [GET]}], " +
		"rules: [{action: Deny, match: {paths: [{prefix: /admin}]}}, {action: Allow}]"}
	u.appliesEverywhere(d.manifests())
	for _, y := range u.yards {
		y.eventually("the exception", y.address, "rules.example", func(_ *http.Response, body string, err error) bool {
			return err == nil && strings.Contains(body, welcome)
		})
	}
}

// steersClusters labels and drains a cluster, and gives it a global policy, as the finished upgrade allows.
func (u *upgrade) steersClusters() {
	member := u.yards[1]
	u.operator("cluster", "label", member.c.Name, "env=prod")
	u.operator("cluster", "drain", member.c.Name, "--percent", "10")
	u.appliesEverywhere(`apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: block, namespace: fleetgate-system}
spec:
  global: {clusterSelector: {matchLabels: {env: prod}}, soakSeconds: 0}
  rules: [{action: Deny, match: {paths: [{prefix: /blocked}]}}, {action: Allow}]`)
	member.eventually("the block", member.address, "plenty.example/blocked", func(r *http.Response, _ string,
		err error) bool {
		return err == nil && r.StatusCode == http.StatusForbidden
	})
}

// errCheckEnded is the refusal of a request whose ExternalAuth server has not answered. Finishing an upgrade from below
// format.Servers replaces the server's Envoy cluster while checks still go there directly, and Envoy ends these.
var errCheckEnded = errors.New("its check was ended")

// sendRequests sends the requests of the protected routes to each cluster, each on a new connection, until end is
// called.
func (u *upgrade) sendRequests(routes []protectedRoute, mayEndChecks *atomic.Bool) (end func()) {
	ctx, stop := context.WithCancel(u.Context())
	var running sync.WaitGroup
	for _, y := range u.yards {
		running.Go(func() {
			sent, wrong, ended := 0, 0, 0
			for i, pace := 0, time.Tick(40*time.Millisecond); ctx.Err() == nil && wrong < 10; i++ {
				if d := routes[i%len(routes)]; d.status != 0 {
					<-pace
					sent++
					if err := y.checkRequest(d); errors.Is(err, errCheckEnded) && mayEndChecks.Load() && ended == 0 {
						ended++
						u.Logf("%s of %s: %v", d.name, y.c.Name, err)
					} else if err != nil {
						wrong++
						u.Errorf("%s: %s of %s: %v", time.Now().Format(time.TimeOnly), d.name, y.c.Name, err)
					}
				}
			}
			u.Logf("| %s | %d requests to protected routes, %d with another answer |", y.c.Name, sent, wrong+ended)
		})
	}
	return func() { stop(); running.Wait() }
}

// checkRequest returns an error if the request of a protected route gets another answer than it should.
func (y yard) checkRequest(d protectedRoute) error {
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return y.r.Dial(ctx, network, y.address)
		}}}
	request, err := http.NewRequestWithContext(y.Context(), http.MethodGet, "http://"+d.name+".example/", nil)
	if err != nil {
		return err
	}
	if d.password != "" {
		request.SetBasicAuth("alice", d.password)
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	switch admitted := strings.Contains(string(body), welcome); {
	case err != nil || response.StatusCode == d.status && admitted == (d.status == http.StatusOK):
		return err
	case d.filter != "" && response.StatusCode == http.StatusForbidden && !admitted:
		return fmt.Errorf("got %d, want %d: %w", response.StatusCode, d.status, errCheckEnded)
	}
	return fmt.Errorf("got %d %.80q, want %d", response.StatusCode, body, d.status)
}
