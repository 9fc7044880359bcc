package admin

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
)

func TestOnlyWhatTheTableKnowsIsObeyed(t *testing.T) {
	var outcome string
	act := func(ctx context.Context) (None, error) {
		outcome = "acted"
		if group.IsDryRun(ctx) {
			outcome = "tried"
		}
		return None{}, nil
	}
	s := serverOf(nil,
		Endpoint{Route: "GET /v1/list", Handler: Get(act), Parameters: Parameters{{Name: "n", Type: Integer},
			{Name: "all", Type: Boolean}, {Name: "since", Type: Time}, {Name: "h", Type: Strings}}},
		Endpoint{Route: "POST /v1/drain", RequiredFields: []string{"replica", "drained"},
			Handler: Mutation(func(ctx context.Context, _ api.DrainRequest) (None, error) { return act(ctx) },
				DescribeReplicaDrain)},
		Endpoint{Route: "POST /v1/edge",
			Handler: Mutation(func(ctx context.Context, _ api.EdgeRequest) (None, error) { return act(ctx) },
				DescribeEdgeRequest)},
		Endpoint{Route: "POST /v1/preview",
			Handler: ReadOnlyPost(func(ctx context.Context, _ api.RollbackRequest) (None, error) { return act(ctx) })})
	drain := func(more string) string { return `{"replica": "a", "drained": false` + more + "}" }
	for _, c := range []struct{ route, body, want string }{
		{"GET /v1/list?n=1&all=true&since=2026-12-24T18:00:00Z&h=a&h=b", "", "acted"},
		{"GET /v1/list?n=&all=", "", "acted"},
		{"GET /v1/list?m=1", "", `unknown parameter "m"; this route takes: n, all, since, h`},
		{"GET /v1/list?n=-1", "", "want a number"},
		{"GET /v1/list?n=1&n=2", "", "twice"},
		{"GET /v1/list?all=yes", "", "true or false"},
		{"GET /v1/list?since=2h", "", "want a time"},
		{"GET /v1/list?n=1;m=2", "", "cannot be read"},
		{"GET /v1/list?dryRun=All", "", "unknown parameter"},
		{"POST /v1/drain", drain(""), "acted"},
		{"POST /v1/drain", `{"Replica": "a", "Drained": true}`, "acted"},
		{"POST /v1/drain", drain(`, "dryRun": false`), "acted"},
		{"POST /v1/drain", drain(`, "dryRun": true`), "tried"},
		{"POST /v1/drain", drain(`, "dryrun": true`), "tried"},
		{"POST /v1/drain?dryRun=All", drain(`, "dryRun": false`), "tried"},
		{"POST /v1/dry-run/drain", drain(""), "tried"},
		{"POST /v1/drain?dryRun=", drain(""), "want All"},
		{"POST /v1/drain?dryRun=true", drain(""), "want All"},
		{"POST /v1/drain?dry-run=All", drain(""), "unknown parameter"},
		{"POST /v1/drain", drain(`, "dryRun": "All"`), "true or false"},
		{"POST /v1/drain", drain(`, "dry_run": true`), "unknown field"},
		{"POST /v1/drain", drain(`, "dryRun": true, "dryRun": false`), "duplicate"},
		{"POST /v1/drain", drain(`, "dryRun": true, "DryRun": false`), "twice"},
		{"POST /v1/drain", drain("") + `{"dryRun": true}`, "decoding"},
		{"POST /v1/drain", `{"replica": "a"}`, "drained is required"},
		{"POST /v1/drain", `{"replica": "a", "drained": null}`, "drained is required"},
		{"POST /v1/edge", "null", "want an object"},
		{"POST /v1/edge", `{"workload": {"storage": "fast"}}`, "storage"},
		{"POST /v1/preview", `{"kind": "HTTPRoute", "dryRun": true}`, "unknown field"},
		{"POST /v1/preview", `{"kind": "HTTPRoute", "for": "2h"}`, `unknown field "for"`},
		{"POST /v1/preview", `{"kind": "HTTPRoute", "seconds": -5}`, "seconds -5"},
		{"POST /v1/preview", `{"kind": "HTTPRoute", "undo": true, "to": 7}`, "undo takes none"},
	} {
		outcome = "refused"
		w := ask(t.Context(), s, c.route, c.body)
		ok := outcome == c.want && (outcome == "tried") == strings.Contains(w.Body.String(), `"kind":"DryRun"`)
		if outcome == "refused" {
			ok = w.Code == http.StatusBadRequest && strings.Contains(w.Body.String(), c.want)
		}
		if !ok {
			t.Errorf("%s %s: %s with %d %s, want %s", c.route, c.body, outcome, w.Code, w.Body, c.want)
		}
	}
}
