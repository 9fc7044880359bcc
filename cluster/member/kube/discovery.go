package kube

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
)

// discover determines which kinds are served, after CRDs have changed or requests have failed, and at intervals. More
// often it checks which cluster answers, because a watch does not notice if the cluster was replaced by another one or
// restored from a backup: it does not fail, but waits until that cluster reaches the watch's resourceVersion.
func (r *runner) discover() {
	before, due, nudged := "", time.Now(), false
	var (
		answers groupAnswers // of the current round, which lasts until all groups have answered
		began   time.Time    // when the round began
		retries backoff
	)
	for {
		d, now := delta{served: map[*kind]string{}}, time.Now()
		wait, notBefore := untilTick(identifyEvery), now
		if !now.Before(due) || r.fails(kindCRD) {
			if len(answers) == 0 {
				answers, began = groupAnswers{}, now
			}
			var err error
			d.began = began
			d.served, err = r.api.completeDiscovery(r.ctx, answers)
			if r.ctx.Err() != nil {
				return
			}
			// Once the kinds are known, a slow answer is no fault: the probe says whether changes arrive.
			if before == "" || !errors.Is(err, context.DeadlineExceeded) {
				r.noteDiscovered(err, len(answers) > 0)
			}
			// An API server announces a CRD before it serves the kind.
			early, next := r.disagrees(d.served), retries.after(err, reconfirm)
			due = now.Add(rediscover)
			if err != nil || early {
				due = now
			}
			if err == nil || early && nudged {
				answers = nil
			}
			if err != nil {
				wait, notBefore = 0, time.Now().Add(next)
			} else if early && nudged {
				wait = reconfirm
			}
		}
		got := r.api.readIdentity(r.ctx)
		d.id, d.restored = got.id, got.id == r.id && kubeclient.IsOlder(got.revision, before)
		if got.id == r.id {
			before = got.revision
		}
		if r.isForeign(got.id) || r.fails(noteCluster) {
			wait = min(wait, reconfirm)
		}
		r.inbox.put(d, r.ctx.Done())
		if !pause(r.ctx, time.Until(notBefore)) {
			return
		}
		select {
		case <-r.ctx.Done():
			return
		case <-r.nudge:
			due, nudged, answers = now, true, nil
		case <-time.After(wait):
			nudged = false
		}
	}
}

// noteDiscovered records the outcome of discovery. A server that has answered for some kinds is connected.
func (s *Source) noteDiscovered(err error, answered bool) {
	if answered {
		s.note(noteDiscovery, nil)
		s.note(noteGroups, err)
	} else {
		s.note(noteDiscovery, err)
		s.note(noteGroups, nil)
	}
}

// disagrees reports whether discovery and the CRDs disagree about a kind.
func (s *Source) disagrees(served map[*kind]string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, version := range served {
		defined := s.kept[kindOf(kindCRD)].objects[key{name: k.definition()}] != nil
		if k.custom && defined != (version != "") {
			return true
		}
	}
	return false
}

// fails reports whether an operation has a problem.
func (s *Source) fails(what string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.problems[what] != failure{}
}

func (s *Source) rediscover() {
	select {
	case s.nudge <- struct{}{}:
	default:
	}
}

// handleDiscovery processes a round of discover in which only the expected cluster has answered.
func (r *runner) handleDiscovery(d delta) {
	r.serve(d.served)
	if len(d.served) == len(discovered) {
		r.discovered = d.began
	}
	if d.restored {
		r.disconnect(kubeclient.ErrRestored) // reconnect relists everything
	}
	if r.wrongCluster && d.id == r.id {
		r.reconnect()
	}
}

// serve starts and stops followers according to the result of discovery.
func (r *runner) serve(served map[*kind]string) {
	for k, version := range served {
		if k.optional {
			r.serveNamed(k, version)
			continue
		}
		r.setMissing(k, version == "")
		if r.following(k) == version {
			continue
		}
		r.unfollow(k)
		if version != "" && !r.wrongCluster {
			r.follow(k, version)
		}
	}
}

