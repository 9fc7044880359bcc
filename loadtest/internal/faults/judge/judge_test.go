// SPDX-License-Identifier: Apache-2.0

package judge

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"maps"
	"net/url"
	"strings"
	"syscall"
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
	f := TenantSetting{0, setting}
	if version, ok := s.BeginWrite(f); ok {
		s.EndWrite(f, version, s.now)
	}
}

func (s *script) wait(seconds int) { s.now = s.now.Add(time.Duration(seconds) * time.Second) }

func (s *script) answer(envoy string, p Probe, a Answer) {
	a.Sent = s.now
	s.CheckAnswer(envoy, s.Request(envoy, 0, p), a)
}

func (s *script) site(envoy string, version, backend int) {
	s.answer(envoy, ProbeOpenRoute, Answer{Status: 200, Route: "site", Version: version, Backend: backend})
}

func (s *script) status(envoy string, p Probe, status int) {
	s.answer(envoy, p, Answer{Status: status, Route: p.Route(), Version: 1, Backend: 1})
}

func (s *script) fail(err error) {
	s.answer("a", ProbeOpenRoute, Answer{Err: &url.Error{Op: "Get", Err: err}})
}

var routeDeletion = Effect{Before: 401, After: []int{404}, Meanwhile: []int{500}, Protected: true}

func (s *script) deleteRoute() *Witness {
	w := s.Follow("route", routeDeletion)
	s.BeginDeletion(w)
	s.EndDeletion(s.now, w)
	return w
}

func (s *script) witness(envoy string, w *Witness, statuses ...int) {
	for _, status := range statuses {
		s.CheckWitness(envoy, w, Answer{Sent: s.now, Status: status})
	}
}

func (s *script) history(changes ...api.Change) {
	for i := range changes {
		changes[i].Namespace = "zero"
	}
	s.CheckHistory(s.now, changes, []string{"zero"})
}

