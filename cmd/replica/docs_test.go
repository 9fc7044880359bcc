package replica

import (
	"cmp"
	"maps"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// routeDoc describes a route of the admin port. body and answer are values of their JSON types, or nil.
type routeDoc struct {
	about        string
	body, answer any
}

// routeDocs needs an entry for each route. After a change, run `make docs`.
var routeDocs = map[string]routeDoc{
	"GET /livez":   {about: "200 while the process runs."},
	"GET /healthz": {about: "The same as `/livez`."},
	"GET /readyz":  {about: "200 once it has a vote and has caught up, else 503. It stays ready without a leader."},
	"GET /metrics": {about: "[Metrics](metrics.md) for Prometheus."},

	"GET /debug/pprof/":        {about: "The profiles of the Go runtime, for `go tool pprof`."},
	"GET /debug/pprof/profile": {about: "A CPU profile of `seconds`."},
	"GET /debug/pprof/trace":   {about: "An execution trace of `seconds`."},

	"GET /v1/view": {about: "All that the lists and `status` show. Parameters: `only` (`none`, `gateways`, " +
		"`listenersets`, `routes` or `policies`), `cluster`, `namespace`, `name`, `omitlive`, `specs`, " +
		"`fresh`. With " +
		"`If-None-Match` and the last ETag, an unchanged view is 304.", answer: api.View{}},
	"GET /v1/hash": {about: "The applied `index`, and a `hash` of this replica's store at that index."},
	"GET /v1/history": {about: "Changes, newest first. Parameters: `cluster`, `namespace`, `kind`, `name`, `host`, " +
		"`since` (RFC 3339), `limit`.", answer: []api.Change{}},
	"GET /v1/drift": {about: "What differs between member clusters. Parameters: `namespace`, `kind`, `name`, and " +
		"`index`, which the replica must have applied.", answer: []api.Drift{}},
	"GET /v1/explain": {about: "Which route answers a request. Parameters: `url`, `method`, `header` (repeated), " +
		"`from`, `cluster`, `namespace`, `gateway`, and `index`, which the replica must have applied.",
		answer: []api.Explanation{}},

	"POST /v1/rollback": {"Serves an earlier version of a route, or ends that.", api.RollbackRequest{},
		api.RollbackAnswer{}},
	"POST /v1/deletions/release": {"Confirms deletions that are held back.", api.ReleaseRequest{}, api.ReleaseAnswer{}},
	"POST /v1/shards/place":      {"Moves a shard to a replica, or lets the leader choose.", api.PlaceRequest{}, nil},
	"POST /v1/replicas/drain":    {"Moves all shards away from a replica, or ends that.", api.DrainRequest{}, nil},
	"POST /v1/upgrade/finish":    {"Raises the [format level](formats.md).", api.FinishRequest{}, api.Format{}},
	"POST /v1/fleets": {"Names the proxies of a Gateway in a directory of manifests, for `fleetgate dev`.",
		api.FleetRequest{}, nil},

	"POST /v1/backup":  {"Returns the archive of a [backup](backup.md), with the group's keys.", api.BackupRequest{}, nil},
	"POST /v1/restore": {about: "Gives a new installation the store of the archive in the body."},

	"GET /v1/keys":         {about: "The group's [keys](keys.md), and how far a rotation is.", answer: []api.Key{}},
	"POST /v1/keys/rotate": {"Begins the rotation of a key.", api.RotateKeyRequest{}, nil},

	"POST /v1/clusters/register": {"Registers a member cluster, or changes its registration.", api.RegisterRequest{}, nil},
	"POST /v1/clusters/pause":    {"Stops applying the changes of a member cluster.", api.ClusterRequest{}, nil},
	"POST /v1/clusters/resume":   {"Ends the pause of a member cluster.", api.ClusterRequest{}, nil},
	"POST /v1/clusters/rotate":   {"Replaces the token of a member cluster.", api.ClusterRequest{}, nil},
	"POST /v1/clusters/check":    {"Checks a member cluster.", api.ClusterRequest{}, api.ClusterAnswer{}},
	"POST /v1/clusters/losses":   {"What a removal or a new scope would end.", api.LossesRequest{}, api.ClusterAnswer{}},
	"POST /v1/clusters/remove":   {"Removes a member cluster and its Envoys.", api.ClusterRequest{}, api.ClusterAnswer{}},
	"POST /v1/clusters/edge":     {"Returns the manifests of edge replicas.", api.EdgeRequest{}, api.ClusterAnswer{}},
	"POST /v1/clusters/voter":    {"Returns the manifests of a voter.", api.VoterRequest{}, api.ClusterAnswer{}},
}

// TestDocsOfAdminRoutes generates the reference of the routes that a replica registers.
func TestDocsOfAdminRoutes(t *testing.T) {
	routes := patternsOf(t, (&replica{metrics: metrics.New()}).admin())
	rows := [][]string{{"route", "needs", "what it does", "body", "answer"}}
	for _, route := range routes {
		doc := routeDocs[route]
		if doc.about == "" {
			t.Errorf("describe the new route in routeDocs of cmd/replica/docs_test.go, and run `make docs`:\n"+
				"\t%q: {about: \"What it does.\"},", route)
		}
		rows = append(rows, []string{"`" + route + "`", roleFor(t, route), doc.about,
			typeName(doc.body) + fieldsOf(doc.body), typeName(doc.answer)})
	}
	for route := range routeDocs {
		if !slices.Contains(routes, route) {
			t.Errorf("routeDocs describes %s, which is no route", route)
		}
	}
	readme.Generated(t, "../../deploy/docs/admin-api.md", "routes", readme.Table(rows))
}

// patternsOf returns the patterns of a ServeMux, sorted by path. Only its unexported index lists them.
func patternsOf(t *testing.T, mux http.Handler) []string {
	t.Helper()
	if _, ok := mux.(*http.ServeMux); !ok {
		t.Fatalf("the handler is a %T: pass the ServeMux within it", mux)
	}
	index := reflect.ValueOf(mux).Elem().FieldByName("index")
	lists := []reflect.Value{index.FieldByName("multis")}
	for _, list := range index.FieldByName("segments").Seq2() {
		lists = append(lists, list)
	}
	paths := map[string]string{}
	for _, list := range lists {
		for _, pattern := range list.Seq2() {
			text := pattern.Elem().FieldByName("str").String()
			paths[text] = text[strings.Index(text, "/"):]
		}
	}
	return slices.SortedFunc(maps.Keys(paths), func(a, b string) int {
		return cmp.Or(cmp.Compare(paths[a], paths[b]), cmp.Compare(a, b))
	})
}

// roleFor returns the first ClusterRole of deploy/access.yaml that allows a route.
func roleFor(t *testing.T, route string) string {
	t.Helper()
	method, path, _ := strings.Cut(route, " ")
	if slices.Contains(openPages, path) {
		return "nothing"
	}
	manifests, err := os.ReadFile("../../deploy/access.yaml")
	if err != nil {
		t.Fatal(err)
	}
	covers := func(url string) bool {
		prefix, wildcard := strings.CutSuffix(url, "*")
		return url == path || wildcard && strings.HasPrefix(path, prefix)
	}
	for manifest := range strings.SplitSeq(string(manifests), "\n---\n") {
		var role rbacv1.ClusterRole
		if err := yaml.Unmarshal([]byte(manifest), &role); err != nil {
			t.Fatal(err)
		}
		for _, rule := range role.Rules {
			if slices.Contains(rule.Verbs, strings.ToLower(method)) && slices.ContainsFunc(rule.NonResourceURLs, covers) {
				return "`" + role.Name + "`"
			}
		}
	}
	t.Errorf("no ClusterRole of deploy/access.yaml allows %s", route)
	return ""
}

func typeName(value any) string {
	switch kind := reflect.TypeOf(value); {
	case value == nil:
		return ""
	case kind.Kind() == reflect.Slice:
		return "array of " + kind.Elem().Name()
	default:
		return kind.Name()
	}
}

// fieldsOf lists the JSON fields of a struct.
func fieldsOf(value any) string {
	if value == nil {
		return ""
	}
	var names []string
	for _, field := range reflect.VisibleFields(reflect.TypeOf(value)) {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, "`"+name+"`")
		}
	}
	return ": " + strings.Join(names, ", ")
}

