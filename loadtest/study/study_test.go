// SPDX-License-Identifier: Apache-2.0

package study

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// count is a step that records increasing numbers at regular intervals.
type count struct {
	To    int
	Every time.Duration
	Fails bool
}

func (c *count) Estimate() time.Duration { return time.Duration(c.To) * c.Every }

func (c *count) Run(ctx context.Context, b *Bench) error {
	for i := range c.To {
		select {
		case <-time.After(c.Every):
		case <-ctx.Done():
			return nil
		}
		b.Record("requests", map[string]int{"routes": 10}, float64(i))
		b.Progress(float64(i+1) / float64(c.To))
	}
	if c.Fails {
		return errors.New("the gate is closed")
	}
	return nil
}

var counting = Kinds{
	"count": {Needs: Nothing, New: func() Step { return &count{To: 3, Every: time.Second} }},
	"knock": {Needs: Gateway, New: func() Step { return &count{To: 2, Every: time.Second} }},
	"anew":  {Needs: Fresh, New: func() Step { return &count{To: 2, Every: time.Second} }},
}

func parse(t *testing.T, text string) Study {
	t.Helper()
	s, err := Parse("some/numbers.yaml", []byte(text), counting)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestParse(t *testing.T) {
	s := parse(t, "about: Can it count?\nsteps:\n- count\n- count: {to: 5, every: 10ms}\nquick:\n- knock: {to: 1}\n")
	if s.Name != "numbers" || s.About != "Can it count?" || s.Needs != Gateway {
		t.Errorf("%+v", s)
	}
	if full, quick := s.Estimate(false), s.Estimate(true); full != 3050*time.Millisecond || quick != time.Second {
		t.Errorf("estimates are %v and %v", full, quick)
	}
}

func TestParseNamesTheLineAndWhatIsAllowed(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"unknown field of a study": {"about: x\nstep: []",
			`numbers.yaml:2: a study has no field "step": it has about, alone, quick, steps`},
		"unknown kind": {"steps:\n- count\n- conut: {to: 1}",
			`numbers.yaml:3: "conut" is not a kind of step: use one of anew, count, knock`},
		"unknown field of a step": {"steps:\n- count:\n    too: 1",
			`numbers.yaml:3: count has no field "too": it has every, fails, to`},
		"wrong type": {"steps:\n- count: {to: many}",
			`numbers.yaml:2: to of count takes one whole number, not "many"`},
		"a list for one number": {"steps:\n- count:\n    every: 1s\n    to: [200, 800]",
			"numbers.yaml:4: to of count takes one whole number, not a list: write the step once for each value"},
		"a duration without a unit": {"steps:\n- count: {every: 5}", "every of count takes one duration, such as 30s"},
		"steps that are no list":    {"steps: count", `numbers.yaml:1: steps of a study takes a list of steps, not "count"`},
		"no steps":                  {"about: x", "numbers.yaml:1: a study needs steps: a list of anew, count, knock"},
		"a value where fields go":   {"steps:\n- count: 7", "numbers.yaml:2: count takes fields: every, fails, to"},
		"empty":                     {"", "numbers.yaml is empty"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Parse("numbers.yaml", []byte(c.text), counting)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %s", err, c.want)
			}
		})
	}
}

func TestRunMeasuresEachSubject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var heard []Progress
		run, err := Run(t.Context(), parse(t, "steps: [knock, count]"), Options{
			Subjects: []*Subject{{Name: "ours", Version: "1"}, {Name: "theirs", Version: "2"}},
			Progress: func(p Progress) { heard = append(heard, p) },
		})
		if err != nil || run.Partial != "" || run.Seconds != 10 || run.Versions["theirs"] != "2" {
			t.Errorf("%v, %+v", err, run)
		}
		if len(run.Series) != 2 || run.Series[1].Subject != "theirs" || len(run.Series[1].Values) != 5 ||
			run.Series[1].At[0] != 6 {
			t.Errorf("%+v", run.Series)
		}
		if first, last := heard[0], heard[len(heard)-1]; first.Left != 10*time.Second || last.Left > time.Second ||
			last.Subject != "theirs" {
			t.Errorf("progress went from %+v to %+v", first, last)
		}
	})
}

func TestRunKeepsWhatWasMeasuredUntilTheInterrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		run, err := Run(ctx, parse(t, "steps: [count]"), Options{})
		if err == nil || run.Partial != "interrupted" || len(run.Series) != 1 || len(run.Series[0].Values) != 1 {
			t.Errorf("%v, %+v", err, run)
		}
	})
}

func TestRunSaysWhichStepFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run, err := Run(t.Context(), parse(t, "steps: [count: {fails: true}, count]"), Options{})
		if err == nil || run.Partial != "count: the gate is closed" || len(run.Series[0].Values) != 3 {
			t.Errorf("%v, %+v", err, run)
		}
	})
}

func TestRunGoesOnWithoutAPeerThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run, err := Run(t.Context(), parse(t, "steps: [knock, count: {fails: true}]"), Options{
			Subjects: []*Subject{{Name: "a", Peer: true}, {Name: "b", Peer: true}},
		})
		if err != nil || run.Partial != "" || len(run.Series) != 2 {
			t.Errorf("%v, %+v", err, run)
		}
		if len(run.Notes) != 2 || run.Notes[0] != "a was measured only in part: count: the gate is closed" {
			t.Errorf("notes %q", run.Notes)
		}
	})
}

func TestRunRefusesWhatItCannotDo(t *testing.T) {
	if _, err := Run(t.Context(), parse(t, "steps: [count]"), Options{Quick: true}); err == nil ||
		!strings.Contains(err.Error(), "no quick form") {
		t.Error(err)
	}
	if _, err := Run(t.Context(), parse(t, "steps: [knock]"), Options{}); err == nil ||
		!strings.Contains(err.Error(), "needs a Gateway") {
		t.Error(err)
	}
}

func TestTimeLeftOfASlowStep(t *testing.T) {
	for name, c := range map[string]struct {
		elapsed time.Duration
		done    float64
		want    time.Duration
		known   bool
	}{
		"within the estimate":           {20 * time.Second, 0, 40 * time.Second, true},
		"late, with a pace":             {10 * time.Minute, 0.25, 30 * time.Minute, true},
		"late, without a pace":          {10 * time.Minute, 0, 0, false},
		"goes on after it reported all": {20 * time.Second, 1, 40 * time.Second, true},
		"late after it reported all":    {10 * time.Minute, 1, 0, false},
	} {
		if got, known := left(time.Minute, c.elapsed, c.done); got != c.want || known != c.known {
			t.Errorf("%s: got %v, %v, want %v, %v", name, got, known, c.want, c.known)
		}
	}
}

func TestSetSaysWhatAFieldTakes(t *testing.T) {
	s := parse(t, "steps: [count]")
	if err := s.Set("to", "[1, 2]"); err == nil || !strings.Contains(err.Error(), "to of count takes one whole number") {
		t.Errorf("a list: %v", err)
	}
	if err := s.Set("to", "7"); err != nil || s.Estimate(false) != 7*time.Second {
		t.Errorf("a number: %v, and the estimate is %v", err, s.Estimate(false))
	}
}
