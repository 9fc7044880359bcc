package convert

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/translate/event"
)

// Object is an object of the input. It is not validated.
type Object struct {
	*unstructured.Unstructured
	Source      string // FILE:LINE, or "" for an object read from a cluster
	Uncertainty string // usually ""; otherwise why the object in the cluster may differ from this one, with advice
}

// String returns KIND NAMESPACE/NAME.
func (o Object) String() string { return kindAndName(o.Unstructured) }

func kindAndName(u *unstructured.Unstructured) string {
	return u.GetKind() + " " + strings.TrimPrefix(u.GetNamespace()+"/"+u.GetName(), "/")
}

// Decode decodes the object into a typed struct. It ignores unknown fields.
func (o Object) Decode(into any) error {
	text, err := json.Marshal(o.Object)
	if err != nil {
		return err
	}
	return event.Decode(text, into)
}

// Input holds the objects to convert and the objects that they refer to. Its Secrets have keys, but no values.
type Input struct {
	objects           map[schema.GroupKind][]Object // sorted by namespace and name
	helmTemplateFiles []string                      // Helm template files that may declare objects to convert
	encryptedFiles    []string                      // files that git-crypt has encrypted
}

// All returns the objects of a kind, sorted by namespace and name.
func (in *Input) All(group, kind string) []Object {
	return in.objects[schema.GroupKind{Group: group, Kind: kind}]
}

// Get looks up an object. The namespace is "" for a cluster-scoped kind.
func (in *Input) Get(group, kind, namespace, name string) (Object, bool) {
	all := in.All(group, kind)
	i, found := slices.BinarySearchFunc(all, name, func(o Object, name string) int {
		return cmp.Or(strings.Compare(o.GetNamespace(), namespace), strings.Compare(o.GetName(), name))
	})
	// Retry by name alone: the file loader gives a namespace even to cluster-scoped objects of kinds it does not know.
	if !found && namespace == "" {
		i = slices.IndexFunc(all, func(o Object) bool { return o.GetName() == name })
		found = i >= 0
	}
	if !found {
		return Object{}, false
	}
	return all[i], true
}

// FromFiles reads the objects of the given kinds, and puts objects without a namespace into the given default one. It
// fails if a manifest cannot be parsed, because that manifest may restrict access to other objects.
func FromFiles(files gitops.Files, defaultNamespace string, kinds []Kind) (*Input, error) {
	names := []string{"HelmRelease"} // Run reports HelmReleases as not converted.
	for _, k := range kinds {
		names = append(names, k.Name)
	}
	contents := files.LoadRaw(defaultNamespace, names)
	var problems []error
	for _, p := range contents.Problems {
		problems = append(problems, errors.New(p.String()))
	}
	var objects []Object
	for _, raw := range contents.Objects {
		o := fileObject(raw)
		if o.GetName() == "" {
			problems = append(problems, fmt.Errorf("%s: the %s has no metadata.name. Add it", o.Source, o.GetKind()))
		}
		objects = append(objects, o)
	}
	if len(problems) > 0 {
		return nil, fmt.Errorf("nothing was converted, because manifests cannot be read:\n%w", errors.Join(problems...))
	}
	in := newInput(objects)
	in.encryptedFiles = contents.Encrypted
	in.helmTemplateFiles = slices.DeleteFunc(contents.Templates, func(file string) bool {
		return !slices.ContainsFunc(kinds, func(k Kind) bool {
			return k.Group != "" && !k.Optional && bytes.Contains(files[file].Data, []byte("kind: "+k.Name))
		})
	})
	return in, nil
}

func fileObject(raw gitops.RawObject) Object {
	o := Object{Unstructured: &unstructured.Unstructured{Object: raw.Fields},
		Source: fmt.Sprintf("%s:%d", raw.File, raw.Line)}
	o.SetNamespace(raw.Ref.Namespace)
	switch {
	case raw.Encrypted:
		o.Uncertainty = "it is encrypted with SOPS. Decrypt it, and convert it again"
	case raw.Patched:
		o.Uncertainty = "a kustomization patches it. Convert the output of kubectl kustomize"
	}
	return o
}

// Lister lists a resource in all namespaces of a cluster.
type Lister func(context.Context, schema.GroupVersionResource) ([]unstructured.Unstructured, error)

// FromCluster reads the objects of the given kinds, but never Secrets. It skips kinds that the cluster does not serve.
func FromCluster(ctx context.Context, list Lister, kinds []Kind, progress Progress) (*Input, error) {
	var objects []Object
	listed := map[schema.GroupVersionResource]bool{{Version: "v1", Resource: "secrets"}: true}
	for i, k := range kinds {
		progress.Step("listing kinds", i, len(kinds))
		what := schema.GroupVersionResource{Group: k.Group, Version: k.Version, Resource: k.Resource}
		if listed[what] {
			continue
		}
		items, err := list(ctx, what)
		if err != nil && !apierrors.IsNotFound(err) && (!k.Optional || !apierrors.IsForbidden(err)) {
			return nil, err
		}
		listed[what] = err == nil
		for i := range items {
			objects = append(objects, Object{Unstructured: &items[i]})
		}
	}
	return newInput(objects), nil
}

func newInput(objects []Object) *Input {
	slices.SortStableFunc(objects, func(a, b Object) int {
		return cmp.Or(strings.Compare(a.GetNamespace(), b.GetNamespace()), strings.Compare(a.GetName(), b.GetName()))
	})
	in := &Input{objects: map[schema.GroupKind][]Object{}}
	for _, o := range objects {
		if o.GetKind() == "Secret" {
			redactSecret(o)
		}
		kind := o.GroupVersionKind().GroupKind()
		all := in.objects[kind]
		if len(all) == 0 || all[len(all)-1].String() != o.String() {
			in.objects[kind] = append(all, o)
		} else if first := &all[len(all)-1]; o.Uncertainty != "" || !reflect.DeepEqual(first.Object, o.Object) {
			first.Uncertainty = cmp.Or(o.Uncertainty,
				o.Source+" declares it differently. Convert one environment at a time")
		}
	}
	return in
}

// redactSecret removes a Secret's values, so that no converter can print them. It also removes the annotations, which
// may hold a copy of the values.
func redactSecret(secret Object) {
	keys := Map{}
	for _, field := range []string{"data", "stringData"} {
		values, _ := secret.Object[field].(Map)
		for key := range values {
			keys[key] = ""
		}
	}
	secret.Object = Map{"apiVersion": secret.GetAPIVersion(), "kind": "Secret", "type": secret.Object["type"],
		"metadata": Map{"namespace": secret.GetNamespace(), "name": secret.GetName()}, "data": keys}
}