func TestRules(t *testing.T) {
	closeDoor := func(s *script) { s.write(Policy); s.status("a", ProbeToggledRoute, 401) }
	policy := func(action string) api.Change {
		return api.Change{Kind: "AccessPolicy", Name: ToggledPolicyName(2), Action: action}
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
			s.status("a", ProbeToggledRoute, 200)
			s.status("a", ProbeNextRevoked, 200)
			s.site("a", 2, 2)
			for _, p := range []Probe{ProbeToggledRoute, ProbeNextRevoked, ProbeRevokedUser, ProbeAnonymous} {
				s.status("a", p, 401)
			}
			s.status("a", ProbeValidUser, 200)
			s.site("b", 1, 1) // each Envoy has its own past
		}},
		{"route goes back", VersionRegressed, func(s *script) { s.write(Route); s.site("a", 2, 1); s.site("a", 1, 1) }},
		{"endpoint goes back", EndpointRegressed,
			func(s *script) { s.write(Endpoint); s.site("a", 1, 2); s.site("a", 1, 1) }},
		{"going back across a restart", VersionRegressed, func(s *script) {
			s.write(Route)
			s.site("a", 2, 1)
			s.SuspendRule("a", RequestLost)
			s.SuspendRule("a", LateChange)
			s.site("a", 1, 1)
		}},
		{"going back is excused", "", func(s *script) {
			s.write(Route)
			s.site("a", 2, 1)
			s.SuspendRule("a", VersionRegressed)
			s.site("a", 1, 1)
		}},
		{"only endpoints may go back", VersionRegressed, func(s *script) {
			s.write(Route)
			s.write(Endpoint)
			s.site("a", 2, 2)
			s.SuspendRule("a", EndpointRegressed)
			s.site("a", 1, 1)
		}},
		{"door opens again", OpenRoute, func(s *script) { closeDoor(s); s.status("a", ProbeToggledRoute, 200) }},
		{"door opens while another Envoy lacks its policy", OpenRoute, func(s *script) {
			closeDoor(s)
			s.write(Policy) // it is refused, so an open door cannot pass for a newer version
			s.status("a", ProbeToggledRoute, 200)
		}},
		{"vault is open despite all excuses", OpenRoute, func(s *script) {
			for _, rule := range []Rule{RequestLost, ValidUserDenied, LateChange, VersionRegressed} {
				s.SuspendRule("a", rule)
			}
			s.answer("a", ProbeAnonymous, Answer{Status: 200, Route: "site"})
		}},
		{"revoked password works", RevokedPasswordWorks, func(s *script) {
			s.write(Passwords)
			s.status("a", ProbeNextRevoked, 401)
			s.status("a", ProbeRevokedUser, 200)
		}},
		{"password is refused before it is revoked", WrongAnswer, func(s *script) { s.status("a", ProbeNextRevoked, 401) }},
		{"valid password is refused", WrongAnswer, func(s *script) { s.status("a", ProbeValidUser, 401) }},
		{"route is missing", WrongAnswer,
			func(s *script) { s.SuspendRule("a", RequestLost); s.status("a", ProbeOpenRoute, 404) }},
		{"another route answers", WrongAnswer,
			func(s *script) { s.answer("a", ProbeToggledRoute, Answer{Status: 200, Route: "site"}) }},
		{"another tenant answers", WrongAnswer, func(s *script) {
			s.answer("a", ProbeOpenRoute, Answer{Status: 200, Tenant: 1, Route: "site", Version: 1, Backend: 1})
		}},
		{"version was never written", WrongAnswer, func(s *script) { s.site("a", 2, 1) }},
		{"no answer", RequestLost, func(s *script) { s.answer("a", ProbeOpenRoute, Answer{Err: errors.New("refused")}) }},
		{"503 while another Envoy is excused", RequestLost,
			func(s *script) { s.SuspendRule("b", RequestLost); s.status("a", ProbeOpenRoute, 503) }},
		{"request from before the end of an excuse", "", func(s *script) {
			s.SuspendRule("a", RequestLost)(s.now.Add(time.Second))
			s.fail(syscall.ECONNREFUSED)
			s.fail(syscall.ECONNRESET)
			s.fail(io.EOF)
		}},
		{"request after the end of an excuse", RequestLost, func(s *script) {
			s.SuspendRule("a", RequestLost)(s.now)
			s.fail(syscall.ECONNREFUSED)
		}},
		{"503 during a restart", RequestLost,
			func(s *script) { s.SuspendRule("a", RequestLost); s.status("a", ProbeOpenRoute, 503) }},
		{"403 during a restart", RequestLost,
			func(s *script) { s.SuspendRule("a", RequestLost); s.status("a", ProbeValidUser, 403) }},
		{"timeout during a restart", RequestLost,
			func(s *script) { s.SuspendRule("a", RequestLost); s.fail(context.DeadlineExceeded) }},
		{"bad certificate during a restart", RequestLost,
			func(s *script) { s.SuspendRule("a", RequestLost); s.fail(x509.UnknownAuthorityError{}) }},
		{"timeout while Envoy hangs", "",
			func(s *script) { s.SuspendRule("a", RequestTimedOut); s.fail(context.DeadlineExceeded) }},
		{"reset while only the agent is stopped", RequestLost, func(s *script) {
			s.SuspendRule("a", ValidUserDenied)
			s.answer("a", ProbeValidUser, Answer{Err: syscall.ECONNRESET})
		}},
		{"only protected routes may refuse", RequestLost,
			func(s *script) { s.SuspendRule("a", ValidUserDenied); s.status("a", ProbeOpenRoute, 503) }},
		{"protected route refuses", "",
			func(s *script) { s.SuspendRule("a", ValidUserDenied); s.status("a", ProbeValidUser, 403) }},
		{"late route", LateChange, func(s *script) { s.write(Route); s.wait(16); s.write(Route); s.site("a", 1, 1) }},
		{"late policy", LateChange, func(s *script) { s.write(Policy); s.wait(16); s.status("a", ProbeToggledRoute, 200) }},
		{"late revocation", LateChange,
			func(s *script) { s.write(Passwords); s.wait(16); s.status("a", ProbeNextRevoked, 200) }},
		{"late route is first seen when it has arrived", LateChange, func(s *script) {
			s.write(Route)
			s.wait(16)
			s.site("a", 2, 1)
		}},
		{"time begins at the end of an excuse", "", func(s *script) {
			end := s.SuspendRule("a", LateChange)
			s.write(Route)
			s.wait(60)
			s.site("a", 1, 1)
			end(s.now)
			s.wait(15)
			s.site("a", 1, 1)
		}},
		{"late after an excuse", LateChange, func(s *script) {
			s.write(Route)
			s.SuspendRule("a", LateChange)(s.now)
			s.wait(16)
			s.site("a", 1, 1)
		}},
		{"time begins at the end of a hold", "", func(s *script) {
			end := s.AllowLate(Route)
			s.write(Route)
			s.wait(60)
			s.site("a", 1, 1)
			end(s.now)
			s.wait(15)
			s.site("a", 1, 1)
		}},
		{"endpoint waits with held routes", LateChange, func(s *script) {
			s.AllowLate(Route)
			s.write(Endpoint)
			s.wait(16)
			s.site("a", 1, 1)
		}},
		{"a policy's removal may wait", "", func(s *script) {
			s.AllowLate(PolicyRemovals)
			closeDoor(s)
			s.status("b", ProbeToggledRoute, 401)
			s.write(Policy)
			s.wait(16)
			s.status("a", ProbeToggledRoute, 401)
		}},
		{"a new policy waits with the removals", LateChange, func(s *script) {
			s.AllowLate(PolicyRemovals)
			s.write(Policy)
			s.wait(16)
			s.status("a", ProbeToggledRoute, 200)
		}},
		{"late by a tighter limit", LateChange, func(s *script) {
			s.write(Route)
			s.wait(4)
			s.site("a", 2, 1)
			s.CheckLongestWait(s.now, 3*time.Second)
		}},
		{"route changes during a pause", ChangeDuringPause, func(s *script) {
			s.FreezeVersions(Route)
			s.write(Route)
			s.site("a", 2, 1)
		}},
		{"endpoint changes during a pause, and route after it", "", func(s *script) {
			thaw := s.FreezeVersions(Route)
			s.write(Route)
			s.write(Endpoint)
			s.site("a", 1, 2)
			thaw()
			s.site("a", 2, 2)
		}},
		{"deletion arrives in time", "", func(s *script) {
			w := s.deleteRoute()
			s.wait(15)
			s.witness("a", w, 401, 500, 404)
			s.witness("b", w, 401)
		}},
		{"late deletion", LateChange, func(s *script) { w := s.deleteRoute(); s.wait(16); s.witness("a", w, 401) }},
		{"deletion stays half done", LateChange,
			func(s *script) { w := s.deleteRoute(); s.wait(16); s.witness("a", w, 500) }},
		{"deleted route comes back", VersionRegressed, func(s *script) { s.witness("a", s.deleteRoute(), 404, 401) }},
		{"route outlives its policy despite all excuses", OpenRoute, func(s *script) {
			w := s.deleteRoute()
			s.AllowLate(Deletions)
			s.SuspendRule("a", VersionRegressed)
			s.witness("a", w, 200)
		}},
		{"route vanishes before its deletion", WrongAnswer,
			func(s *script) { s.witness("a", s.Follow("route", routeDeletion), 404) }},
		{"route fails before its deletion", RequestLost,
			func(s *script) { s.witness("a", s.Follow("route", routeDeletion), 500) }},
		{"time begins at the confirmation of a deletion", "", func(s *script) {
			w := s.deleteRoute()
			end := s.AllowLateDeletion(w)
			s.wait(60)
			s.witness("a", w, 401)
			end(s.now)
			s.wait(15)
			s.witness("a", w, 404)
		}},
		{"another deletion waits with a held one", LateChange, func(s *script) {
			s.AllowLateDeletion(s.deleteRoute())
			s.AllowLate(Settings...)
			w := s.deleteRoute()
			s.wait(16)
			s.witness("a", w, 401)
		}},
		{"a restart does not pass for a closed listener", "", func(s *script) {
			w := s.Follow("CA", Effect{Before: 200, After: []int{NoResponse}})
			s.BeginDeletion(w)
			s.SuspendRule("a", RequestLost)
			s.CheckWitness("a", w, Answer{Sent: s.now, Err: syscall.ECONNREFUSED})
			s.witness("a", w, 200)
		}},
		{"history deletes what the study has deleted", "", func(s *script) {
			s.NoteDeleted("accesspolicies", "x")
			s.history(api.Change{Kind: "AccessPolicy", Name: "x", Action: api.Deleted})
		}},
		{"history deletes a route with its policy", VersionRegressed, func(s *script) {
			s.NoteDeleted("accesspolicies", "x")
			s.history(api.Change{Kind: "HTTPRoute", Name: "x", Action: api.Deleted})
		}},
		{"churn stays in its cluster", "", func(s *script) {
			s.CheckContained(s.now, Churn{Moves: map[string]int{"x": 3, "y": 0}, Lists: map[string]int{"x": 9}}, "x")
		}},
		{"retries back off", "", func(s *script) { s.CheckLoad(s.now, "x", 1000, 100, 20*time.Second) }},
		{"retries flood", APIFlooded, func(s *script) { s.CheckLoad(s.now, "x", 1001, 100, 20*time.Second) }},
		{"leader changes for one cluster", FaultSpread,
			func(s *script) { s.CheckContained(s.now, Churn{LeaderChanges: 1}, "x") }},
		{"other cluster moves", FaultSpread,
			func(s *script) { s.CheckContained(s.now, Churn{Moves: map[string]int{"y": 1}}, "x") }},
		{"other cluster is listed", FaultSpread, func(s *script) {
			s.CheckContained(s.now, Churn{Lists: map[string]int{"y": 1}}, "x")
		}},
		{"shard moves in vain", NeedlessMove, func(s *script) {
			s.CheckNoMoves(s.now, Churn{Moves: map[string]int{"x": 1}}, "x")
		}},
		{"history goes forward", "", func(s *script) {
			closeDoor(s)
			s.status("b", ProbeToggledRoute, 401)
			s.write(Policy)
			s.history(policy(api.Deleted), policy(api.Created), route("9", "10"))
		}},
		{"history lowers a version", VersionRegressed, func(s *script) { s.history(route("10", "9")) }},
		{"history deletes a policy that exists", VersionRegressed,
			func(s *script) { closeDoor(s); s.history(policy(api.Deleted)) }},
		{"history brings a policy back", VersionRegressed, func(s *script) {
			closeDoor(s)
			s.status("b", ProbeToggledRoute, 401)
			s.write(Policy)
			s.history(policy(api.Created), policy(api.Deleted))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &script{New(1, []string{"a", "b"}, 15*time.Second), time.Unix(1e9, 0)}
			c.run(s)
			got := s.TakeVerdict().Violations
			if c.want == "" && len(got) > 0 || c.want != "" && (len(got) != 1 || !strings.HasPrefix(got[0], string(c.want))) {
				t.Errorf("the violations are %q, want %q", got, c.want)
			}
			if s.HasViolationsBesides() {
				t.Error("the violations count again after the verdict")
			}
		})
	}
}

