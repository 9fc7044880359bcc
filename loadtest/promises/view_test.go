package promises

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	cmdclient "github.com/fleetgate/fleetgate/cmd/client"
)

// TestUnchangedViewIsNotSentAgain: a client that polls gets a view only if it has changed, and its view is never
// outdated. The test polls each replica, because followers ask the leader.
func TestUnchangedViewIsNotSentAgain(t *testing.T) {
	long(t)
	route := `---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: %s, namespace: %s}
spec: {parentRefs: [{name: gw, namespace: default}], hostnames: [%s], rules: [{backendRefs: [{name: %s, port: 8080}]}]}
`
	r := start(t, map[string]string{"gateway.yaml": base, "backends.yaml": backend("default", "web"),
		"other.yaml": fmt.Sprintf(route, "other", "elsewhere", "other.example", "nothing")})
	clients := make([]cmdclient.Client, 3)
	for i, admin := range r.adminAddresses() {
		clients[i].Servers = []string{admin}
	}
	for _, host := range []string{"a.example", "b.example"} {
		r.save("route.yaml", fmt.Sprintf(route, "web", "default", host, "web"))
		for i := range clients {
			c := &clients[i]
			r.until("the route is live in the view of "+c.Servers[0]+", which equals a new client's", soon, func() bool {
				v, err := c.View(t.Context(), api.Query{})
				return err == nil && len(v.Routes) == 2 && v.Routes[0].IsLive() && v.Routes[0].Hostnames[0] == host &&
					sameView(t, c, &cmdclient.Client{Servers: c.Servers})
			})
		}
	}
	for _, admin := range r.adminAddresses() {
		etag := ""
		r.until("an unchanged view is not sent again by "+admin, soon, func() bool {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+admin+"/v1/view", nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("If-None-Match", etag)
			resp, err := patient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = resp.Body.Close() }()
			etag = resp.Header.Get("ETag")
			return resp.StatusCode == http.StatusNotModified
		})
	}
	v, err := clients[0].View(t.Context(), api.Query{Only: api.Routes, Namespace: "elsewhere"})
	if err != nil || len(v.Routes) != 1 || v.Routes[0].Name != "other" || len(v.Gateways) != 0 {
		t.Errorf("asked for the routes of one namespace: %+v, %v", v, err)
	}
	waits := cmdclient.Client{Servers: clients[0].Servers, Wait: time.Minute} // the replica answers when its view changes
	for _, step := range []struct {
		backend string
		live    int
		notLive []string
		when    string
	}{{"web", 1, []string{"other"}, "at first"}, {"nothing", 0, []string{"web", "other"}, "after a change"},
		{"web", 1, []string{"other"}, "after another one"}} {
		r.save("route.yaml", fmt.Sprintf(route, "web", "default", "b.example", step.backend))
		r.until("the routes that are not live are listed, and only those: "+step.when, soon, func() bool {
			v, err := waits.View(t.Context(), api.Query{OmitLive: true})
			if err != nil {
				return false
			}
			var listed []string
			for _, route := range v.Routes {
				listed = append(listed, route.Name)
			}
			return api.Summarize(v).Routes == api.Count{Good: step.live, Total: 2} && slices.Equal(listed, step.notLive)
		})
	}
}

// sameView reports whether two clients get the same view.
func sameView(t *testing.T, a, b *cmdclient.Client) bool {
	t.Helper()
	view := content(t, a)
	return view != "" && view == content(t, b)
}

// content returns a view without its times; "" = no answer.
func content(t *testing.T, c *cmdclient.Client) string {
	t.Helper()
	v, err := c.View(t.Context(), api.Query{})
	if err != nil {
		return ""
	}
	v.Knowledge.Time = time.Time{}
	v.Replicas = append([]api.Replica{}, v.Replicas...)
	for i := range v.Replicas {
		v.Replicas[i].LastHeard = time.Time{}
	}
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
