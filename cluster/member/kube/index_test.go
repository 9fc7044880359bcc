package kube

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// secretRequests counts the requests for Secrets that a client sends.
type secretRequests struct {
	next http.RoundTripper

	reads, ownWatches atomic.Int64 // by name
	shared            atomic.Int64 // lists and watches of metadata
	unnamed           atomic.Int64 // for the data of Secrets that they do not name
}

func (c *secretRequests) RoundTrip(r *http.Request) (*http.Response, error) {
	named := r.URL.Query().Get("fieldSelector") != ""
	switch {
	case !strings.HasSuffix(r.URL.Path, "/secrets"):
	case named && apiserver.IsWatch(r):
		c.ownWatches.Add(1)
	case named:
		c.reads.Add(1)
	case strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadata"):
		c.shared.Add(1)
	default:
		c.unnamed.Add(1)
	}
	return c.next.RoundTrip(r)
}

func countSecretRequests(c *rest.Config) (*rest.Config, *secretRequests) {
	counts := &secretRequests{}
	c.Wrap(func(next http.RoundTripper) http.RoundTripper { counts.next = next; return counts })
	return c, counts
}

func secretRefs(n int) (refs []member.Ref) {
	for i := range n {
		refs = append(refs, member.Ref{Kind: "Secret", Namespace: "default", Name: fmt.Sprint("s", i)})
	}
	return refs
}

// awaitAnswers waits for an event of each object.
func awaitAnswers(v *apiserver.View, refs []member.Ref) {
	for _, ref := range refs {
		v.Until("the answer for "+ref.Name, func() bool { _, ok := v.Last[ref.String()]; return ok })
	}
}

// setSecret creates or changes a Secret, and waits until the source has delivered that version.
func setSecret(s *apiserver.Server, v *apiserver.View, name, value string) {
	s.Apply(secretPath(name), strings.Replace(secret(name), `"v"`, fmt.Sprintf("%q", value), 1))
	v.Until(name+" with "+value, func() bool {
		o, ok := v.Last["Secret default/"+name].Object.(*corev1.Secret)
		return ok && string(o.Data["k"]) == value
	})
}

// manySecrets checks, with the rights of deploy/rbac.yaml, that requested Secrets share one watch, and that each costs
// one read at the start and one for each change, however many there are.
func manySecrets(t *testing.T, s *apiserver.Server) {
	s.Install(t, "rbac.yaml")
	s.Apply(secretPath("s0"), secret("s0"))
	for _, n := range []int{20, 200} {
		config, counts := countSecretRequests(s.Config(apiserver.FleetgateToken))
		src, v := follow(t, config)
		v.Synced()
		costs := func(what string, reads int, do func()) {
			t.Helper()
			before := counts.reads.Load()
			do()
			if counts.reads.Load()-before != int64(reads) {
				t.Errorf("%s among %d: %d reads, want %d", what, n, counts.reads.Load()-before, reads)
			}
		}
		refs := secretRefs(n + 1)
		costs("the start", n, func() { src.Request(refs[:n], nil); awaitAnswers(v, refs[:n]) })
		costs("one more", 1, func() { src.Request(refs[n:], nil); awaitAnswers(v, refs[n:]) })
		costs("a late one", 1, func() { setSecret(s, v, "s1", "late") })
		costs("a renewal, after a change of another", 1, func() {
			s.Apply(secretPath(fmt.Sprint("other", n)), secret(fmt.Sprint("other", n)))
			setSecret(s, v, "s0", fmt.Sprint("renewed", n))
		})
		costs("a deletion", 1, func() {
			s.Remove(secretPath("s1"))
			v.Until("the deletion", func() bool { return v.Gone("Secret default/s1") })
		})
		v.Until("the author of the renewal", func() bool { return v.Last["Secret default/s0"].By == "somebody" })
		if counts.ownWatches.Load() != 0 || counts.unnamed.Load() != 0 || counts.shared.Load() > 3 {
			t.Errorf("%d Secrets: %d watches by name, %d of all data, %d of metadata; want 0, 0 and at most 3", n,
				counts.ownWatches.Load(), counts.unnamed.Load(), counts.shared.Load())
		}
		if p := src.Problems(); len(p) > 0 || v.Has(fmt.Sprint("Secret default/other", n)) {
			t.Errorf("%d Secrets: one that was not requested was delivered, or there are problems: %v", n, p)
		}
		src.Request(nil, refs)
		s.WaitFor("that no Secret is kept", func() bool {
			src.mu.Lock()
			defer src.mu.Unlock()
			return len(src.kept[kindOf("Secret")].objects) == 0
		})
	}
}