func TestWithoutALimitNothingIsLate(t *testing.T) {
	s := &script{New(1, []string{"a"}, 0), time.Unix(1e9, 0)}
	s.write(Route)
	mark := s.NewestVersions()
	s.wait(3600)
	s.site("a", 1, 1)
	if s.DescribeMissing(mark) == "" || s.HasVersions("a", mark) {
		t.Error("an Envoy that lacks a change is not waited for")
	}
	s.site("a", 2, 1)
	if v := s.TakeVerdict(); s.DescribeMissing(mark) != "" || len(v.Violations) > 0 || v.LongestWait != time.Hour {
		t.Errorf("the verdict is %+v, and %q is lacking", v, s.DescribeMissing(mark))
	}
}

func TestAHeldRemovalOfAPolicyIsNotWaitedFor(t *testing.T) {
	s := &script{New(1, []string{"a"}, 0), time.Unix(1e9, 0)}
	end := s.AllowLate(PolicyRemovals)
	s.write(Policy)
	if s.DescribeMissing(s.NewestVersions()) == "" {
		t.Error("a new policy is not waited for")
	}
	s.status("a", ProbeToggledRoute, 401)
	s.write(Policy)
	if missing := s.DescribeMissing(s.NewestVersions()); missing != "" {
		t.Errorf("during the hold: %s", missing)
	}
	end(s.now)
	if s.DescribeMissing(s.NewestVersions()) == "" {
		t.Error("the removal is not waited for after the hold")
	}
}

