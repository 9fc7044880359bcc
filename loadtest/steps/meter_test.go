// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

func TestAnonymousMemoryIsRecordedWhereItIsKnown(t *testing.T) {
	subject := func(name string, anonymous int64) *study.Subject {
		return &study.Subject{Name: name, Usage: func(context.Context) (map[study.Role]study.Usage, error) {
			return map[study.Role]study.Usage{study.ControlPlane: {Memory: 9, Anonymous: anonymous, Replicas: 1}}, nil
		}}
	}
	step := stepFunc(func(ctx context.Context, b *study.Bench) error {
		m, err := newMeter(ctx, b)
		if err != nil {
			return err
		}
		return m.load(ctx, nil)
	})
	run, err := study.Run(t.Context(), study.Study{Needs: study.Gateway, Steps: []study.Planned{{Step: step}}},
		study.Options{Subjects: []*study.Subject{subject("local", 4), subject("remote", 0)}})
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, s := range run.Series {
		if s.Metric == "anonymous-memory" {
			got[s.Subject] = s.Values[0]
		}
	}
	if len(got) != 1 || got["local"] != 4 {
		t.Errorf("got %v", got)
	}
}
