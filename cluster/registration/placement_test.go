// SPDX-License-Identifier: Apache-2.0

package registration

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"
)

// personWith returns a user of a cluster with the nodes NAME[=ZONE][:EFFECT], and a replica on each of podsOn. The
// effect is that of a taint, or "cordon". No node takes a replica on "-". Each replica has the claim "data".
func personWith(t *testing.T, nodeList, podsOn, forbidden string, objects ...runtime.Object) *Person {
	for node := range strings.FieldsSeq(nodeList) {
		node, effect, _ := strings.Cut(node, ":")
		name, zone, _ := strings.Cut(node, "=")
		spec := corev1.NodeSpec{Unschedulable: effect == "cordon"}
		if effect != "" && !spec.Unschedulable {
			spec.Taints = []corev1.Taint{{Key: "a", Effect: corev1.TaintEffect(effect)}}
		}
		objects = append(objects, &corev1.Node{Spec: spec, ObjectMeta: metav1.ObjectMeta{Name: name,
			Labels: map[string]string{corev1.LabelTopologyZone: zone}}})
	}
	for i, node := range strings.Fields(podsOn) {
		name, zone, _ := strings.Cut(strings.Trim(node, "-"), "=")
		pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: name}, ObjectMeta: metav1.ObjectMeta{Namespace: Namespace,
			Name:   fmt.Sprint("fleetgate-", i),
			Labels: map[string]string{"app.kubernetes.io/name": "fleetgate", corev1.LabelTopologyZone: zone}}}
		pod.Spec.Volumes = []corev1.Volume{{Name: "tmp"}, {Name: "data", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}}
		if name == "" {
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse,
				Reason: corev1.PodReasonUnschedulable, Message: "0/2 nodes are available."}}
		}
		objects = append(objects, pod)
	}
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), storagev1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	client := fake.NewSimpleDynamicClient(scheme, objects...)
	client.PrependReactor("*", forbidden, func(a clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(a.GetResource().GroupResource(), "", errors.New("no role"))
	})
	return &Person{client: client}
}

func areWarnings(got []Point, want []string) bool {
	return slices.EqualFunc(got, want, func(p Point, text string) bool {
		return p.OK && p.Warning && p.Remedy != "" && strings.Contains(p.Detail, text)
	})
}

func TestPlacementOfVoters(t *testing.T) {
	const zonal = "a1=a a2=a b1=b c1=c"
	for _, c := range []struct {
		name, nodes, pods, forbidden string
		voters                       int
		want                         []string
	}{
		{"three zones", zonal, "a1 b1 c1", "", 3, nil},
		{"one zone has two", zonal, "a1 b1 a2", "", 3, []string{"fleetgate-0, fleetgate-2 share the zone a,"}},
		{"one node has two", "m n", "m n n", "", 3, []string{"fleetgate-1, fleetgate-2 share the node n,"}},
		{"a young cluster", "a1=a", "a1 a1 a1", "", 3, []string{"the node a1", "the zone a"}},
		{"a laptop", "kind", "kind kind kind", "", 3, nil},
		{"five must share", zonal, "a1 b1 c1 a2 b1", "", 5, nil},
		{"three of five", zonal, "a1 a2 c1 a2 b1", "", 5, []string{"fleetgate-0, fleetgate-1, fleetgate-3 share the zone"}},
		{"non-voters do not count", zonal, "a1 b1 c1 a1 a1 a1", "", 3, nil},
		{"the other voters are in other clusters", zonal, "a1", "", 3, nil},
		{"a single replica", zonal, "a1", "", 1, nil},
		{"a pending pod before there is a group", zonal, "a1 b1 -", "", 0, []string{"pod fleetgate-2 (0/2 nodes"}},
		{"nodes are forbidden", zonal, "a1 b1 a2", "nodes", 3, nil},
		{"nodes are forbidden, but pods know", zonal, "a1=a b1=b a2=a", "nodes", 3, []string{"share the zone a"}},
		{"pods are forbidden", zonal, "a1 a1 a1", "pods", 3, nil},
	} {
		var voters []string
		for i := range c.voters {
			voters = append(voters, fmt.Sprint("fleetgate-", i))
		}
		got := personWith(t, c.nodes, c.pods, c.forbidden).CheckPlacement(t.Context(), Namespace, voters)
		if !areWarnings(got, c.want) {
			t.Errorf("%s: got %+v, want warnings with %q", c.name, got, c.want)
		}
	}
}

func TestTooFewPlacesBeforeAnInstallation(t *testing.T) {
	for nodes, want := range map[string][]string{"kind": nil, "m n": {"(2 of 2)"}, "m n o": nil, "": nil,
		"m:NoSchedule n o": {"(2 of 3)"}, "m:NoExecute n:cordon o": {"(1 of 3)"}, "m:PreferNoSchedule n o": nil,
		"m:NoSchedule": {"(0 of 1)"}, "m:NoSchedule n o p": nil, "a1=a b1=b c1=c:cordon": {"three zones (a, b)"},
		"a1=a": {"three zones (a)"}, "a1=a a2=a b1=b": {"three zones (a, b)"}, "a1=a b1=b c1=c": nil} {
		if got := personWith(t, nodes, "", "").checkNodes(t.Context()); !areWarnings(got, want) {
			t.Errorf("%s: got %+v, want warnings with %q", nodes, got, want)
		}
	}
}

func TestWhyAReplicaHasNoVolume(t *testing.T) {
	const noNode = "no node takes the pod"
	for _, c := range []struct{ class, volume, forbidden, want string }{
		{"local-path", "", "", "there is no StorageClass local-path"},
		{"", "", "", "there is no default StorageClass"},
		{"at-once", "", "", "StorageClass at-once has provided none"},
		{"late", "", "", noNode},
		{"local-path", "bound", "", noNode},
		{"local-path", "", "storageclasses", noNode},
		{"local-path", "", "persistentvolumeclaims", noNode},
	} {
		got := personWith(t, "m n o", "-", c.forbidden,
			&storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "at-once"}},
			&storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "late"},
				VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer)},
			&corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: "data"},
				Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &c.class, VolumeName: c.volume}},
		).CheckPlacement(t.Context(), Namespace, nil)
		if !areWarnings(got, []string{c.want}) || strings.Contains(got[0].Remedy, "add a node") != (c.want == noNode) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
