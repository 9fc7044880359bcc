package replica

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// TestDocsOfAdminRoutes generates the reference of the endpoints.
func TestDocsOfAdminRoutes(t *testing.T) {
	readme.Generated(t, "../../deploy/docs/admin-api.md", "routes", readme.Table(admin.ReferenceTable(theTable())))
}

// described matches the text of a prometheus.Desc, which has no other way to tell its parts.
var described = regexp.MustCompile(`fqName: "(\w+)", help: ("(?:[^"\\]|\\.)*").*variableLabels: \{(.*)\}\}`)

// TestDocsOfMetrics generates the reference of the metrics that a replica registers, and checks that the manual names
// no other.
func TestDocsOfMetrics(t *testing.T) {
	r := &replica{metrics: metrics.New()}
	r.metrics.Watch(r.measureReplica, r.measureGroup)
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
	ofProxies, err := os.ReadFile("../../deploy/docs/monitoring.md") // policytest compares its table with a scrape
	if err != nil {
		t.Fatal(err)
	}
	metric := regexp.MustCompile(`\bfleetgate_[a-z]+_[a-z_]+\b`)
	for _, page := range pages {
		for _, name := range metric.FindAllString(strings.Join(page.Spans, " "), -1) {
			ofFirewall := strings.HasPrefix(name, "fleetgate_firewall_") // Its own tests compare these with a scrape.
			if rows[name] == nil && !ofFirewall && !strings.Contains(string(ofProxies), "\n| `"+name+"` |") {
				t.Errorf("%s names the metric %s, which does not exist", page.File, name)
			}
		}
	}
}