// manySecretsRestricted checks that many Secrets are followed if RBAC allows them in only one namespace, and that those
// of other namespaces are reported as denied.
func manySecretsRestricted(t *testing.T, s *apiserver.Server) {
	const rbac = "/apis/rbac.authorization.k8s.io/v1/"
	s.Install(t, "rbac.yaml")
	s.Remove(rbac + "clusterrolebindings/fleetgate-references")
	s.Apply(rbac+"namespaces/default/rolebindings/references", `{"apiVersion":"rbac.authorization.k8s.io/v1",`+
		`"kind":"RoleBinding","metadata":{"name":"references","namespace":"default"},"roleRef":{"kind":"ClusterRole",`+
		`"apiGroup":"rbac.authorization.k8s.io","name":"fleetgate-references"},`+
		`"subjects":[{"kind":"ServiceAccount","name":"fleetgate","namespace":"fleetgate-system"}]}`)
	config, counts := countSecretRequests(s.Config(apiserver.FleetgateToken))
	src, v := follow(t, config)
	s.WaitFor("the new rights", func() bool {
		secrets := src.api.metadata.Resource(corev1.SchemeGroupVersion.WithResource("secrets"))
		_, all := secrets.List(t.Context(), metav1.ListOptions{})
		_, own := secrets.Namespace("default").List(t.Context(), metav1.ListOptions{})
		return apierrors.IsForbidden(all) && own == nil
	})
	refs := secretRefs(2 * sharedWatchThreshold)
	src.Request(refs, nil)
	awaitAnswers(v, refs)
	setSecret(s, v, "s1", "late")
	if p := src.Problems(); len(p) > 0 || counts.ownWatches.Load() != 0 {
		t.Errorf("%d watches by name, problems %v; want none", counts.ownWatches.Load(), p)
	}
	src.Request([]member.Ref{{Kind: "Secret", Namespace: "kube-system", Name: "s"}}, nil)
	v.Until("that a Secret may not be read", func() bool { return v.Last["Secret kube-system/s"].Denied })
}

// idleRunner returns a runner with an index of n requested Secrets, all read at version 1. Its followers send nothing.
func idleRunner(t *testing.T, n int) (*runner, *index) {
	src, err := New(kubeclient.Cluster{Name: "c", Connect: apiserver.Fake(t, http.NotFound)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := &runner{Source: src, ctx: ctx, single: map[member.Ref]*follower{}, indexes: map[place]*index{}}
	t.Cleanup(r.running.Wait)
	src.Request(secretRefs(n), nil)
	r.followWanted()
	x := r.indexes[place{kind: kindOf("Secret")}]
	for _, f := range x.readQueue {
		f.readDue = false
		r.applySingle(*f.only, []member.Object{secretAt(f.only.Name, "1")}, "")
	}
	x.readQueue, x.ready, x.revision = nil, true, "1"
	return r, x
}

func secretAt(name, version string) member.Object {
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, ResourceVersion: version}}
}

// TestRelistReadsWhatChanged: after an outage, only Secrets that have changed or disappeared are read again. A change
// during a read leads to another one.
func TestRelistReadsWhatChanged(t *testing.T) {
	r, x := idleRunner(t, 100)
	list := []member.Object{secretAt("s1", "2"), secretAt("other", "2")}
	for _, ref := range secretRefs(100)[2:] {
		list = append(list, secretAt(ref.Name, "1"))
	}
	r.handleIndex(x, delta{whole: true, objects: list, revision: "2"})
	if len(x.readQueue) != 2 || !x.members[key{"default", "s0"}].readDue || !x.members[key{"default", "s1"}].readDue {
		t.Errorf("%d reads are queued, want those of s0 and s1", len(x.readQueue))
	}
	f := x.members[key{"default", "s2"}]
	x.readQueue, f.readInFlight = nil, true
	r.handleIndex(x, delta{changed: secretAt("s2", "3"), revision: "3"})
	if len(x.readQueue) != 0 {
		t.Error("two reads of one Secret can overtake each other")
	}
	r.finishRead(f, nil)
	if len(x.readQueue) != 1 {
		t.Error("a change during a read is lost")
	}
}

// TestChangeThatAReadReturnsCostsNoOtherRead: the watch reports a version while a read is about to return it.
func TestChangeThatAReadReturnsCostsNoOtherRead(t *testing.T) {
	for last, want := range map[string]int{"2": 0, "3": 1} {
		r, x := idleRunner(t, 20)
		f := x.members[key{"default", "s0"}]
		f.readInFlight = true
		r.handleIndex(x, delta{changed: secretAt("s0", "2"), revision: "2"})
		r.handleIndex(x, delta{changed: secretAt("s0", last), revision: last})
		r.applySingle(*f.only, []member.Object{secretAt("s0", "2")}, "")
		r.finishRead(f, nil)
		if len(x.readQueue) != want {
			t.Errorf("version 2 was read, and %s reported: %d more reads, want %d", last, len(x.readQueue), want)
		}
	}
}

// TestIndexIsForbidden: an index outlasts a short refusal, gives way after a long one, and is tried again.
func TestIndexIsForbidden(t *testing.T) {
	r, x := idleRunner(t, 20)
	forbidden, now := apierrors.NewForbidden(corev1.Resource("secrets"), "", nil), time.Now()
	r.handleSharedWatchResult(x, forbidden, now)
	if len(x.members) != 20 {
		t.Fatal("one refusal ends an index that has worked")
	}
	r.handleSharedWatchResult(x, forbidden, now.Add(forbiddenGracePeriod))
	r.followWanted()
	r.handleSharedWatchResult(r.indexes[place{x.kindAndNamespace.kind, "default"}], forbidden, now)
	r.followWanted()
	for _, f := range r.single {
		if f.sharedIndex != nil {
			t.Fatalf("%s waits for a forbidden index", f.what())
		}
	}
	r.runIndexes(now.Add(2 * sharedWatchRetryInterval))
	if len(r.single) != 20 || x.watch == nil {
		t.Fatalf("%d of 20 Secrets are followed; the index is tried again: %t", len(r.single), x.watch != nil)
	}
	r.handleIndex(x, delta{whole: true, revision: "2"})
	r.followWanted()
	if len(x.members) != 20 {
		t.Errorf("the index is allowed again, but serves %d of 20 Secrets", len(x.members))
	}
}
