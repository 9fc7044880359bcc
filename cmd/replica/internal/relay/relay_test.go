// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"bytes"
	"context"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
)

// replicas answer all calls alike, except the one named "hung".
type replicas map[string]group.Handler

func (r replicas) Handle(name string, h group.Handler)       { r[name] = h }
func (r replicas) HandleAction(name string, h group.Handler) { r[name] = h }

func (r replicas) CallLeader(context.Context, string, []byte) ([]byte, error) {
	return nil, group.ErrNoLeader
}

func (r replicas) Call(ctx context.Context, replica, name string, body []byte) ([]byte, error) {
	if replica == "hung" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return r[name](ctx, "", body)
}

func TestABodyArrivesWholeUntilItsRequestEnds(t *testing.T) {
	all, want := replicas{}, bytes.Repeat([]byte("0123456"), bodyChunkBytes/3)
	r := &Relay{Group: all}
	r.Handle(all)
	body, end := r.ShareBody(bytes.NewReader(want))
	if got, err := io.ReadAll(r.OpenBody(t.Context(), body)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d of %d bytes arrive: %v", len(got), len(want), err)
	}
	end()
	if _, err := io.ReadAll(r.OpenBody(t.Context(), body)); err == nil {
		t.Error("the body of a request that has ended looks empty")
	}
}

func TestGatherGivesUpOnAReaderThatIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count call.Call[[]string, int] = "count"
		all, replaced, renamed := replicas{}, atomic.Bool{}, group.Signal{}
		count.Handle(all, func(_ context.Context, clusters []string) (int, error) { return len(clusters), nil })
		r := &Relay{Group: all, WritersChanged: renamed.Wait, Reader: func(cluster string) string {
			if cluster == "c" && !replaced.Load() {
				return "hung"
			}
			return "well"
		}}
		go func() {
			synctest.Wait()
			replaced.Store(true)
			renamed.Fire()
		}()
		answers := Gather(t.Context(), r, count, []string{"a", "b", "c"}, slices.Clone)
		slices.SortFunc(answers, func(a, b Answer[int]) int { return a.Value - b.Value })
		if len(answers) != 2 || answers[0].Err == nil || answers[1].Err != nil || answers[1].Value != 2 {
			t.Errorf("the answers are %+v", answers)
		}
	})
}

func TestGatherWaitsForAReaderThatKeepsACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count call.Call[[]string, int] = "count"
		all, moved, renamed := replicas{}, atomic.Bool{}, group.Signal{}
		count.Handle(all, func(ctx context.Context, clusters []string) (int, error) {
			moved.Store(true)
			renamed.Fire()
			synctest.Wait()
			return len(clusters), ctx.Err()
		})
		r := &Relay{Group: all, WritersChanged: renamed.Wait, Reader: func(cluster string) string {
			if cluster == "a" && moved.Load() {
				return "other"
			}
			return "well"
		}}
		if got := Gather(t.Context(), r, count, []string{"a", "b"}, slices.Clone); got[0].Err != nil {
			t.Errorf("the answers are %+v", got)
		}
	})
}
