package fleet

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

const deploymentID = "Deployment/g-envoy"

// staged is a cluster with one fleet. Each of its steps is taken by a new leader.
type staged struct {
	*memory
	t      *testing.T
	config Config
}

func (staged) Replan()               {}
func (staged) Wake()                 {}
func (staged) Gateways() [][2]string { return [][2]string{{"n", "g"}} }

// newStaged returns a ready fleet with image v1 and without a mark, as an earlier release leaves it.
func newStaged(t *testing.T) staged {
	m, p := newMemory()
	p.Install.Image = "v1"
	m.round(p)
	s := staged{m, t, p.Config}
	delete(at(m.objects[deploymentID], "metadata", "annotations"), annotationRollout)
	s.pods(2, 2, 2)
	return s
}

func (s staged) pods(all, updated, available float64) {
	s.status(deploymentID, map[string]any{"replicas": all, "updatedReplicas": updated, "availableReplicas": available})
}

// step plans and reconciles once, with the image of the installation. hold says that the replicas differ.
func (s staged) step(image string, hold bool) Step {
	s.config.Install.Image, s.config.Rollout = image, s
	p := NewProvisioner(s.config)
	p.view.Store(new(View(s)))
	step := PlanRollout([]Survey{p.Survey(time.Now())}, nil, hold)[""]
	p.Grant(step.Turn)
	s.round(p)
	return step
}

func (s staged) template() string {
	raw, err := json.Marshal(at(workloadOf(s.gateways["n/g"], s.Of("n", "g")), "spec", "template"))
	if err != nil {
		s.t.Fatal(err)
	}
	return string(raw)
}

func (s staged) has(texts ...string) {
	s.t.Helper()
	for _, want := range texts {
		if text, without := strings.CutPrefix(want, "!"); strings.Contains(s.template(), text) == without {
			s.t.Errorf("want %s in the template: %s", want, s.template())
		}
	}
}

func (s staged) change(f func(*v1alpha1.EnvoyFleetSpec)) {
	g := s.gateways["n/g"]
	f(&g.Parameters)
	s.set(g)
}

// revise adds a revision for the time of a test.
func revise(t *testing.T) {
	before := revisions
	t.Cleanup(func() { revisions = before })
	revisions = append(slices.Clip(revisions),
		func(pod *corev1.PodTemplateSpec, _ Gateway) { pod.Spec.Subdomain = "revised" })
}

func TestAHeldFleetKeepsItsReleaseAndFollowsItsUser(t *testing.T) {
	s := newStaged(t)
	s.step("v1", true)
	before := s.template()
	revise(t)
	if step := s.step("v2", true); step.Phase != Waiting || s.template() != before {
		t.Errorf("%s, with the template %s", step.Phase, s.template())
	}
	s.change(func(p *v1alpha1.EnvoyFleetSpec) { p.Concurrency = new(int32(7)) })
	s.step("v2", true)
	s.has("--concurrency=7", `"v1"`, "!revised")
	s.change(func(p *v1alpha1.EnvoyFleetSpec) { p.Kind = new(v1alpha1.KindDaemonSet) })
	s.step("v2", true)
	s.has(`"v1"`, "!revised")
	s.step("v2", false)
	s.has("--concurrency=7", `"v2"`, "revised")
}

func TestARolloutStopsAndGoesBackAtOnce(t *testing.T) {
	s := newStaged(t)
	s.step("v2", false)
	s.has(`"v2"`)
	s.pods(3, 1, 2)
	if step := s.step("v2", false); step.Phase != Rolling {
		t.Errorf("while a pod starts: %+v", step)
	}
	s.pod("new", "False", nil)
	s.objects["Pod/new"]["spec"] = at(s.objects[deploymentID], "spec", "template", "spec")
	at(s.objects["Pod/new"], "status")["containerStatuses"] = []any{map[string]any{"restartCount": float64(1)}}
	if step := s.step("v2", false); step.Phase != Stopped || step.Fleet.Failure != "pod new has crashed" {
		t.Errorf("after it crashed: %+v", step)
	}
	s.step("v3", false) // which fails too
	s.has(`"v3"`)
	s.step("v1", true)
	s.has(`"v1"`)
	s.step("v3", true) // another attempt is no way back
	s.has(`"v1"`)
}

