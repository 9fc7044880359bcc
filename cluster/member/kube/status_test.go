// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// methodLog records the methods of the requests about objects with one name.
type methodLog struct {
	name    string
	mu      sync.Mutex
	methods []string
}

type loggedTransport struct {
	log  *methodLog
	next http.RoundTripper
}

func (l loggedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.Contains(r.URL.Path, "/"+l.log.name) {
		l.log.mu.Lock()
		l.log.methods = append(l.log.methods, r.Method)
		l.log.mu.Unlock()
	}
	return l.next.RoundTrip(r)
}

func (l *methodLog) take() (methods []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	methods, l.methods = l.methods, nil
	return methods
}

// firstStatusIsOneRequest checks that only a status that somebody has written is read before it is replaced.
func firstStatusIsOneRequest(t *testing.T, s *apiserver.Server) {
	log := &methodLog{name: "newcomer"}
	s.Apply(apiserver.GatewayPath("default", "httproutes", log.name), route(log.name, "a.example.com"))
	s.Apply(apiserver.GatewayPath("default", "listenersets", log.name), `{"apiVersion":"gateway.networking.k8s.io/v1",
"kind":"ListenerSet","metadata":{"name":"newcomer"},
"spec":{"parentRef":{"name":"g"},"listeners":[{"name":"web","protocol":"HTTP","port":80}]}}`)
	config := s.Config(apiserver.AdminToken)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return loggedTransport{log, next} })
	src, v := follow(t, config)
	v.Synced()
	conditions := `"conditions":[{"type":"Accepted","status":"True","reason":"Accepted","message":"",` +
		`"lastTransitionTime":"2020-01-01T00:00:00Z"}]`
	for kind, status := range map[string]string{
		"ListenerSet": "{" + conditions + "}",
		"HTTPRoute":   `{"parents":[{"parentRef":{"name":"g"},"controllerName":"example.com/c",` + conditions + "}]}",
	} {
		o := v.Object(kind + " default/" + log.name)
		first := member.Status{Kind: kind, Namespace: "default", Name: log.name, UID: string(o.GetUID()),
			ResourceVersion: o.GetResourceVersion(), Status: []byte(status)}
		next, err := first, error(nil)
		for _, want := range [][]string{{"PUT"}, {"GET", "PUT"}} {
			next.ResourceVersion, err = src.WriteStatus(t.Context(), next)
			if got := log.take(); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s: the requests are %v, want %v (%v)", kind, got, want, err)
			}
		}
		if _, err := src.WriteStatus(t.Context(), first); !errors.Is(err, member.ErrConflict) {
			t.Errorf("%s: a write with an old resourceVersion: %v, want a conflict", kind, err)
		}
		log.take()
	}
}
