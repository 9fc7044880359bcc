package promises

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/shard"
)

// TestEndpointsChangeWithoutAQuorum: two of three replicas are dead, so nothing can be committed. The survivor, which
// owns the namespace, still sends changed endpoints to the Envoys, even while a changed route waits for the quorum.
func TestEndpointsChangeWithoutAQuorum(t *testing.T) {
	long(t)
	slice := func(body string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, body)
		}))
		t.Cleanup(server.Close)
		_, port, _ := strings.Cut(strings.TrimPrefix(server.URL, "http://"), ":")
		return fmt.Sprintf(`apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: still-1, namespace: default, labels: {kubernetes.io/service-name: still}}
addressType: IPv4
ports: [{port: %s, protocol: TCP}]
endpoints: [{addresses: [127.0.0.1], conditions: {ready: true}}]
`, port)
	}
	service := "apiVersion: v1\nkind: Service\nmetadata: {name: still, namespace: default}\nspec: {ports: [{port: 8080}]}\n"
	r := start(t, map[string]string{"gateway.yaml": base, "service.yaml": service, "slice.yaml": slice("before"),
		"route.yaml": route("default", "r", "/r", "still")})
	r.until("the first endpoint serves", soon, func() bool { _, body := r.get("/r"); return body == "before" })

	survivor := r.ownerOf("default")
	pids := r.pids()
	r.dev.Signal(syscall.SIGSTOP) // dev would restart them
	defer r.dev.Signal(syscall.SIGCONT)
	for n, admin := range r.adminAddresses() {
		if name := fmt.Sprintf("replica-%d", n+1); !strings.HasPrefix(survivor, name+"-") {
			if err := syscall.Kill(pids[name], syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			r.until(name+" is dead", soon, func() bool { _, err := viewOf(admin); return err != nil })
		}
	}
	r.save("route.yaml", route("default", "r", "/moved", "still"))
	r.save("slice.yaml", slice("after"))
	took := r.until("the changed endpoint serves", soon, func() bool { _, body := r.get("/r"); return body == "after" })
	row(t, "endpoints changed without a quorum -> served", "%v", took)
}

// ownerOf returns the replica that owns a namespace. It first waits until every replica votes, no shard is being
// moved, and all replicas have applied this shard table: a replica that has not learned of its ownership before the
// quorum is lost never will. One that joins last may get no shard, since so little load is not worth moving.
func (r *rig) ownerOf(namespace string) (owner string) {
	r.t.Helper()
	r.until("every replica votes, and knows the shard table", soon, func() bool {
		v, err := r.view()
		if err != nil || slices.ContainsFunc(v.Replicas, func(x replicaView) bool { return x.Role == "Nonvoter" }) {
			return false
		}
		for _, s := range v.Shards {
			if s.Next != "" {
				return false
			}
			from, _ := strconv.ParseUint(s.From, 16, 64)
			to, _ := strconv.ParseUint(s.To, 16, 64)
			if shard.Contains(store.Shard{From: from, To: to}, namespace) {
				owner = s.Owner
			}
		}
		after, err := r.view() // the first view's index may be older than its shards
		behind := func(admin string) bool { return appliedBy(admin) < after.Index }
		return err == nil && len(v.Replicas) == 3 && owner != "" && !slices.ContainsFunc(r.adminAddresses(), behind)
	})
	return owner
}

// appliedBy returns the index that a replica itself has applied, or 0 if it does not answer. The index in its view
// would be the leader's.
func appliedBy(admin string) uint64 {
	resp, err := client.Get("http://" + admin + "/v1/hash")
	if err != nil {
		return 0
	}
	defer func() { _ = resp.Body.Close() }()
	var h struct {
		Index uint64 `json:"index"`
	}
	_ = json.NewDecoder(resp.Body).Decode(&h) // an unreadable response counts as index 0
	return h.Index
}
