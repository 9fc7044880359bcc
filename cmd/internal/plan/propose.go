package plan

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/translate/event"
)

// CheckSize returns an error if the files are too large for a plan. It is a quick check to run before the slow
// validation of the files.
func CheckSize(files gitops.Files) error {
	size, objects := 0, 0
	for _, f := range files {
		size += len(f.Data)
		if f.TooLarge || size > MaxBytes {
			return fmt.Errorf("the manifests are larger than %d MiB: pass fewer files with -f", MaxBytes>>20)
		}
		objects += bytes.Count(f.Data, []byte("\nkind:"))
		if objects > MaxObjects {
			return fmt.Errorf("the manifests have more than %d objects: pass fewer files with -f", MaxObjects)
		}
	}
	return nil
}

// Propose returns the change from the base manifests to the new ones: it applies the new manifests, and deletes the
// objects that only the base has. The Report lists the problems in the files, and has no cluster results yet.
func Propose(manifests, base *gitops.Contents) (Proposal, *Report, error) {
	p, r := Proposal{}, &Report{APIVersion: api.Version, Kind: "Plan", Invalid: []Refusal{}}
	r.addManifestProblems(manifests)
	r.Notes = append(r.Notes, unlistedChangeNotes(manifests, base)...)
	labels := map[event.Ref]map[string]string{}
	for _, o := range base.Objects {
		if ref := event.Of(o).Ref(); ref.Kind == "Namespace" || ref.Kind == "Gateway" {
			labels[ref] = o.GetLabels()
		}
	}
	size := 0
	for _, o := range slices.DeleteFunc(slices.Clone(manifests.Objects), isWorkload) {
		ref := event.Of(o).Ref()
		text, err := json.Marshal(o)
		if err != nil {
			return p, nil, fmt.Errorf("encoding %s: %w", ref, err)
		}
		next := Object{Kind: ref.Kind, JSON: text, Place: manifests.SourcePositions[ref]}
		if labels[ref] != nil && !isInvalidOrDeferred(manifests, ref) {
			next.Unlabel = removedKeys(labels[ref], o.GetLabels())
		}
		p.Objects, size = append(p.Objects, next), size+len(text)
	}
	p.Deleted = deletedObjects(manifests, base)
	if len(p.Deleted) > 0 && slices.ContainsFunc(r.Invalid, func(i Refusal) bool { return i.Object == "" }) {
		p.Deleted = nil
		r.Notes = append(r.Notes, "deletions are left out, because a file that cannot be read may hold the objects")
	}
	if n := len(p.Objects) + len(p.Deleted); n > MaxObjects || size > MaxBytes {
		return p, nil, fmt.Errorf("the change has %d objects of %d MiB, the limits are %d and %d MiB: pass fewer "+
			"files with -f", n, size>>20, MaxObjects, MaxBytes>>20)
	}
	return p, r, nil
}

// isWorkload reports whether an object is a Deployment or a Pod. Only `fleetgate dev` reads these kinds, so a plan
// leaves them out.
func isWorkload(o member.Object) bool {
	kind := event.Of(o).Kind
	return kind == "Deployment" || kind == "Pod"
}

func removedKeys(before, after map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(before)), func(key string) bool {
		_, kept := after[key]
		return kept
	})
}

// isInvalidOrDeferred reports whether an object is declared, but invalid or incomplete. The plan then leaves the
// cluster's version of the object unchanged.
func isInvalidOrDeferred(c *gitops.Contents, ref member.Ref) bool {
	return c.Refused[ref] || slices.ContainsFunc(c.Deferred, func(d gitops.Deferred) bool { return d.Ref == ref })
}

// deletedObjects returns the objects that base declares, and that the manifests neither declare nor use.
func deletedObjects(manifests, base *gitops.Contents) (out []event.Ref) {
	kept := map[member.Ref]bool{}
	for _, o := range manifests.Objects {
		kept[event.Of(o).Ref()] = true
	}
	var declared []member.Ref
	for _, o := range base.Objects {
		if ref := event.Of(o).Ref(); base.SourcePositions[ref] != "" && !isWorkload(o) {
			declared = append(declared, ref)
		}
	}
	for _, d := range base.Deferred {
		declared = append(declared, d.Ref)
	}
	for _, ref := range declared {
		if !kept[ref] && ref.Name != "" && !isInvalidOrDeferred(manifests, ref) {
			kept[ref], out = true, append(out, ref)
		}
	}
	return out
}

// addManifestProblems adds the invalid manifests to the report, and notes for the objects and files that only another
// tool can complete.
func (r *Report) addManifestProblems(c *gitops.Contents) {
	for _, p := range c.Problems {
		place := p.File
		if p.Line > 0 {
			place = fmt.Sprintf("%s:%d", p.File, p.Line)
		}
		r.Invalid = append(r.Invalid, Refusal{Object: p.Object, Part: p.Field, Place: place, Reason: "Invalid",
			Message: p.Message})
	}
	for _, d := range c.Deferred {
		name := "an object"
		if d.Ref.Name != "" {
			name = d.Ref.String()
		}
		r.Notes = append(r.Notes, fmt.Sprintf("%s is left as it is, because %s", name, d.Why))
	}
	for _, u := range c.Unrendered {
		r.Notes = append(r.Notes, u.File+": "+u.Message)
	}
	if c.Charts > 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("the objects of %d Helm charts are left as they are", c.Charts))
	}
}
