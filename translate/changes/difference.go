// SPDX-License-Identifier: Apache-2.0

package changes

import "strings"

// Difference is one line of a comparison.
type Difference struct {
	Type string `json:"type,omitempty"` // one of the constants below; empty for any other change
	Path string `json:"path,omitempty"` // path of the field; empty if the line is not about one field
	Text string `json:"text"`           // the line without its path
	// Old and New are the values, or summaries of them. Each is empty if there is no value, or if the value is too long
	// to show.
	Old string `json:"old,omitempty"`
	New string `json:"new,omitempty"`
}

// The values of Difference.Type.
const (
	Added         = "Added"
	Removed       = "Removed"
	Replaced      = "Replaced" // Old has become New
	NewProblem    = "NewProblem"
	SolvedProblem = "SolvedProblem"
	OfPolicy      = "OfPolicy" // an AccessPolicy or a TrafficPolicy was added, removed or changed
)

// String returns the difference as one line of text: its path, if any, and its Text.
func (d Difference) String() string {
	if d.Path == "" {
		return d.Text
	}
	return d.Path + ": " + d.Text
}

// Lines returns each difference as one line of text.
func Lines(all []Difference) (out []string) {
	for _, d := range all {
		out = append(out, d.String())
	}
	return out
}

// added returns the difference for a new field or list item. value may be empty.
func added(path, value string) Difference {
	return Difference{Type: Added, Path: path, Text: strings.TrimSpace("added " + value), New: value}
}

// removed is like added, for a field or an item that is gone.
func removed(path, value string) Difference {
	return Difference{Type: Removed, Path: path, Text: strings.TrimSpace("removed " + value), Old: value}
}
