package backendref_test

import (
	"io/fs"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/deploy"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestEveryQuestionIsAnswered(t *testing.T) {
	var policies, settings []string
	for _, k := range kinds.All() {
		if k.Is(kinds.Policy) && k.Record != "" {
			policies = append(policies, k.Name)
		}
	}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[policyv1.BackendSettings]()) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		settings = append(settings, name)
	}
	for _, k := range backendref.All() {
		for field, value := range reflect.ValueOf(*k).Fields() {
			if value.IsZero() && field.Name != "Group" { // TestTableAgreesWithKinds checks the group.
				t.Errorf("%s has no answer for %s", k.Name, field.Name)
			}
		}
		for use := range backendref.UseCount {
			if _, ok := k.WhyUnusable[use]; !ok {
				t.Errorf("%s has no answer for use %d", k.Name, use)
			}
		}
		checkAnswers(t, k.Name, k.Policies, policies)
		checkAnswers(t, k.Name, k.Settings, settings)
	}
}

func checkAnswers(t *testing.T, kind string, answers map[string]backendref.YesNo, questions []string) {
	t.Helper()
	got, want := slices.Sorted(maps.Keys(answers)), slices.Sorted(slices.Values(questions))
	if !slices.Equal(got, want) || slices.Contains(slices.Collect(maps.Values(answers)), 0) {
		t.Errorf("%s has the answers %v, want Yes or No for each of %q", kind, answers, want)
	}
}

// notBackends lists the kinds that are neither proxied, nor policies, nor backends.
var notBackends = []string{"CustomResourceDefinition", "Namespace", "EnvoyFleet", "GatewayClass", "ReferenceGrant",
	"ConfigMap", "ClusterTrustBundle", "Secret", "EndpointSlice", "ServiceExport", "Deployment", "Pod"}

func TestTableAgreesWithKinds(t *testing.T) {
	for _, k := range kinds.All() {
		_, has := backendref.Find(k.Group, k.Name)
		if other := k.Proxied() || k.Is(kinds.Policy) || slices.Contains(notBackends, k.Name); has == other {
			t.Errorf("%s of group %q needs either a row, or an entry in notBackends", k.Name, k.Group)
		}
	}
	for _, b := range backendref.All() {
		k, status := kinds.Named(b.Name), b.HasStatus == backendref.Yes
		if k.Name == "" || k.Is(kinds.Status) != status || (k.Record == record.KindPolicy) != status {
			t.Errorf("%s: has a status = %v, but its row in translate/kinds is %+v", b.Name, status, k)
		}
	}
}

// TestTableAgreesWithCRDs compares the table with the validation rules that name kinds. No CRD has an enum of them.
func TestTableAgreesWithCRDs(t *testing.T) {
	files, err := fs.Glob(deploy.CRDs, "*/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, file := range files {
		text, err := deploy.CRDs.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all.WriteString(strings.ReplaceAll(strings.Join(strings.Fields(string(text)), " "), "''", "'"))
	}
	find := func(pattern string) [][]string {
		found := regexp.MustCompile(pattern).FindAllStringSubmatch(all.String(), -1)
		if len(found) == 0 {
			t.Fatalf("no CRD has a rule like %s", pattern)
		}
		return found
	}
	for _, rule := range find(`self\.kind == '(\w+)'\) \? (!?)has\(self\.port\)`) {
		if k := backendref.Named(rule[1]); k.Name == "" || (k.NeedsPort == backendref.Yes) != (rule[2] == "") {
			t.Fatalf("the table disagrees with the rule %s", rule[0])
		}
	}
	ofAccess := find(`t\.kind in \[([^]]*)\]`)[0][1]
	needed := find(`!has\(self\.unverifiedTLS\) && !has\(self\.sendTo\) \|\| self\.targetRefs\.all\(t, ([^)]*)\)`)[0][1]
	for _, k := range backendref.All() {
		quoted := "'" + k.Name + "'"
		if strings.Contains(ofAccess, quoted) != (k.Policies["AccessPolicy"] == backendref.Yes) {
			t.Errorf("%s: the table disagrees with the targets of an AccessPolicy, %s", k.Name, ofAccess)
		}
		for _, field := range []string{record.FieldUnverifiedTLS, record.FieldSendTo} {
			if strings.Contains(needed, quoted) != (k.Settings[field] == backendref.Yes) {
				t.Errorf("%s: the table disagrees with the CRD, in which %s needs %s", k.Name, field, needed)
			}
		}
	}
}
