package nginx

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

func documented(t *testing.T, file string) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, names, _ := strings.Cut(string(text), "\n")
	return strings.Fields(names)
}

// TestEverySettingHasOneVerdict holds the tables against the names in the source of ingress-nginx.
func TestEverySettingHasOneVerdict(t *testing.T) {
	for file, table := range map[string][]supportEntry{"annotations": annotationSupportTable,
		"keys": configMapKeySupportTable, "removed-annotations": removedAnnotations,
		"removed-keys": removedConfigMapKeys} {
		var got []string
		for _, e := range table {
			got = append(got, strings.Fields(e.names)...)
		}
		slices.Sort(got)
		if diff := cmp.Diff(documented(t, "testdata/"+file+".txt"), got); diff != "" {
			t.Errorf("%s (-source +table):\n%s", file, diff)
		}
	}
}

var fateNames = map[supportLevel]string{supportDenied: "denies", supportLost: "not converted",
	supportNoEffect: "no effect", supportLeftOut: "left out",
	supportDifferent: "different", supportExact: "exact"}

func tableOf(head, quote string, entries []supportEntry) string {
	rows := [][]string{{head, "verdict", "what it becomes, how that differs, or what to do"}}
	for _, e := range entries {
		names, note := quote+strings.Join(strings.Fields(e.names), "`, `")+quote, readme.Plain(e.note)
		if quote == "" {
			names = e.names
		}
		if e.harmlessValue != "" && !e.isConverted() && e.support != supportNoEffect {
			note += ". `" + e.harmlessValue + "` needs nothing"
		}
		rows = append(rows, []string{names, fateNames[e.support], note})
	}
	return readme.Table(rows)
}

func TestDocs(t *testing.T) {
	const page = "../../../../deploy/docs/from-ingress-nginx.md"
	n := map[supportLevel]int{}
	for _, e := range annotationsByName {
		n[e.support]++
	}
	counts := fmt.Sprintf("Of the %d annotations that ingress-nginx v1.15 reads, %d are converted: %d exactly, "+
		"and %d with a difference.\n%d have no effect, %d are left out, %d are not converted, and %d deny.\n\n",
		len(annotationsByName), n[supportExact]+n[supportDifferent], n[supportExact], n[supportDifferent],
		n[supportNoEffect], n[supportLeftOut], n[supportLost], n[supportDenied])
	readme.Generated(t, page, "annotations", counts+tableOf("annotation", "`", annotationSupportTable))
	readme.Generated(t, page, "keys", tableOf("key", "`", configMapKeySupportTable))
	readme.Generated(t, page, "defaults", tableOf("default", "", implicitDefaults))
}
