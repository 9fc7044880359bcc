// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// TestWatchPrintsOnlyChanges, and takes neither a failure nor a view without a leader for a deletion.
func TestWatchPrintsOnlyChanges(t *testing.T) {
	view := func(leader string, routes ...api.Route) *api.View {
		return &api.View{APIVersion: api.Version, Leader: leader, Routes: routes}
	}
	shop := api.Route{Kind: "HTTPRoute", Namespace: "a", Name: "shop"}
	twin, renamed, unseen := shop, shop, shop
	twin.Namespace, renamed.Hostnames, unseen.Index = "b", []string{"shop.example"}, 7
	answers := make(chan *api.View, 6)
	for _, v := range []*api.View{view("r", shop, twin), nil, view(""), view("r", unseen, twin), view("r", renamed)} {
		answers <- v
	}
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		select {
		case <-req.Context().Done():
		case v := <-answers:
			if v == nil {
				w.WriteHeader(http.StatusInternalServerError)
			}
			_ = json.NewEncoder(w).Encode(v)
		}
	}))
	defer replica.Close()

	ctx, interrupt := context.WithTimeout(t.Context(), 2*time.Minute)
	defer interrupt()
	printed, out := io.Pipe()
	var notices strings.Builder
	code := -1
	go func() {
		code = run(ctx, []string{"route", "list", "-w", "--server", replica.URL, "--timeout", "1m"},
			terminal{out: out, err: &notices, now: time.Now, getenv: func(string) string { return "" }})
		_ = out.Close()
	}()
	var got []string
	for lines := bufio.NewScanner(printed); lines.Scan(); {
		got = append(got, strings.Join(strings.Fields(lines.Text())[:5], " "))
		if len(got) == 5 {
			interrupt()
		}
	}
	want := `EVENT NAMESPACE KIND NAME HOSTNAMES
ADDED a HTTPRoute shop *
ADDED b HTTPRoute shop *
MODIFIED a HTTPRoute shop shop.example
DELETED b HTTPRoute shop *`
	if strings.Join(got, "\n") != want || code != exitFine {
		t.Errorf("exit code %d after\n%s\nwant\n%s", code, strings.Join(got, "\n"), want)
	}
	if text := notices.String(); strings.Count(text, "out of date") != 1 || strings.Count(text, "up to date") != 1 {
		t.Errorf("want one notice of the outage, and one of its end:\n%s", text)
	}
}
