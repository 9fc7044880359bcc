// SPDX-License-Identifier: Apache-2.0

package judge

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/changes"
)

// script makes up the writes and the answers of tenant 0, whose door is open at first.
type script struct {
	*Judge
	now time.Time
}

func (s *script) write(setting Setting) {
	f := Fact{0, setting}
	if version, ok := s.Begin(f); ok {
		s.Written(f, version, s.now)
	}
}

func (s *script) wait(seconds int) { s.now = s.now.Add(time.Duration(seconds) * time.Second) }

func (s *script) answer(envoy string, p Probe, a Answer) {
	a.Sent = s.now
	s.Answered(envoy, s.Request(envoy, 0, p), a)
}

func (s *script) site(envoy string, version, backend int) {
	s.answer(envoy, Site, Answer{Status: 200, Route: "site", Version: version, Backend: backend})
}

func (s *script) status(envoy string, p Probe, status int) {
	s.answer(envoy, p, Answer{Status: status, Route: p.Route(), Version: 1, Backend: 1})
}

func (s *script) history(changes ...api.Change) {
	for i := range changes {
		changes[i].Namespace = "zero"
	}
	s.History(s.now, changes, []string{"zero"})
}

func TestRules(t *testing.T) {
	closeDoor := func(s *script) { s.write(Policy); s.status("a", Door, 401) }
	policy := func(action string) api.Change {
		return api.Change{Kind: "AccessPolicy", Name: DoorPolicy(2), Action: action}
	}
	route := func(from, to string) api.Change {
		return api.Change{Kind: "HTTPRoute", Name: "site", Action: api.Changed,
			Details: []changes.Difference{{Path: "rules[0].filters[0].responseHeaderModifier.set[0].value", Old: from, New: to}}}
	}
	for _, c := range []struct {
		name string
		want Rule // "" = none is broken
		run  func(*script)
	}{
		{"all changes arrive in time", "", func(s *script) {
			for _, setting := range Settings {
				s.write(setting)
			}
			s.wait(15)
			s.site("a", 1, 1)
			s.status("a", Door, 200)
			s.status("a", Candidate, 200)
			s.site("a", 2, 2)
			for _, p := range []Probe{Door, Candidate, Revoked, Stranger} {
				s.status("a", p, 401)
			}
			s.status("a", Keeper, 200)
			s.site("b", 1, 1) // each Envoy has its own past
		}},
		{"route goes back", WentBack, func(s *script) { s.write(Route); s.site("a", 2, 1); s.site("a", 1, 1) }},
		{"endpoint goes back", EndpointBack, func(s *script) { s.write(Endpoint); s.site("a", 1, 2); s.site("a", 1, 1) }},
		{"going back across a restart", WentBack, func(s *script) {
			s.write(Route)
			s.site("a", 2, 1)
			s.Excuse("a", Lost)
			s.Excuse("a", Late)
			s.site("a", 1, 1)
		}},
		{"going back is excused", "", func(s *script) {
			s.write(Route)
			s.site("a", 2, 1)
			s.Excuse("a", WentBack)
			s.site("a", 1, 1)
		}},
		{"only endpoints may go back", WentBack, func(s *script) {
			s.write(Route)
			s.write(Endpoint)
			s.site("a", 2, 2)
			s.Excuse("a", EndpointBack)
			s.site("a", 1, 1)
		}},
		{"door opens again", OpenRoute, func(s *script) { closeDoor(s); s.status("a", Door, 200) }},
		{"door opens while another Envoy lacks its policy", OpenRoute, func(s *script) {
			closeDoor(s)
			s.write(Policy) // it is refused, so an open door cannot pass for a newer version
			s.status("a", Door, 200)
		}},
		{"vault is open despite all excuses", OpenRoute, func(s *script) {
			for _, rule := range []Rule{Lost, Refused, Late, WentBack} {
				s.Excuse("a", rule)
			}
			s.answer("a", Stranger, Answer{Status: 200, Route: "site"})
		}},
		{"revoked password works", RevokedWorks, func(s *script) {
			s.write(Passwords)
			s.status("a", Candidate, 401)
			s.status("a", Revoked, 200)
		}},
		{"password is refused before it is revoked", WrongAnswer, func(s *script) { s.status("a", Candidate, 401) }},
		{"valid password is refused", WrongAnswer, func(s *script) { s.status("a", Keeper, 401) }},
		{"route is missing", WrongAnswer, func(s *script) { s.Excuse("a", Lost); s.status("a", Site, 404) }},
		{"another route answers", WrongAnswer, func(s *script) { s.answer("a", Door, Answer{Status: 200, Route: "site"}) }},
		{"another tenant answers", WrongAnswer, func(s *script) {
			s.answer("a", Site, Answer{Status: 200, Tenant: 1, Route: "site", Version: 1, Backend: 1})
		}},
		{"version was never written", WrongAnswer, func(s *script) { s.site("a", 2, 1) }},
		{"no answer", Lost, func(s *script) { s.answer("a", Site, Answer{Err: errors.New("refused")}) }},
		{"503 while another Envoy is excused", Lost, func(s *script) { s.Excuse("b", Lost); s.status("a", Site, 503) }},
		{"request from before the end of an excuse", "", func(s *script) {
			s.Excuse("a", Lost)(s.now.Add(time.Second))
			s.status("a", Site, 503)
		}},
		{"request after the end of an excuse", Lost, func(s *script) {
			s.Excuse("a", Lost)(s.now)
			s.status("a", Site, 503)
		}},
		{"only protected routes may refuse", Lost, func(s *script) { s.Excuse("a", Refused); s.status("a", Site, 503) }},
		{"protected route refuses", "", func(s *script) { s.Excuse("a", Refused); s.status("a", Keeper, 403) }},
		{"late route", Late, func(s *script) { s.write(Route); s.wait(16); s.write(Route); s.site("a", 1, 1) }},
		{"late policy", Late, func(s *script) { s.write(Policy); s.wait(16); s.status("a", Door, 200) }},
		{"late revocation", Late, func(s *script) { s.write(Passwords); s.wait(16); s.status("a", Candidate, 200) }},
		{"late route is first seen when it has arrived", Late, func(s *script) {
			s.write(Route)
			s.wait(16)
			s.site("a", 2, 1)
		}},
		{"time begins at the end of an excuse", "", func(s *script) {
			end := s.Excuse("a", Late)
			s.write(Route)
			s.wait(60)
			s.site("a", 1, 1)
			end(s.now)
			s.wait(15)
			s.site("a", 1, 1)
		}},
		{"late after an excuse", Late, func(s *script) {
			s.write(Route)
			s.Excuse("a", Late)(s.now)
			s.wait(16)
			s.site("a", 1, 1)
		}},
		{"time begins at the end of a hold", "", func(s *script) {
			end := s.Hold(Route)
			s.write(Route)
			s.wait(60)
			s.site("a", 1, 1)
			end(s.now)
			s.wait(15)
			s.site("a", 1, 1)
		}},
		{"endpoint waits with held routes", Late, func(s *script) {
			s.Hold(Route)
			s.write(Endpoint)
			s.wait(16)
			s.site("a", 1, 1)
		}},
		{"late by a tighter limit", Late, func(s *script) {
			s.write(Route)
			s.wait(4)
			s.site("a", 2, 1)
			s.Within(s.now, 3*time.Second)
		}},
		{"route changes during a pause", NotPaused, func(s *script) {
			s.Freeze(Route)
			s.write(Route)
			s.site("a", 2, 1)
		}},
		{"endpoint changes during a pause, and route after it", "", func(s *script) {
			thaw := s.Freeze(Route)
			s.write(Route)
			s.write(Endpoint)
			s.site("a", 1, 2)
			thaw()
			s.site("a", 2, 2)
		}},
		{"churn stays in its cluster", "", func(s *script) {
			s.Contained(s.now, Churn{Moves: map[string]int{"x": 3, "y": 0}, Lists: map[string]int{"x": 9}}, "x")
		}},
		{"leader changes for one cluster", Spread, func(s *script) { s.Contained(s.now, Churn{Leaders: 1}, "x") }},
		{"other cluster moves", Spread, func(s *script) { s.Contained(s.now, Churn{Moves: map[string]int{"y": 1}}, "x") }},
		{"other cluster is listed", Spread, func(s *script) {
			s.Contained(s.now, Churn{Lists: map[string]int{"y": 1}}, "x")
		}},
		{"shard moves in vain", NeedlessMove, func(s *script) {
			s.Unmoved(s.now, Churn{Moves: map[string]int{"x": 1}}, "x")
		}},
		{"history goes forward", "", func(s *script) {
			closeDoor(s)
			s.status("b", Door, 401)
			s.write(Policy)
			s.history(policy(api.Deleted), policy(api.Created), route("9", "10"))
		}},
		{"history lowers a version", WentBack, func(s *script) { s.history(route("10", "9")) }},
		{"history deletes a policy that exists", WentBack, func(s *script) { closeDoor(s); s.history(policy(api.Deleted)) }},
		{"history brings a policy back", WentBack, func(s *script) {
			closeDoor(s)
			s.status("b", Door, 401)
			s.write(Policy)
			s.history(policy(api.Created), policy(api.Deleted))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &script{New(1, []string{"a", "b"}, 15*time.Second), time.Unix(1e9, 0)}
			c.run(s)
			got := s.Verdict().Violations
			if c.want == "" && len(got) > 0 || c.want != "" && (len(got) != 1 || !strings.HasPrefix(got[0], string(c.want))) {
				t.Errorf("the violations are %q, want %q", got, c.want)
			}
			if s.Broken() {
				t.Error("the violations count again after the verdict")
			}
		})
	}
}

func TestWithoutALimitNothingIsLate(t *testing.T) {
	s := &script{New(1, []string{"a"}, 0), time.Unix(1e9, 0)}
	s.write(Route)
	mark := s.Mark()
	s.wait(3600)
	s.site("a", 1, 1)
	if s.Lacking(mark) == "" || s.Has("a", mark) {
		t.Error("an Envoy that lacks a change is not waited for")
	}
	s.site("a", 2, 1)
	if v := s.Verdict(); s.Lacking(mark) != "" || len(v.Violations) > 0 || v.Wait != time.Hour {
		t.Errorf("the verdict is %+v, and %q is lacking", v, s.Lacking(mark))
	}
}
