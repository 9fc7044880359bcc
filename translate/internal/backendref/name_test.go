package backendref

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestNamesRoundTrip writes each shape of a name by hand, as the releases have stored it.
func TestNamesRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	word := func() string { return pick("web", "a.b", "80", "server", "forward", "tcp", "x-mirror", "XBackend") }
	for range 5000 {
		want := Name{Kind: pick("Service", "XBackend", "ServiceImport"), Object: word(), Port: r.Int32N(65536),
			Consumer: pick("auto", "own-retry", "h2", "tcp", "udp")}
		target := strings.TrimPrefix(want.Kind+":"+want.Object, "Service:")
		parts := []string{target, fmt.Sprint(want.Port)}
		var policies []Policy
		suffix := ""
		switch pick("plain", "role", "mirror", "policies") {
		case "role":
			want.Role = pick("server", "forward")
			parts = append(parts, want.Role)
		case "mirror":
			want.Mirror, suffix = true, "-mirror"
		case "policies":
			for range 1 + r.IntN(2) {
				p := Policy{word(), word(), pick("", word())}
				want, policies = want.WithPolicy(p), append(policies, p)
				parts = append(parts, strings.TrimSuffix(p.Namespace+":"+p.Name+":"+p.Rule, ":"))
			}
		}
		text := strings.Join(append(parts, want.Consumer+suffix), "/")
		got, ok := Parse(text)
		if !ok || got != want || want.String() != text || !slices.Equal(slices.Collect(got.Policies()), policies) {
			t.Fatalf("%s: parsed as %#v, %v; want %#v, which is written as %s", text, got, ok, want, want)
		}
		whole, ok := Parse(target)
		if ok || whole != (Name{Kind: want.Kind, Object: want.Object}) || whole.String() != target ||
			TargetOf(text) != target {
			t.Fatalf("%s: parsed as %#v, %v; the target of %s is %s", target, whole, ok, text, TargetOf(text))
		}
		member, namespace, rest, ok := SplitClusterName("eu/shop/" + text)
		if !ok || member != "eu" || namespace != "shop" || rest != text {
			t.Fatalf("the cluster of %s: got %q, %q, %q, %v", text, member, namespace, rest, ok)
		}
	}
}

func TestOtherNamesAreNotValid(t *testing.T) {
	for _, text := range []string{"", "/", "web/80", "web/80/", "web//auto", "web/http/auto", "web/-1/auto",
		"web/65536/auto", "web/80/h3", "web/80/auto/east-west"} {
		if n, ok := Parse(text); ok {
			t.Errorf("%q is parsed as %#v", text, n)
		}
	}
}

var written string

func TestOnlyTheTextOfANameIsAllocated(t *testing.T) {
	allocations := testing.AllocsPerRun(10, func() {
		Parse("hash/HTTPRoute/cart")
		n, _ := Parse("ServiceImport:web/8080/shop:a/shop:b:rule/own-retry")
		for p := range n.Policies() {
			written = p.Name
		}
		written = n.String()
	})
	if allocations != 1 {
		t.Errorf("%v allocations, want 1", allocations)
	}
}