// serveNamed applies the discovered version of a kind that is read by name, "" = not served. It stops the followers
// that use another version; followWanted starts them again with this one.
func (r *runner) serveNamed(k *kind, version string) {
	r.mu.Lock()
	before, known := r.versions[k]
	r.versions[k] = version
	r.mu.Unlock()
	if before == version && known {
		return
	}
	for ref, f := range r.single {
		if f.kind == k {
			r.stopSingle(f)
			r.mu.Lock()
			r.kept[k].drop(key{ref.Namespace, ref.Name})
			r.mu.Unlock()
		}
	}
	e := member.Event{Kind: kindCRD, Name: k.definition()}
	if version != "" {
		e.Object = &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{Kind: kindCRD},
			ObjectMeta: metav1.ObjectMeta{Name: e.Name}}
	}
	if before != "" || version != "" {
		r.events = append(r.events, e)
	}
}

// setMissing records whether a kind is missing from discovery. It reports a missing kind as unknown, because its
// objects may still exist.
func (r *runner) setMissing(k *kind, missing bool) {
	r.mu.Lock()
	before, known := r.missing[k]
	r.missing[k] = missing
	r.mu.Unlock()
	r.accessLost = r.accessLost || k == access && missing
	if (k.group == gatewayGroup || k.group == access.group && k.newer) && missing && !(known && before) {
		r.events = append(r.events, member.Event{Kind: k.name, Unknown: true})
		r.unknown[k] = true
	}
}

// relevant reports whether an object is to be processed: all are, except the CRDs of other projects. A relevant CRD
// triggers discovery, and a list of its kind if it has changed.
func (r *runner) relevant(k *kind, o member.Object) bool {
	if k.name != kindCRD {
		return true
	}
	ours := isOurDefinition(o.GetName())
	if ours {
		r.redefined.note(o, time.Now())
		r.rediscover()
	}
	return ours
}

func isOurDefinition(name string) bool {
	_, ours := slices.BinarySearch(definitions, name)
	return ours
}

// served returns the best version that the server serves of every custom or optional kind, or "" if it serves none.
// Kinds whose discovery failed are left out.
func (a *api) served(ctx context.Context) (map[*kind]string, error) {
	return a.completeDiscovery(ctx, groupAnswers{})
}

// groupAnswers holds the discovered resources of each API group version. A nil value means that it is not served.
type groupAnswers map[schema.GroupVersion]*metav1.APIResourceList

// completeDiscovery is like served, but asks only for the group versions that resources lacks, and adds them to it.
func (a *api) completeDiscovery(ctx context.Context, resources groupAnswers) (map[*kind]string, error) {
	known := maps.Clone(resources)
	var errs []error
	var mu sync.Mutex
	var asking sync.WaitGroup // in parallel, because every request to an unreachable cluster times out
	for gv := range a.typed {
		if _, has := known[gv]; has || !slices.ContainsFunc(discovered, func(k *kind) bool { return k.group == gv.Group }) {
			continue
		}
		asking.Go(func() {
			list, err := a.resources(ctx, gv)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
			} else {
				resources[gv] = list
			}
		})
	}
	asking.Wait()
	out := map[*kind]string{}
	for _, k := range discovered {
		choose(k, resources, out)
	}
	return out, errors.Join(errs...)
}

func (a *api) resources(ctx context.Context, gv schema.GroupVersion) (*metav1.APIResourceList, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	list, err := a.discover.ServerResourcesForGroupVersionWithContext(ctx, gv.String())
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("discovering the resources of %s: %w", gv, err)
	}
	return list, nil
}

// choose picks the best served version of a kind. It picks none if discovery failed for a better version.
func choose(k *kind, resources groupAnswers, out map[*kind]string) {
	for _, v := range k.versions {
		list, answered := resources[schema.GroupVersion{Group: k.group, Version: v}]
		if !answered {
			return
		}
		if list != nil && slices.ContainsFunc(list.APIResources,
			func(r metav1.APIResource) bool { return r.Name == k.resource }) {
			out[k] = v
			return
		}
	}
	out[k] = ""
}
