package promises

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// editRules attaches an AccessPolicy with random rules to the red team's route.
func (r *repository) editRules() {
	var rules []string
	for range 2 {
		match := r.pick("paths: [{prefix: /api}]", "paths: [{exact: /api}, {exact: /7}]", "methods: [POST]",
			"paths: [{prefix: /api/v1}], methods: [GET]", "paths: [{prefix: /api}], headers: [{name: x-a, anyOf: [b]}]")
		rules = append(rules, "{action: "+r.pick("Allow", "Deny")+", match: {"+match+"}}")
	}
	r.objects["AccessPolicy"] = "apiVersion: fleetgate.io/v1alpha1\nkind: AccessPolicy\n" +
		"metadata: {name: a, namespace: red}\nspec:\n" +
		"  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: a}]\n" +
		"  rules: [" + strings.Join(rules, ", ") + r.pick("", ", {action: Allow}") + "]\n"
}

// TestPlanOfRules plans random edits of rules. Real Envoys must answer its examples as it says, and it must find a loss
// of protection if they admit a request that they have refused.
func TestPlanOfRules(t *testing.T) {
	long(t)
	repo, endpoints := newRepository(t, rand.New(rand.NewPCG(*planSeed, 0)))
	repo.objects["HTTPRoute"] = planRoute("red", "a", "a.example", "{backendRefs: [{name: one, port: 80}]}")
	f := &future{repo: repo, scratch: t.TempDir()}
	f.rig = start(t, map[string]string{"all.yaml": repo.text() + markers(0), "pods.yaml": endpoints}, "--replicas", "1")
	f.apply(0)
	losses := map[bool]int{}
	for step := 1; step <= 10; step++ {
		saveIn(t, f.scratch, "base.yaml", repo.text())
		repo.editRules()
		saveIn(t, f.scratch, "new.yaml", repo.text())
		planned, before := f.plan().Clusters[0], f.askAll()
		f.settle(func() string { return f.wrongExamples(planned, false) })
		f.apply(step)
		f.settle(func() string { return f.wrongExamples(planned, true) })
		loses := len(planned.Protection.Items) > 0
		losses[loses]++
		for request, answer := range f.askAll() {
			if was := before[request]; was != answer && (planned.Counts.Different == 0 || was == "403" && !loses) {
				t.Errorf("step %d: %s gets %s in place of %s, but the plan is %+v", step, request, answer, was, planned)
			}
		}
	}
	if losses[true] == 0 || losses[false] < 2 {
		t.Errorf("the edits are too alike, by whether they lose protection: %v", losses)
	}
}
