package fleet

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// reported begins each message that passes on what Kubernetes says about an object of a fleet.
const reported = "Kubernetes reports for "

// addTrouble adds to a state why the fleet's pods or load balancers do not come up. While the Gateway has no address,
// the reason belongs to the addresses that were refused.
func (r *State) addTrouble(want, have []Object) {
	pods := ""
	if len(r.Proxies) == 0 {
		pods = podsTrouble(have)
	}
	r.Problem = cmp.Or(r.Problem, pods)
	for _, service := range mainServices(want, have) {
		if at(service, "spec")["type"] != string(corev1.ServiceTypeLoadBalancer) {
			continue
		}
		switch why := balancerTrouble(service, have); {
		case len(r.Addresses) == 0 && why != "":
			r.Refused = append(r.Refused, why)
		case len(r.Addresses) > 0 && len(ingress(service)) == 0:
			r.Problem = cmp.Or(r.Problem, why, reported+"Service "+service.Name()+": it has no address yet")
		default:
			r.Problem = cmp.Or(r.Problem, why)
		}
	}
}

// podsTrouble returns why a fleet has no ready pod, or "" if its pods may just need more time.
func podsTrouble(have []Object) string {
	byName := func(a, b Object) int { return strings.Compare(a.id(), b.id()) }
	for _, o := range slices.SortedFunc(slices.Values(have), byName) {
		var cause map[string]any
		switch {
		case o.deleting():
		case o.Kind() == v1alpha1.KindDeployment:
			cause = condition(o, "ReplicaFailure", "True")
		case o.Kind() == v1alpha1.KindDaemonSet: // it has no conditions
			if s := at(o, "status"); number(s["currentNumberScheduled"]) < number(s["desiredNumberScheduled"]) {
				cause = lastEvent(o, have, func(e Object) bool { return e["reason"] == "FailedCreate" })
			}
		case o.Kind() == kindPod:
			cause = podTrouble(o)
		}
		if cause != nil {
			return report(o, cause)
		}
	}
	return ""
}

func podTrouble(pod Object) map[string]any {
	status := at(pod, "status")
	for _, c := range slices.Concat(items(status["initContainerStatuses"]), items(status["containerStatuses"])) {
		if waiting := at(c, "state", "waiting"); cannotStart(text(waiting["reason"])) {
			return waiting
		}
	}
	return condition(pod, "PodScheduled", "False")
}

// cannotStart reports whether a container waits for another reason than an ordinary start.
func cannotStart(reason string) bool {
	return reason != "" && reason != "ContainerCreating" && reason != "PodInitializing"
}

// syncReasons are the reasons of the events with which controllers end an attempt to update a load balancer. Other
// warnings about a Service are followed by no event when their cause has gone.
var syncReasons = []string{
	"SyncLoadBalancerFailed", "EnsuredLoadBalancer", // k8s.io/cloud-provider
	"FailedBuildModel", "FailedDeployModel", "SuccessfullyReconciled", // AWS Load Balancer Controller
	"SyncExternalLoadBalancerFailed", "SyncLoadBalancerSuccessful", // GKE
	"AllocationFailed", "IPAllocated", // MetalLB
}

// repairReasons are those of the warnings that an API server writes about a sound new Service when its own view lags.
var repairReasons = []string{"ClusterIPNotAllocated", "PortNotAllocated"}

// balancerTrouble returns why a Service has no load balancer, or one that is no longer updated; "" = no reason is
// known.
func balancerTrouble(service Object, have []Object) string {
	pending := len(ingress(service)) == 0
	last := lastEvent(service, have, func(e Object) bool {
		reason := text(e["reason"])
		return slices.Contains(syncReasons, reason) ||
			pending && e["type"] == corev1.EventTypeWarning && !slices.Contains(repairReasons, reason)
	})
	if last["type"] == corev1.EventTypeWarning {
		return report(service, last)
	}
	for _, c := range items(at(service, "status")["conditions"]) {
		if negative := c["type"] == corev1.LoadBalancerPortsError; negative && c["status"] == "True" ||
			!negative && pending && c["status"] == "False" {
			return report(service, c)
		}
	}
	return ""
}

// condition returns the condition of an object that has a type and a status, or nil.
func condition(o Object, kind, status string) map[string]any {
	for _, c := range items(at(o, "status")["conditions"]) {
		if c["type"] == kind && c["status"] == status {
			return c
		}
	}
	return nil
}

// lastEvent returns the newest event about an object among those that count, or nil.
func lastEvent(about Object, have []Object, counts func(Object) bool) (last Object) {
	for _, e := range have {
		of := at(e, "involvedObject")
		if e.Kind() == kindEvent && of["kind"] == about.Kind() && of["name"] == about.Name() &&
			text(of["uid"]) == about.uid() && counts(e) && (last == nil || compareEvents(e, last) > 0) {
			last = e
		}
	}
	return last
}

// compareEvents orders events by when they last happened. Most count whole seconds, so the order of writing breaks
// ties.
func compareEvents(a, b Object) int {
	happened := func(e Object) time.Time {
		t, _ := time.Parse(time.RFC3339, cmp.Or(text(at(e, "series")["lastObservedTime"]), text(e["lastTimestamp"]),
			text(e["eventTime"])))
		return t
	}
	written := func(e Object) uint64 { n, _ := strconv.ParseUint(e.version(), 10, 64); return n }
	return cmp.Or(happened(a).Compare(happened(b)), cmp.Compare(written(a), written(b)))
}

// maxReport is the number of characters of a report, which the group stores.
const maxReport = 1000

// report returns the reason and the message of a condition, an event or a container's state as one printable line.
func report(about Object, cause map[string]any) string {
	words := strings.FieldsFunc(text(cause["reason"])+": "+text(cause["message"]),
		func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	line := []rune(strings.TrimSuffix(strings.Join(words, " "), ":"))
	return reported + about.Kind() + " " + about.Name() + ": " + string(line[:min(len(line), maxReport)])
}
