package translation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Skipped describes the objects and files in the input that Fleetgate ignores.
type Skipped struct {
	Kinds map[string]int `json:"kinds,omitempty"` // number of objects by kind
	Files []string       `json:"files,omitempty"` // files that are not manifests
	// Charts is the number of Helm charts that the manifests install. The charts may contain routes, which are not
	// checked.
	Charts int `json:"charts,omitempty"`
}

// Notes returns the lines to print below the table of results: findings, a summary of skipped content, and hints.
func (t *Translation) Notes() (notes []string) {
	for _, f := range t.Findings {
		notes = append(notes, f.String())
	}
	if summary := t.Skipped.summary(); summary != "" {
		notes = append(notes, summary)
	}
	if n := t.Skipped.Charts; n > 0 {
		notes = append(notes, fmt.Sprintf("Not checked: the routes, if any, of %s that the manifests install.",
			pluralize(n, "Helm chart")))
	}
	if len(t.Experimental) > 0 {
		notes = append(notes, "A cluster needs the CRDs of the experimental channel for "+
			abbreviateList(t.Experimental)+".")
	}
	if len(t.lacking) > 0 {
		notes = append(notes, "If something else creates a missing object, name it with --assume: "+
			abbreviateList(t.lacking)+".")
	}
	return notes
}

func (s Skipped) summary() string {
	var parts []string
	kinds := slices.SortedFunc(maps.Keys(s.Kinds), func(a, b string) int {
		return cmp.Or(s.Kinds[b]-s.Kinds[a], strings.Compare(a, b))
	})
	objects := 0
	for _, n := range s.Kinds {
		objects += n
	}
	if objects > 0 {
		parts = append(parts, fmt.Sprintf("%s of other kinds (%s)", pluralize(objects, "object"), abbreviateList(kinds)))
	}
	if len(s.Files) > 0 {
		parts = append(parts, fmt.Sprintf("%s for other tools (%s)", pluralize(len(s.Files), "file"),
			abbreviateList(s.Files)))
	}
	if len(parts) == 0 {
		return ""
	}
	return "Skipped " + strings.Join(parts, " and ") + "."
}

func pluralize(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// abbreviateList joins the first few names with commas, and counts the rest.
func abbreviateList(names []string) string {
	const shown = 4
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}
