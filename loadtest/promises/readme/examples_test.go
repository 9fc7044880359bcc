package readme

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// openIfMissing is what a comment of an example must say if no rule can name its AccessPolicy.
const openIfMissing = "open while this policy is missing"

// examples returns the code blocks of each page, and the text of each manifest in deploy/examples.
func examples(t *testing.T) map[string][]string {
	texts := map[string][]string{}
	for _, page := range manual(t) {
		for _, b := range page.Blocks {
			texts[page.File] = append(texts[page.File], b.Text)
		}
	}
	err := filepath.WalkDir(filepath.Join(root, "deploy/examples"), func(file string, _ fs.DirEntry, err error) error {
		if filepath.Ext(file) == ".yaml" {
			texts[file] = []string{read(t, file)}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

// TestExamplesAreSafeWithoutTheirPolicies: while a policy is missing, a route that it targets is unprotected, but a
// route that names it fails closed. Readers copy examples, so examples use the second form wherever it exists.
func TestExamplesAreSafeWithoutTheirPolicies(t *testing.T) {
	policies := 0
	for file, texts := range examples(t) {
		for _, text := range texts {
			policies += len(isAccessPolicy.FindAllString(text, -1))
			for _, complaint := range unsafePolicies(text) {
				t.Errorf("%s: %s", file, complaint)
			}
		}
	}
	if policies < 8 {
		t.Errorf("only %d examples of an AccessPolicy were found", policies)
	}
}

// TestFailoverShowsItsManifest: the page's commands apply the file, so the page must quote it exactly.
func TestFailoverShowsItsManifest(t *testing.T) {
	blocks := parsePage([]byte(read(t, filepath.Join(root, "deploy/docs/failover.md")))).Blocks
	i := slices.IndexFunc(blocks, func(b Block) bool { return b.Language == "yaml" })
	if i < 0 || !strings.Contains(read(t, filepath.Join(root, "deploy/examples/failover/shop.yaml")), blocks[i].Text) {
		t.Error("failover.md must show the Gateway and the route of deploy/examples/failover/shop.yaml")
	}
}

func TestUnsafeExamplesAreNoticed(t *testing.T) {
	const policy, names = "kind: AccessPolicy\nmetadata: {name: a}\n",
		"---\nfilters: [{extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: a}}]\n"
	for text, safe := range map[string]bool{
		policy + names: true,
		policy:         false,
		policy + "spec: {targetRefs: [{kind: HTTPRoute}]} # " + openIfMissing: false,
		policy + "spec: {targetRefs: [{kind: Gateway}]}":                      false,
		policy + "spec: {targetRefs: [{kind: Gateway}]} # " + openIfMissing:   true,
		policy + "spec: {public: true, targetRefs: [{kind: HTTPRoute}]}":      true,
		"{kind: AccessPolicy, spec: {targetRefs: [{kind: GRPCRoute}]}}":       false,
	} {
		if got := unsafePolicies(text); (len(got) == 0) != safe {
			t.Errorf("%s: got %q", text, got)
		}
	}
}

// isAccessPolicy matches the kind of an object, and not that of a reference, which follows its group.
var isAccessPolicy = regexp.MustCompile(`(?m)(^|^\{|v1alpha1, )kind: AccessPolicy\b`)

// unsafePolicies says what is wrong with the AccessPolicies of an example.
func unsafePolicies(example string) (out []string) {
	for _, text := range strings.Split(example, "\n---\n") {
		if !isAccessPolicy.MatchString(text) {
			continue
		}
		var p struct {
			Metadata struct{ Name string }
			Spec     struct {
				Public     bool
				Global     any
				TargetRefs []struct{ Kind string }
			}
		}
		err := yaml.Unmarshal([]byte(text), &p)
		named := regexp.MustCompile(`kind: AccessPolicy,\s+name: ` + regexp.QuoteMeta(p.Metadata.Name) + `}`)
		hasRules := func(t struct{ Kind string }) bool { return t.Kind == "HTTPRoute" || t.Kind == "GRPCRoute" }
		switch targets := p.Spec.TargetRefs; {
		case err != nil:
			out = append(out, "an AccessPolicy cannot be read: "+err.Error())
		case p.Spec.Public: // it only makes an exception
		case p.Spec.Global != nil: // no rule can name it
		case (len(targets) == 0 || slices.ContainsFunc(targets, hasRules)) && !named.MatchString(example):
			out = append(out, "show a rule that names the AccessPolicy "+p.Metadata.Name+" with ExtensionRef")
		case len(slices.DeleteFunc(targets, hasRules)) > 0 && !strings.Contains(text, openIfMissing):
			out = append(out, "say in a comment of "+p.Metadata.Name+" that its target is "+openIfMissing)
		}
	}
	return out
}
