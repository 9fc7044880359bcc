package nginx

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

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

func TestEverythingDocumentedHasAVerdict(t *testing.T) {
	want, got := documented(t, "testdata/annotations.txt"), slices.Sorted(maps.Keys(annotationsByName))
	for _, name := range slices.Concat(want, got) {
		if slices.Contains(want, name) != slices.Contains(got, name) {
			t.Errorf("the annotation %s is only in the table, or only in the user guide", name)
		}
	}
	for _, key := range documented(t, "testdata/keys.txt") {
		if _, known := lookupConfigMapKey(key); !known {
			t.Errorf("the key %s has no verdict", key)
		}
	}
}

var fateNames = map[supportLevel]string{supportDenied: "denies", supportLost: "not converted",
	supportNoEffect:  "no effect",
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
	all := slices.Clone(annotationSupportTable)
	for i, e := range all {
		if slices.Contains(annotationsNoticeableWhenDropped, e.names) {
			all[i].note += ". The report lists it as a difference"
		}
	}
	for _, e := range annotationsByName {
		n[e.support]++
	}
	counts := fmt.Sprintf("Of the %d annotations that ingress-nginx v1.15 documents, %d are converted: %d exactly, "+
		"and %d with a difference.\n%d need no conversion, %d are not converted, and %d deny.\n\n",
		len(annotationsByName), n[supportExact]+n[supportDifferent], n[supportExact], n[supportDifferent],
		n[supportNoEffect], n[supportLost], n[supportDenied])
	all = append(all, removedAnnotations)
	readme.Generated(t, page, "annotations", counts+tableOf("annotation", "`", all))
	readme.Generated(t, page, "keys", tableOf("key", "`", configMapKeySupportTable))
	readme.Generated(t, page, "defaults", tableOf("default", "", implicitDefaults))
}
