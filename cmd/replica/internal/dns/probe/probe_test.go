// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"
)

func TestWhatAnswers(t *testing.T) {
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	waiting, closing, gone := listen(), listen(), listen()
	_ = gone.Close()
	go func() {
		for conn, err := closing.Accept(); err == nil; conn, err = closing.Accept() {
			_ = conn.Close()
		}
	}()
	targets := []string{waiting.Addr().String(), closing.Addr().String(), gone.Addr().String()}
	p := Prober{Log: slog.New(slog.DiscardHandler), allowReserved: true, closeTimeout: 3 * time.Second}
	if got, err := p.probeAll(t.Context(), targets); err != nil || !slices.Equal(got, []bool{true, false, false}) {
		t.Errorf("%v, %v", got, err)
	}
	if (Prober{}).answers(t.Context(), targets[0]) {
		t.Error("a loopback address was probed")
	}
}

// voters fakes three voters in the cluster home.
type voters struct {
	reaches  func(target string) bool
	responds func(voter int, r Request) Result
	absent   int
	silent   []string
}

func (v voters) Connect(_ context.Context, targets []string) []Ballot {
	out := slices.Repeat([]Ballot{{Cluster: "home"}}, 3)
	for voter := range out[v.absent:] {
		for _, target := range targets {
			out[voter].Answers = append(out[voter].Answers, v.reaches(target))
		}
	}
	return out
}

func (v voters) Request(_ context.Context, requests []Request) [][]Result {
	out := make([][]Result, 3)
	for voter := range out[v.absent:] {
		for _, r := range requests {
			out[voter] = append(out[voter], v.responds(voter, r))
		}
	}
	return out
}

func (v voters) Silent(context.Context, []string) []string { return v.silent }

const away = "away/ns/gw"

func TestTheVotersOwnClusterProvesNothing(t *testing.T) {
	const own, other = "192.0.2.1:80", "192.0.2.2:80"
	for want, silent := range map[State][]string{Unreachable: nil, Dead: {away}} {
		var m Monitor
		m.SetTargets(map[string]string{own: "home/ns/gw", other: away})
		for range failuresUntilDead {
			m.Round(t.Context(), voters{reaches: func(target string) bool { return target == own }, silent: silent}, time.Now())
		}
		if got := m.Health(other).State; got != want {
			t.Errorf("with the silent fleets %v, the other cluster is %v", silent, got)
		}
	}
}

func TestVotersWithoutIPv6KillNoAddress(t *testing.T) {
	const v4, v6 = "192.0.2.1:80", "[2001:db8::1]:80"
	var m Monitor
	m.SetTargets(map[string]string{v4: away, v6: away})
	for range 10 {
		m.Round(t.Context(), voters{reaches: func(target string) bool { return target == v4 }}, time.Now())
	}
	if got := m.Health(v6); got != (Health{State: Unreachable}) {
		t.Errorf("%+v", got)
	}
}

func TestASilentVoterDoesNotAgree(t *testing.T) {
	const alive, other = "192.0.2.1:80", "192.0.2.2:80"
	var m Monitor
	m.SetTargets(map[string]string{alive: away, other: away})
	for range 10 {
		m.Round(t.Context(), voters{reaches: func(target string) bool { return target == alive }, absent: 2}, time.Now())
	}
	if got := m.Health(other); got.State != Unreachable {
		t.Errorf("%+v", got)
	}
}

func TestManyTargetsArePaced(t *testing.T) {
	const n = 10_000
	targets := map[string]string{}
	for i := range n {
		targets[fmt.Sprintf("198.18.%d.%d:80", i/256, i%256)] = away
	}
	var m Monitor
	m.SetTargets(targets)
	dead, now := "", time.Unix(1e9, 0)
	pass := func(rounds int) {
		for range rounds {
			now = now.Add(Interval)
			if got := m.Round(t.Context(), voters{reaches: func(target string) bool { return target != dead }}, now); got !=
				TargetsPerRound {
				t.Fatalf("a round has %d targets", got)
			}
		}
	}
	pass(n / TargetsPerRound)
	dead = "198.18.7.7:80"
	pass(n/TargetsPerRound + failuresUntilDead)
	for target := range targets {
		if got := m.Health(target).State; got != map[bool]State{false: Alive, true: Dead}[target == dead] {
			t.Fatalf("%s is %v", target, got)
		}
	}
}

func TestOneSilentRoundKillsNoAddress(t *testing.T) {
	const own, other = "192.0.2.1:80", "192.0.2.2:80"
	var m Monitor
	m.SetTargets(map[string]string{own: "home/ns/gw", other: away})
	const rounds = "....s..ss..sss" // Egress is blocked throughout, and the agents are silent in each round s.
	for i, round := range rounds {
		m.Round(t.Context(), voters{reaches: func(target string) bool { return target == own },
			silent: map[rune][]string{'s': {away}}[round]}, time.Now())
		if got := m.Health(other).State; (got == Dead) != (i == len(rounds)-1) {
			t.Fatalf("after %s, the address is %v", rounds[:i+1], got)
		}
	}
}
