package fleet

import (
	"testing"
	"time"
)

// TestCrashOfAReadyFleetStopsTheRollout: Envoy is restarted inside its container, so its pod shows nothing.
func TestCrashOfAReadyFleetStopsTheRollout(t *testing.T) {
	s := newStaged(t)
	s.step("v2", false)
	s.step("v2", false)
	s.config.Install.Image = "v2"
	s.pod("new", "True", nil)
	s.objects["Pod/new"]["spec"] = at(s.objects[deploymentID], "spec", "template", "spec")
	plan := func(edit func(first, later *Survey)) map[string]Step {
		p := NewProvisioner(s.config)
		p.view.Store(new(View(s)))
		first, later := p.Survey(time.Now()), with("later", outdated("g"))
		first.Cluster = "first"
		edit(&first, &later)
		return PlanRollout([]Survey{first, later}, nil, false)
	}
	asItIs := func(_, _ *Survey) {}
	if got := said(plan(asItIs)); got != "first, later Rolling +g" {
		t.Fatalf("without a crash: %s", got)
	}
	s.config.LastCrash = func(_, _, uid string) string { return map[string]string{"new": "hung"}[uid] }
	if step := plan(asItIs)["first"]; step.Fleet.Failure != "the Envoy of pod new hung" || step.Start.Image != "v1" {
		t.Errorf("got %+v", step)
	}
	for _, c := range []struct {
		edit func(first, later *Survey)
		want string
	}{
		{asItIs, "first Stopped, later Queued first"},
		{func(_, l *Survey) { l.Cluster, l.Pending[0].Awaited = "a", true }, "a Queued first, first Stopped"},
		{func(f, _ *Survey) { f.Paused = true }, "first Paused, later Rolling +g"},
		{func(_, l *Survey) { l.Pending[0].Back = true }, "first, later Rolling +g"},
		{func(_, l *Survey) { l.Pending = nil }, "first, later"},
	} {
		if got := said(plan(c.edit)); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
	delete(s.objects, "Pod/new")
	if got := said(plan(asItIs)); got != "first, later Rolling +g" {
		t.Errorf("after the pod was deleted: %s", got)
	}
}
