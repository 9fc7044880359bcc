// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
)

// A shape describes a body that repeats a value under a name. In both, "#" stands for a counter.
type shape struct {
	format      string
	name, value []string
	nameRepeats int
	repeats     int // of the value's text
	count       int // of values
}

var (
	formats = []string{"list", "object", "nested", "form", "xml", "multipart", "graphql", "JSON as a form",
		"nested XML", "query"}
	pieces = append(strings.Split(`1aA#;|&$'"(){}[]<>/\.,=-*@%+:é`+"`\n ", ""), "select ", " or ", "cat ", "on", "%27",
		"&#39;", "/*", "${", "http://", "..", "İ")
)

func (s shape) call() *authv3.CheckRequest {
	counted := func(text []string, repeats, i int) string {
		all := strings.Repeat(strings.Join(text, ""), repeats)
		return strings.ReplaceAll(all[:min(len(all), 4<<10)], "#", strconv.FormatInt(int64(i), 36))
	}
	join := func(separator string, item func(name, value string) string) string {
		var items []string
		for i, size := 0, 0; i < s.count && size < 8<<10; i++ {
			items = append(items, item(counted(s.name, s.nameRepeats, i), counted(s.value, s.repeats, i)))
			size += len(items[i])
		}
		return strings.Join(items, separator)
	}
	inJSON := func(_, value string) string {
		if _, err := strconv.ParseUint(value, 10, 64); err == nil {
			return value
		}
		return strconv.Quote(value)
	}
	inXML := func(_, value string) string { return strings.NewReplacer("&", "&amp;", "<", "&lt;").Replace(value) }
	const form = "application/x-www-form-urlencoded"
	name := strconv.Quote(counted(s.name, s.nameRepeats, 0))
	switch s.format {
	case "list":
		return typedCall("{"+name+":["+join(",", inJSON)+"]}", "application/json")
	case "JSON as a form":
		return typedCall("["+join(",", inJSON)+"]", form)
	case "object":
		return typedCall("{"+name+":{"+join(",", func(_, v string) string { return strconv.Quote(v) + ":1" })+"}}",
			"application/json")
	case "nested":
		return typedCall(strings.Repeat("[", s.nameRepeats)+join(",", inJSON)+strings.Repeat("]", s.nameRepeats),
			"application/json")
	case "form", "query":
		escape := strings.NewReplacer("&", "%26", "%", "%25").Replace
		pair := func(n, v string) string { return strings.TrimSuffix(escape(n)+"="+escape(v), "=") }
		if s.format == "query" {
			return callOf("/?"+strings.NewReplacer("#", "%23", " ", "+", "\n", "%0a").Replace(join("&", pair)), "")
		}
		return typedCall(join("&", pair), form)
	case "xml":
		return typedCall("<a>"+join("<b/>", inXML)+"</a>", "text/xml")
	case "nested XML":
		return typedCall(strings.Repeat("<a>", s.nameRepeats)+join("", inXML)+strings.Repeat("x</a>", s.nameRepeats),
			"text/xml")
	case "multipart":
		return typedCall(join("", func(n, v string) string {
			return "--b\r\nContent-Disposition: form-data; name=\"" + url.PathEscape(n) + "\"\r\n\r\n" + v + "\r\n"
		})+"--b--\r\n", "multipart/form-data; boundary=b")
	}
	return requestOf("POST /graphql\nContent-Type: application/json\n\n" +
		`{"query":` + strconv.Quote("{a(b:["+join("", func(_, v string) string { return strconv.Quote(v) })+"])}") + "}")
}

func (s shape) size() int {
	r := s.call().Attributes.Request.Http
	return len(r.RawBody) + len(r.Path)
}

func (s shape) mutate(d *rand.Rand) shape {
	edit := func(text []string) []string {
		i := d.IntN(len(text) + 1)
		return slices.Concat(text[:i], []string{pieces[d.IntN(len(pieces))]}[:d.IntN(2)], text[min(len(text), i+d.IntN(2)):])
	}
	switch sizes := []int{1, 2, 8, 30, 115, 330, 990}; d.IntN(6) {
	case 0:
		s.name = edit(s.name)
	case 1:
		s.nameRepeats = sizes[d.IntN(len(sizes))]
	case 2:
		s.repeats, s.count = sizes[d.IntN(len(sizes))], sizes[d.IntN(len(sizes))]
	default:
		s.value = edit(s.value)
	}
	return s
}

// TestMeasureCostlyBodies searches by hill climbing for the bodies that take the most CPU time for their size. The
// short form cannot trust timings, and requires only that no check fails.
func TestMeasureCostlyBodies(t *testing.T) {
	measuring, steps := os.Getenv("FLEETGATE_MEASURE") == "1", 2
	if measuring {
		steps = 40
	}
	s, d := newServer(RuleFiles{}), rand.New(rand.NewPCG(1, 0))
	const wildcard = `"maxBody": 131072, "exemptIn": {"": {"arguments:json.*.password": [0]}}` // as in the manual
	// share returns the fraction of its time budget that a body takes. The budget is 50 ms plus 30 ms for each KiB.
	share := func(of shape) float64 {
		call := of.call()
		runtime.GC()
		before := cpuMilliseconds()
		if reason := s.reasonUnder(wildcard, "a", call); reason == failed.reason {
			t.Errorf("the check of %q fails", fmt.Sprint(of))
		}
		return (cpuMilliseconds() - before) / (50 + 30*float64(of.size())/1024)
	}
	for _, format := range formats {
		best, highest := shape{format, []string{"a"}, []string{"1"}, 115, 1, 990}, 0.0
		if format == "form" || format == "query" {
			best.nameRepeats, best.value = 1, nil
		}
		for next, step := best, 0; step < steps; next, step = best.mutate(d).mutate(d), step+1 {
			if got := share(next); got > highest {
				best, highest = next, got
			}
		}
		if !measuring {
			continue
		}
		median := slices.Sorted(slices.Values([]float64{share(best), share(best), share(best)}))[1]
		t.Logf("%.2f of the allowance for %d bytes: %q", median, best.size(), fmt.Sprint(best))
		if median > 1 {
			t.Errorf("a body of the format %s takes more than its allowance", format)
		}
	}
}

func TestTheRuleSetScansEachKeyOnce(t *testing.T) {
	s := newServer(RuleFiles{Before: ruleFile(t, `
SecRule ARGS_NAMES "@contains long" "id:1,phase:2,pass,nolog,tag:OWASP_CRS,setvar:tx.scans=+1"
SecRule TX:scans "!@eq 1" "id:2,phase:2,deny"
SecRule ARGS:json.long.989 "@eq 7" "id:3,phase:2,deny"`)})
	if got := s.reason("a", callOf("/", `{"long":[`+strings.Repeat("1,", 989)+"7]}")); got != "3" {
		t.Errorf("the reason is %q", got)
	}
}