func TestALateChangeIsFollowedUntilItArrives(t *testing.T) {
	s := &script{New(1, []string{"a", "b"}, 15*time.Second), time.Unix(1e9, 0)}
	s.write(Route)
	for range 40 {
		s.wait(1)
		s.site("a", 1, 1)
		s.site("b", 1, 1)
	}
	s.wait(1)
	s.site("a", 2, 1)
	if s.HasViolationsBesides(LateChange) {
		t.Error("a late change counts as another violation")
	}
	got := s.TakeVerdict().Violations
	if len(got) != 2 || !strings.Contains(got[0], "arrived after 41.0 s") ||
		!strings.Contains(got[1], "still missing after 40.0 s") {
		t.Errorf("the violations are %q", got)
	}
}

func TestLossesAreCountedByCauseSinceTheReset(t *testing.T) {
	s := &script{New(1, []string{"a"}, 0), time.Unix(1e9, 0)}
	s.status("a", ProbeOpenRoute, 503)
	s.ResetCounts()
	s.SuspendRule("a", RequestLost)
	for _, err := range []error{syscall.ECONNREFUSED, syscall.ECONNREFUSED, io.EOF} {
		s.fail(err)
	}
	v := s.TakeVerdict()
	if v.Requests != 3 || !maps.Equal(v.Lost, map[string]int{"refused": 2, "reset": 1}) || len(v.Violations) != 1 {
		t.Errorf("the verdict is %+v, want three losses, and the violation from before the reset", v)
	}
}