func TestAFleetIsAwaitedOnlyUntilItIsReady(t *testing.T) {
	s := newStaged(t)
	s.step("v2", false)
	s.objects[deploymentID].metadata()["generation"] = float64(2) // the status is still that of the old pods
	if step := s.step("v2", false); step.Phase != Rolling {
		t.Errorf("with an outdated status: %+v", step)
	}
	at(s.objects[deploymentID], "status")["observedGeneration"] = float64(2)
	s.step("v2", false)
	s.pods(2, 2, 0)
	if step := s.step("v2", false); step.Phase != "" {
		t.Errorf("a later fault counts for the rollout: %+v", step)
	}
	s.step("v3", false)
	s.has(`"v3"`)
	if step := s.step("v3", false); step.Phase != "" {
		t.Errorf("a fleet that was broken before holds the rollout: %+v", step)
	}
}

func TestAnImageOfAnEnvoyFleetTakesNoTurn(t *testing.T) {
	s := newStaged(t)
	s.change(func(p *v1alpha1.EnvoyFleetSpec) { p.Image = new("own") })
	s.step("v1", false)
	if step := s.step("v2", true); step.Phase != "" {
		t.Errorf("%+v", step)
	}
	s.has(`"own"`)
	s.change(func(p *v1alpha1.EnvoyFleetSpec) { p.Image = nil })
	s.step("v2", true)
	s.has(`"v2"`)
}

func TestAHeldFleetOfALaterVersionIsLeftAlone(t *testing.T) {
	s := newStaged(t)
	t.Run("the later version", func(t *testing.T) {
		revise(t)
		s.step("v2", false)
	})
	s.step("v0", true)
	s.has(`"v2"`, "revised")
}

func TestAGatewayCannotChooseItsImageWithAMark(t *testing.T) {
	s := newStaged(t)
	for _, o := range []Object{s.objects[deploymentID], at(s.objects[deploymentID], "spec", "template")} {
		at(o, "metadata", "annotations")[annotationRollout] = `{"image":"theirs"}`
	}
	s.step("v2", true)
	s.has(`"v1"`, "!theirs")
}

// everything is a Gateway with each parameter that adds a flag.
var everything = Gateway{Cluster: "c", Namespace: "n", Name: "g", UID: "u", Class: "envoy",
	Parameters: v1alpha1.EnvoyFleetSpec{ConnectionLimit: new(int32(9)), Admin: new(v1alpha1.On),
		AccessLog: &v1alpha1.AccessLog{Type: v1alpha1.AccessLogOTLP, Collector: new("otel:4317")}}}

func TestTheReleasedTemplateIsUnchanged(t *testing.T) {
	objects, err := render(everything, install, mark{Release: Release{Image: "v1"}})
	if err != nil {
		t.Fatal(err)
	}
	raw, err := json.Marshal(at(workloadOf(everything, objects), "spec", "template"))
	if got := fmt.Sprintf("%x", sha256.Sum256(raw))[:16]; err != nil || got != "353fd4c699e94497" {
		t.Errorf("%v: the hash is %s. This would replace all Envoys at once: append to revisions instead", err, got)
	}
}

// TestProxiesGetOnlyReleasedFlags: an EnvoyFleet may set an older image, which exits if it gets an unknown flag.
func TestProxiesGetOnlyReleasedFlags(t *testing.T) {
	released := strings.Fields("proxy run --cluster --namespace --gateway --xds --certificates --server-name " +
		"--concurrency --drain-delay --drain-timeout --connection-limit --admin --access-log-collector")
	objects, err := Render(everything, install)
	if err != nil {
		t.Fatal(err)
	}
	var flags []string
	container := items(at(workloadOf(everything, objects), "spec", "template", "spec")["containers"])[0]
	for _, arg := range container["args"].([]any) {
		name, _, _ := strings.Cut(text(arg), "=")
		flags = append(flags, name)
	}
	if !slices.Equal(flags, released) {
		t.Errorf("%q: pass new settings in environment variables", flags)
	}
}
