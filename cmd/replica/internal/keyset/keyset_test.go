package keyset

import (
	"crypto/x509"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// newSet returns the keys of a new group.
func newSet(t *testing.T) *Set {
	t.Helper()
	dir := t.TempDir()
	must(pki.NewAuthorities(dir))
	entries := map[string][]byte{SealEntry: seal.Generate()}
	for _, f := range must(os.ReadDir(dir)) {
		entries[f.Name()] = must(os.ReadFile(filepath.Join(dir, f.Name())))
	}
	return must(Parse(entries))
}

// rotate returns s, and all sets of a rotation that begins with it.
func rotate(s *Set, n Name) []*Set {
	sets := []*Set{s, must(s.Begin(n, time.Unix(1, 0)))}
	for last := sets[1]; last.Key != ""; sets = append(sets, last) {
		last = must(last.Advance(7, time.Unix(2, 0)))
	}
	return sets
}

// accepts reports whether the holder of one set accepts what the holder of another seals or signs.
func accepts(t *testing.T, reader, writer *Set, n Name) bool {
	t.Helper()
	if n == Seal {
		_, err := reader.Ring.Open(must(writer.Ring.Seal([]byte("x"), nil)), nil)
		return err == nil
	}
	dir := t.TempDir()
	for name, text := range writer.Entries {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cert, _, err := must(pki.NewAuthority(dir, string(n))).Issue(dir, "leaf", nil, nil, false, true)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(reader.Entries[n.CertificateEntry()])
	_, err = must(pki.ParseCertificates(must(os.ReadFile(cert))))[0].Verify(x509.VerifyOptions{Roots: roots})
	return err == nil
}

// TestEachStepWorksWithTheOneBefore rotates each key twice. In the end, the old key no longer works.
func TestEachStepWorksWithTheOneBefore(t *testing.T) {
	s := newSet(t)
	for _, n := range slices.Concat(Names, Names) {
		sets := rotate(s, n)
		for i, next := range sets[1:] {
			before := sets[i]
			if !accepts(t, next, before, n) || !accepts(t, before, next, n) {
				t.Errorf("%s: phases %q and %q do not work together", n, before.Phase, next.Phase)
			}
			if !next.CanReplace(before) || before.CanReplace(next) {
				t.Errorf("%s: phase %q does not follow %q", n, next.Phase, before.Phase)
			}
		}
		last := sets[len(sets)-1]
		for _, other := range Names {
			if got := accepts(t, last, s, other); got != (other != n) || len(last.Keys[other]) != 1 {
				t.Errorf("after rotating %s, the earlier key %s is accepted: %v, keys %v", n, other, got, last.Keys[other])
			}
		}
		s = last
	}
}

func TestRestoredKeysAreNotOverwritten(t *testing.T) {
	first := newSet(t)
	sets := rotate(first, Seal)
	if last := sets[len(sets)-1]; last.CanReplace(first) || last.CanReplace(newSet(t)) {
		t.Error("a set replaces one with other keys")
	}
}

func TestOneOfTwoStepsFromTheSameSetWins(t *testing.T) {
	s := newSet(t)
	a, b := rotate(s, Seal)[1], rotate(s, Peers)[1]
	if a.CanReplace(b) == b.CanReplace(a) {
		t.Errorf("each follows the other: %v", a.CanReplace(b))
	}
}

func TestFleetsLearnOfAnAuthorityAfterTheReplicas(t *testing.T) {
	var got []int
	for _, s := range rotate(newSet(t), Proxies) {
		got = append(got, len(must(pki.ParseCertificates(s.FleetBundle()))))
	}
	if want := []int{1, 1, 2, 2, 1, 1}; !slices.Equal(got, want) {
		t.Errorf("fleets trust %v authorities, want %v", got, want)
	}
}

func TestRotationsThatAreRefused(t *testing.T) {
	s := newSet(t)
	if _, err := s.Begin("root", time.Now()); err == nil {
		t.Error("an unknown key is rotated")
	}
	if _, err := rotate(s, Seal)[1].Begin(Peers, time.Now()); err == nil || !strings.Contains(err.Error(), "rotate seal") {
		t.Errorf("a second rotation: %v", err)
	}
}

func TestDamagedEntriesAreNamed(t *testing.T) {
	s := newSet(t)
	for _, c := range [][2]string{{SealEntry, "x"}, {"peers-ca.key", ""}, {StateEntry, "{"},
		{"proxies-ca.crt", string(s.Entries["peers-ca.crt"])},
		{StateEntry, `{"key":"seal","phase":"later"}`}, {StateEntry, `{"key":"seal","phase":"trust"}`}} {
		entries := maps.Clone(s.Entries)
		entries[c[0]] = []byte(c[1])
		if _, err := Parse(entries); err == nil || !strings.Contains(err.Error(), c[0]) {
			t.Errorf("%s is %.40q: %v", c[0], c[1], err)
		}
	}
}

func TestWhoHoldsARotationUp(t *testing.T) {
	base := newSet(t)
	sealing, peers, proxies := rotate(base, Seal), rotate(base, Peers), rotate(base, Proxies)
	behind := func(v *Survey) { v.Replicas["a"] = Report{Version: base.Version} }
	noEdge := func(v *Survey) { v.Edges["far"] = nil }
	lagging := func(v *Survey) { v.Replicas["b"].Proxies[0].Done = false }
	for _, c := range []struct {
		name   string
		set    *Set
		change func(*Survey)
		want   string
	}{
		{"nobody", sealing[1], func(*Survey) {}, ""},
		{"a replica with the earlier set", peers[1], behind, "replica a: it does not have"},
		{"an absent replica", peers[3], func(v *Survey) { v.Replicas["a"] = Report{Problem: "no answer"} }, "a: no answer"},
		{"absent edge replicas", proxies[1], noEdge, "edge replicas of cluster far"},
		{"edge replicas do not know the peers' authority", peers[1], noEdge, ""},
		{"an edge replica without a report", sealing[3], func(v *Survey) { v.Edges["far"]["f"] = Report{} }, "replica f of"},
		{"a proxy without the new trust", sealing[1], lagging, "proxy p of Gateway home/ns/gw: it has not ack"},
		{"a proxy with an old certificate", proxies[2], lagging, "proxy p of Gateway home/ns/gw: it has not conn"},
		{"a proxy of a fleet that is not concerned", sealing[1], func(v *Survey) { lagging(v); v.Fleets = nil }, ""},
		{"an absent proxy", proxies[2], func(v *Survey) { v.Fleets["far/ns/gw"] = []string{"q"} }, "q of Gateway far"},
		{"a second stream", proxies[2], func(v *Survey) { v.Replicas["a"].Proxies[0].Done = false }, "proxy p"},
		{"old values", sealing[3], func(v *Survey) { v.Resealed = 0 }, "not resealed"},
		{"a replica behind the log", sealing[3], func(v *Survey) { v.Resealed = 10 }, "resealed values"},
	} {
		confirms := func() Report {
			return Report{Version: c.set.Version, Served: 9, Proxies: []Proxy{{"home/ns/gw", "p", true}}}
		}
		v := Survey{Replicas: map[string]Report{"a": confirms(), "b": confirms()}, Resealed: 9,
			Edges:  map[string]map[string]Report{"far": {"e": {Version: c.set.Version}}},
			Fleets: map[string][]string{"home/ns/gw": {"p"}}}
		c.change(&v)
		if got := strings.Join(c.set.DescribeUnconfirmed(v), "\n"); !strings.Contains(got, c.want) ||
			(got == "") != (c.want == "") {
			t.Errorf("%s: it waits for %q, want %q", c.name, got, c.want)
		}
	}
}
