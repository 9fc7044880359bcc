// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// watchEvent is what -w prints for a change, like a watch of Kubernetes.
type watchEvent[T any] struct {
	Type   string `json:"type"` // ADDED, MODIFIED or DELETED
	Object T      `json:"object"`
}

// watcher prints how the items of a list change.
type watcher[T any] struct {
	listing[T]
	a      *replicaClient
	format string
	scope  scope
	known  map[string]watched[T] // by identity
	widths []int                 // of the table's columns so far; nil = its head has not been printed
}

type watched[T any] struct {
	item T
	text string // what is shown of it
}

// watch prints items, and then their changes until ctx ends. It outlasts replicas that fail.
func (l listing[T]) watch(ctx context.Context, a *replicaClient, f *listFlags, s scope, items []T) error {
	w := watcher[T]{listing: l, a: a, format: f.format, scope: s}
	for {
		if err := w.print(w.update(items)); err != nil {
			return err
		}
		// Each answer has the whole list, so a long one is requested less often.
		pause := 200*time.Millisecond + time.Duration(len(items))*100*time.Microsecond
		outdated := false
		for err := errNotYet; err != nil; pause = time.Second {
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(pause):
			}
			if items, err = l.next(ctx, a, f); err != nil && ctx.Err() == nil && !outdated {
				outdated = true
				_, _ = fmt.Fprintln(a.err, "notice: the list may be out of date:", escape.Line(err.Error()))
			}
		}
		if outdated {
			_, _ = fmt.Fprintln(a.err, "notice: the list is up to date again")
		}
	}
}

// next returns the items, once they may have changed.
func (l listing[T]) next(ctx context.Context, a *replicaClient, f *listFlags) ([]T, error) {
	if l.page == "" { // a page may change while the view does not
		a.group.Wait = 10 * time.Second
	}
	v, err := a.view(ctx, l.query(f))
	switch {
	case err != nil: // the token may have expired
		a.group = client.Client{Timeout: a.group.Timeout}
		return nil, err
	case v.Edge == nil && (v.Leader == "" || v.Notice != ""): // what this replica does not know would look deleted
		return nil, errors.New(cmp.Or(v.Notice, errNoLeader.Error()))
	}
	return l.items(ctx, a, f, v)
}

// update records the current items, and returns how they differ from the previous ones.
func (w *watcher[T]) update(items []T) (events []watchEvent[T]) {
	before := w.known
	w.known = make(map[string]watched[T], len(items))
	for _, item := range items {
		id, now := w.identity(item), watched[T]{item, w.shown(item)}
		if old, ok := before[id]; !ok {
			events = append(events, watchEvent[T]{"ADDED", item})
		} else if old.text != now.text {
			events = append(events, watchEvent[T]{"MODIFIED", item})
		}
		w.known[id] = now
		delete(before, id)
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		events = append(events, watchEvent[T]{"DELETED", before[id].item})
	}
	return events
}

func (w *watcher[T]) identity(item T) string {
	if w.id != nil {
		return w.id(item)
	}
	var cluster, namespace string
	if w.at != nil {
		cluster, namespace = w.at(item)
	}
	return cluster + "/" + namespace + "/" + w.name(item)
}

// shown returns a text that changes when the output for an item does, but not with its age.
func (w *watcher[T]) shown(item T) string {
	if w.format == "" || w.format == "wide" {
		_, rows := w.table([]T{item}, time.Unix(0, 0), w.scope).Cells(w.scope.wide)
		return fmt.Sprintf("%q", rows)
	}
	text, _ := json.Marshal(item) // it was decoded from JSON
	return string(text)
}

func (w *watcher[T]) print(events []watchEvent[T]) (err error) {
	if w.format == "" || w.format == "wide" {
		return w.printRows(events)
	}
	for _, e := range events {
		if w.format == "yaml" {
			_, _ = fmt.Fprintln(w.a.out, "---")
		}
		if w.format == "name" {
			_, err = fmt.Fprintln(w.a.out, escape.Line(w.name(e.Object)))
		} else {
			err = printList(w.a.out, w.format, e, nil, "")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// printRows continues the table. Its columns only ever become wider.
func (w *watcher[T]) printRows(events []watchEvent[T]) error {
	var lines [][]string
	if w.widths == nil {
		head, _ := w.table(nil, w.a.now(), w.scope).Cells(w.scope.wide)
		lines, w.widths = append(lines, slices.Insert(head, 0, "EVENT")), make([]int, len(head)+1)
		w.widths[0] = len("MODIFIED")
	}
	for _, e := range events {
		_, rows := w.table([]T{e.Object}, w.a.now(), w.scope).Cells(w.scope.wide)
		for _, row := range rows {
			lines = append(lines, slices.Insert(row, 0, e.Type))
		}
	}
	for _, cells := range lines {
		for i, c := range cells {
			w.widths[i] = max(w.widths[i], utf8.RuneCountInString(c))
		}
	}
	for _, cells := range lines {
		for i, c := range cells {
			cells[i] = fmt.Sprintf("%-*s", w.widths[i], c)
		}
		if _, err := fmt.Fprintln(w.a.out, strings.TrimRight(strings.Join(cells, "   "), " ")); err != nil {
			return err
		}
	}
	return nil
}
