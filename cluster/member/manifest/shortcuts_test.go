package manifest

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	celgo "github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/types"
	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel/model"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	crdvalidation "k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/util/version"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	apiservercel "k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/environment"
)

func allSchemas(t *testing.T) map[string]*schema {
	all := map[string]*schema{}
	for _, k := range Kinds {
		for _, file := range k.crds {
			s, err := schemaOf(file, k.version)
			if err != nil {
				t.Fatal(err)
			}
			if s != nil {
				all[file] = s
			}
		}
	}
	return all
}

func eachField(s *structuralschema.Structural, root bool, do func(s *structuralschema.Structural, root bool)) {
	if s == nil {
		return
	}
	do(s, root)
	eachField(s.Items, false, do)
	if s.AdditionalProperties != nil {
		eachField(s.AdditionalProperties.Structural, false, do)
	}
	for _, p := range s.Properties {
		eachField(&p, false, do)
	}
}

func holdsObjects(t *types.Type) bool {
	return t.Kind() == types.StructKind || slices.ContainsFunc(t.Parameters(), holdsObjects)
}

// objectReaders returns the functions of a rule that look at fields of an object without naming them.
func objectReaders(t *testing.T, s *structuralschema.Structural, root bool, rule string) (names []string) {
	self := model.SchemaDeclType(s, root).MaybeAssignTypeName("Field")
	envs, err := environment.MustBaseEnvSet(environment.DefaultCompatibilityVersion()).Extend(
		environment.VersionedOptions{IntroducedVersion: version.MajorMinor(1, 0),
			EnvOptions: []celgo.EnvOption{celgo.Variable("self", self.CelType())},
			DeclTypes:  []*apiservercel.DeclType{self}})
	if err != nil {
		t.Fatal(err)
	}
	checked, issues := envs.StoredExpressionsEnv().Compile(rule)
	if issues.Err() != nil {
		t.Fatal(issues.Err())
	}
	blind := []string{"size", operators.Index, operators.Add, operators.Conditional, operators.OptSelect, "hasValue",
		"value", "orValue", "validate"} // The object of the last is a format.
	tree := checked.NativeRep()
	for _, e := range ast.MatchDescendants(ast.NavigateAST(tree), ast.KindMatcher(ast.CallKind)) {
		if name := e.AsCall().FunctionName(); !slices.Contains(blind, name) &&
			slices.ContainsFunc(e.Children(), func(arg ast.NavigableExpr) bool { return holdsObjects(arg.Type()) }) {
			names = append(names, name)
		}
	}
	return names
}

// TestRulesCompareNoObjects holds what a ruleTree assumes of the embedded CRDs.
func TestRulesCompareNoObjects(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for file, s := range allSchemas(t) {
		eachField(s.structural, true, func(s *structuralschema.Structural, root bool) {
			for _, v := range s.XValidations {
				// Only an update evaluates a rule with oldSelf.
				if strings.Contains(v.Rule, "oldSelf") && v.OptionalOldSelf == nil || seen[v.Rule] {
					continue
				}
				seen[v.Rule] = true
				if objectReaders(t, s, root, v.Rule) != nil {
					t.Errorf("%s: a rule passes an object to %v: %s", file, objectReaders(t, s, root, v.Rule), v.Rule)
				}
			}
		})
	}
	refs := allSchemas(t)["crds/gateway.networking.k8s.io_httproutes.yaml"].structural.Properties["spec"]
	if objectReaders(t, &refs, false, "self.parentRefs[0] in self.parentRefs") == nil {
		t.Error("a comparison of objects is not found")
	}
}

var someScalars = map[string][]any{
	"string": {"a", "b", "web", "/", "/a", "/a//b", "*.a.example", "1s", "1m", "10.0.0.0/8", "", "ä",
		"HTTP", "Service"},
	"integer": {int64(1), int64(80), int64(302), int64(500), int64(0), int64(-1), int64(1) << 40},
	"boolean": {true, false},
}

// randomValue returns a value that is nearly valid. With few choices, the same parts recur in other surroundings.
func randomValue(random *rand.Rand, s *structuralschema.Structural, b *bounds) any {
	if random.IntN(300) == 0 {
		return []any{"a", int64(1), 1.5, []any{}, map[string]any{}}[random.IntN(5)]
	}
	if b == nil {
		b = &bounds{}
	}
	switch s.Type {
	case "object":
		fields := map[string]any{}
		for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
			if p := s.Properties[name]; slices.Contains(b.Required, name) && random.IntN(100) > 0 ||
				random.IntN(len(s.Properties)+1) < 2 {
				fields[name] = randomValue(random, &p, b.properties[name])
			}
		}
		return fields
	case "array":
		items := make([]any, 1+random.IntN(2))
		for i := range items {
			items[i] = randomValue(random, s.Items, b.items)
		}
		return items[:len(items)-random.IntN(30)/29]
	}
	choices := append(slices.Clone(someScalars[s.Type]), "1")
	for _, e := range b.Enum {
		choices = append(choices, e.Object)
	}
	if valid := slices.DeleteFunc(slices.Clone(choices),
		func(v any) bool { return !b.acceptsValue(v) }); len(valid) > 0 &&
		random.IntN(50) > 0 {
		choices = valid
	}
	return choices[random.IntN(len(choices))]
}

// TestShortcutsAgreeWithKubernetes: bounds and a ruleTree never pass what the validators of an API server refuse.
func TestShortcutsAgreeWithKubernetes(t *testing.T) {
	t.Parallel()
	ctx, outcomes := context.Background(), map[string]int{}
	for file, s := range allSchemas(t) {
		random, spec := rand.New(rand.NewPCG(1, 1)), s.structural.Properties["spec"]
		for range 100 {
			object := map[string]any{"metadata": map[string]any{"name": "a"},
				"spec": randomValue(random, &spec, s.bounds.properties["spec"])}
			defaulting.Default(object, s.structural)
			errs := crdvalidation.ValidateCustomResource(nil, object, s.validator)
			admitted := s.bounds.admitObject(object)
			if admitted && len(errs) > 0 {
				t.Fatalf("%s: %v is admitted, but %v", file, object, errs)
			}
			if !admitted {
				outcomes["out of bounds"]++
				continue
			}
			errs, want := s.rules.Validate(ctx, nil, s.structural, object, nil, celconfig.RuntimeCELCostBudget)
			if left := s.byField.spend(ctx, object, celconfig.RuntimeCELCostBudget); len(errs) == 0 && left != want ||
				len(errs) > 0 && left >= 0 {
				t.Fatalf("%s: %v leaves %d of the budget, want %d and %v", file, object, left, want, errs)
			}
			outcomes[map[bool]string{true: "valid", false: "against a rule"}[len(errs) == 0]]++
		}
	}
	if min(outcomes["out of bounds"], outcomes["valid"], outcomes["against a rule"]) < 100 {
		t.Errorf("the objects are too alike: %v", outcomes)
	}
}
