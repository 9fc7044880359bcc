package promises

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// shardOf returns the shard of a namespace and the replica that compiles it, as an operator finds them.
func (r *rig) shardOf(namespace string) (id uint64, owner string) {
	r.t.Helper()
	out, code := r.ask(r.adminAddresses()[0], "shard", "list", "-n", namespace, "-o", "json")
	var list struct {
		Items []struct {
			ID    uint64
			Owner string
		}
	}
	if err := json.Unmarshal([]byte(out), &list); code != 0 || err != nil || len(list.Items) != 1 {
		r.t.Fatalf("shard list: exit code %d, %v\n%s", code, err, out)
	}
	return list.Items[0].ID, list.Items[0].Owner
}

// TestShardsMoveWithoutLosingAChange: an operator moves the shard of a namespace to another replica, and then drains
// that replica. Meanwhile, a route in the namespace changes continuously. Every change goes live, and no request is
// lost.
func TestShardsMoveWithoutLosingAChange(t *testing.T) {
	long(t)
	steady := func(weight int) string { return route("default", "steady", "/", fmt.Sprint("web=", weight)) }
	r := start(t, map[string]string{"gateway.yaml": inputsGateway, "backends.yaml": backend("default", "web"),
		"route.yaml": steady(1)})
	r.waitLive("default", "steady", 1, soon)
	l := fire(r.port, 4, 100, 0)
	generation := 1
	during := func(args ...string) {
		t.Helper()
		type answer struct {
			out  string
			code int
		}
		done := make(chan answer, 1)
		go func() {
			defer close(done)
			out, code := r.ask(r.adminAddresses()[0], args...)
			done <- answer{out, code}
		}()
		for {
			generation++
			r.save("route.yaml", steady(generation))
			r.waitLive("default", "steady", int64(generation), soon)
			select {
			case a := <-done:
				if a.code != 0 {
					t.Fatalf("%s: exit code %d\n%s", strings.Join(args, " "), a.code, a.out)
				}
				return
			default:
			}
		}
	}
	id, first := r.shardOf("default")
	v := r.awaitView()
	second := v.Replicas[0].ID
	if second == first {
		second = v.Replicas[1].ID
	}
	during("shard", "move", fmt.Sprint(id), second)
	if _, owner := r.shardOf("default"); owner != second {
		t.Errorf("the shard was moved from %s to %s, and %s has it", first, second, owner)
	}
	during("replica", "drain", second)
	if _, owner := r.shardOf("default"); owner == second {
		t.Errorf("%s is drained, and still has the shard", second)
	}
	during("replica", "drain", second, "--undo")
	sent, bad, why := l.end()
	t.Logf("%d changes and %d requests while shards moved", generation, sent)
	if bad > 0 {
		t.Errorf("%d of %d requests were not answered with 200: %v", bad, sent, why)
	}
}