// described matches the text of a prometheus.Desc, which has no other way to tell its parts.
var described = regexp.MustCompile(`fqName: "(\w+)", help: ("(?:[^"\\]|\\.)*").*variableLabels: \{(.*)\}\}`)

// TestDocsOfMetrics generates the reference of the metrics that a replica registers, and checks that the manual names
// no other.
func TestDocsOfMetrics(t *testing.T) {
	r := &replica{metrics: metrics.New()}
	r.admin()
	descs := make(chan *prometheus.Desc)
	go func() { r.metrics.Registry.Describe(descs); close(descs) }()
	rows := map[string][]string{}
	for desc := range descs {
		if part := described.FindStringSubmatch(desc.String()); part == nil {
			t.Errorf("cannot read %s", desc)
		} else if strings.HasPrefix(part[1], "fleetgate_") {
			help, _ := strconv.Unquote(part[2])
			rows[part[1]] = []string{"`" + part[1] + "`", strings.ReplaceAll(part[3], ",", ", "), readme.Plain(help)}
		}
	}
	table := [][]string{{"metric", "labels", "meaning"}}
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		table = append(table, rows[name])
	}
	readme.Generated(t, "../../deploy/docs/metrics.md", "metrics", readme.Table(table))

	pages, err := readme.Pages("../..")
	if err != nil {
		t.Fatal(err)
	}
	metric := regexp.MustCompile(`\bfleetgate_[a-z]+_[a-z_]+\b`)
	for _, page := range pages {
		for _, name := range metric.FindAllString(strings.Join(page.Spans, " "), -1) {
			if rows[name] == nil {
				t.Errorf("%s names the metric %s, which does not exist", page.File, name)
			}
		}
	}
}
