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

// watchEvent is what a list command with the -w flag prints for one change. It is modelled on a Kubernetes watch event.
type watchEvent[T any] struct {
	Type   string `json:"type"` // ADDED, MODIFIED or DELETED
	Object T      `json:"object"`
}

// listWatcher prints the changes to the items of a list.
type listWatcher[T any] struct {
	listing[T]
	client       *replicaClient
	format       string
	scope        scope
	lastItems    map[string]watchedItem[T] // the items of the last update, keyed by watcher.identity
	columnWidths []int                     // column widths so far; nil until the table header is printed
}

type watchedItem[T any] struct {
	item        T
	fingerprint string // the item's outputFingerprint
}

// watch prints the items, and then their changes until ctx ends. It keeps retrying when replicas fail.
func (l listing[T]) watch(ctx context.Context, a *replicaClient, f *listFlags, s scope, items []T) error {
	w := listWatcher[T]{listing: l, client: a, format: f.format, scope: s}
	for {
		if err := w.print(w.update(items)); err != nil {
			return err
		}
		// Each response holds the whole list, so a long list is polled less often.
		pause := 200*time.Millisecond + time.Duration(len(items))*100*time.Microsecond
		outdated := false
		for err := errNotYet; err != nil; pause = time.Second {
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(pause):
			}
			if items, err = l.pollItems(ctx, a, f); err != nil && ctx.Err() == nil && !outdated {
				outdated = true
				_, _ = fmt.Fprintln(a.err, "notice: the list may be out of date:", escape.Line(err.Error()))
			}
		}
		if outdated {
			_, _ = fmt.Fprintln(a.err, "notice: the list is up to date again")
		}
	}
}

// pollItems waits until the items may have changed, and returns them.
func (l listing[T]) pollItems(ctx context.Context, a *replicaClient, f *listFlags) ([]T, error) {
	// Long-poll only if the items come from the api.View. Items from another API path may change while the view does
	// not.
	if l.page == "" {
		a.group.Wait = 10 * time.Second
	}
	v, err := a.view(ctx, l.query(f))
	switch {
	case err != nil: // Reconnect, because the token may have expired.
		a.group = client.Client{Timeout: a.group.Timeout}
		return nil, err
	case v.Edge == nil && (v.Leader == "" || v.Notice != ""):
		// Return an error, because a replica without a leader may lack items, which would then be printed as deleted.
		return nil, errors.New(cmp.Or(v.Notice, errNoLeader.Error()))
	}
	return l.items(ctx, a, f, v)
}

// update records the current items, and returns the differences from the previous items.
func (w *listWatcher[T]) update(items []T) (events []watchEvent[T]) {
	before := w.lastItems
	w.lastItems = make(map[string]watchedItem[T], len(items))
	for _, item := range items {
		id, now := w.itemKey(item), watchedItem[T]{item, w.outputFingerprint(item)}
		if old, ok := before[id]; !ok {
			events = append(events, watchEvent[T]{"ADDED", item})
		} else if old.fingerprint != now.fingerprint {
			events = append(events, watchEvent[T]{"MODIFIED", item})
		}
		w.lastItems[id] = now
		delete(before, id)
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		events = append(events, watchEvent[T]{"DELETED", before[id].item})
	}
	return events
}

func (w *listWatcher[T]) itemKey(item T) string {
	if w.id != nil {
		return w.id(item)
	}
	var cluster, namespace string
	if w.at != nil {
		cluster, namespace = w.at(item)
	}
	return cluster + "/" + namespace + "/" + w.name(item)
}

// outputFingerprint returns a string for detecting changes: it differs whenever the output for an item differs,
// ignoring the item's age.
func (w *listWatcher[T]) outputFingerprint(item T) string {
	if w.format == "" || w.format == "wide" {
		_, rows := w.table([]T{item}, time.Unix(0, 0), w.scope).Cells(w.scope.wide)
		return fmt.Sprintf("%q", rows)
	}
	text, _ := json.Marshal(item) // cannot fail: the item was decoded from JSON
	return string(text)
}

func (w *listWatcher[T]) print(events []watchEvent[T]) (err error) {
	if w.format == "" || w.format == "wide" {
		return w.printRows(events)
	}
	for _, e := range events {
		if w.format == "yaml" {
			_, _ = fmt.Fprintln(w.client.out, "---")
		}
		if w.format == "name" {
			_, err = fmt.Fprintln(w.client.out, escape.Line(w.name(e.Object)))
		} else {
			err = printList(w.client.out, w.format, e, nil, "")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// printRows appends rows to the table. Columns may grow, but never shrink.
func (w *listWatcher[T]) printRows(events []watchEvent[T]) error {
	var lines [][]string
	if w.columnWidths == nil {
		head, _ := w.table(nil, w.client.now(), w.scope).Cells(w.scope.wide)
		lines, w.columnWidths = append(lines, slices.Insert(head, 0, "EVENT")), make([]int, len(head)+1)
		w.columnWidths[0] = len("MODIFIED")
	}
	for _, e := range events {
		_, rows := w.table([]T{e.Object}, w.client.now(), w.scope).Cells(w.scope.wide)
		for _, row := range rows {
			lines = append(lines, slices.Insert(row, 0, e.Type))
		}
	}
	for _, cells := range lines {
		for i, c := range cells {
			w.columnWidths[i] = max(w.columnWidths[i], utf8.RuneCountInString(c))
		}
	}
	for _, cells := range lines {
		for i, c := range cells {
			cells[i] = fmt.Sprintf("%-*s", w.columnWidths[i], c)
		}
		if _, err := fmt.Fprintln(w.client.out, strings.TrimRight(strings.Join(cells, "   "), " ")); err != nil {
			return err
		}
	}
	return nil
}
