// SPDX-License-Identifier: Apache-2.0

package report

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

func newReport(t *testing.T, runs ...*result.Run) *Report {
	t.Helper()
	r, err := New(runs)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func text(t *testing.T, write func(*bytes.Buffer) error) string {
	t.Helper()
	var b bytes.Buffer
	if err := write(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// To view the page of the sample runs, set FLEETGATE_PAGE to the file in which to store it.
func TestPageShowsEachStudyAndNeedsNoOtherFile(t *testing.T) {
	interrupted := fanout(4)
	interrupted.Partial = "interrupted"
	r := newReport(t, routes(1), routes(2), routes(3), interrupted, failover(5))
	page := text(t, func(b *bytes.Buffer) error { return r.HTML(b) })
	if path := os.Getenv("FLEETGATE_PAGE"); path != "" {
		if err := os.WriteFile(path, []byte(page), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{
		"route-probe, 3 runs", "loadtest run route-probe --against envoy-gateway", "AMD EPYC 7B13",
		"envoy-gateway 1.9.1",
		"Partial: the run ended early: interrupted", "~ routes^", "contention", "leader killed after",
		"The harness itself",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page does not show %q", want)
		}
	}
	order := `(?s)<h2>Wins and losses.*Fleetgate wins: .*<h2>Scaling.*<svg.*<h2>Tables.*<table>`
	if !regexp.MustCompile(order).MatchString(page) ||
		strings.Index(page, "<table>") < strings.LastIndex(page, "<svg") {
		t.Error("the page does not show wins and losses, then plots, then tables")
	}
	if found := regexp.MustCompile(`https?:|src=|url\(|@import|<link|NaN|Inf|ZgotmplZ`).FindString(page); found != "" {
		t.Errorf("the page has %q", found)
	}
}

// A logarithmic axis that begins at 0 would have an infinite number of ticks.
func TestAxisOfZerosHasTicks(t *testing.T) {
	for _, log := range []bool{true, false} {
		a := axis{log: log}
		a.span([]float64{0, 0})
		if len(a.ticks()) < 2 {
			t.Errorf("log %v: %+v has the ticks %v", log, a, a.ticks())
		}
	}
}
