package translation

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/translate/kinds"
)

// inputs holds the objects of the manifests, and information about the objects that they refer to.
type inputs struct {
	Config
	*gitops.Contents
	declaredObjects map[member.Ref]member.Object
	references      map[member.Ref][]reference
	standIns        map[member.Ref]member.Object
	// for each object that has a placeholder, a phrase that says what will create the real object
	origins map[member.Ref]string
	// certManagerSecrets maps each Secret that cert-manager creates to the Gateway or ListenerSet that requests the
	// Secret.
	certManagerSecrets map[member.Ref]string
}

func newInputs(contents *gitops.Contents, c Config) (*inputs, error) {
	in := &inputs{Config: c, Contents: contents, declaredObjects: map[member.Ref]member.Object{},
		references: map[member.Ref][]reference{}, standIns: map[member.Ref]member.Object{},
		origins: map[member.Ref]string{}, certManagerSecrets: map[member.Ref]string{}}
	for _, o := range contents.Objects {
		ref, annotations := refOf(o), o.GetAnnotations()
		in.declaredObjects[ref], in.references[ref] = o, referencesOf(o)
		if cmp.Or(annotations["cert-manager.io/issuer"], annotations["cert-manager.io/cluster-issuer"]) == "" {
			continue
		}
		for _, r := range in.references[ref] {
			if r.Kind == "Secret" && r.Namespace == ref.Namespace && slices.Contains(parentKinds, ref.Kind) {
				in.certManagerSecrets[r.Ref] = ref.String()
			}
		}
	}
	return in, in.addStandIns()
}

// all returns the objects of the manifests, followed by the placeholders for objects that the manifests lack.
func (in *inputs) all() []member.Object {
	return slices.Concat(in.Objects, slices.SortedFunc(maps.Values(in.standIns), func(a, b member.Object) int {
		return strings.Compare(refOf(a).String(), refOf(b).String())
	}))
}

// whyAssumedToExist returns a phrase that says why an object that the manifests do not declare will still exist, such
// as "it is assumed to exist". It returns "" if no reason is known.
func (in *inputs) whyAssumedToExist(ref member.Ref) string {
	if known := in.origins[ref]; known != "" {
		return known
	}
	for _, pattern := range in.Assume {
		if ok, _ := path.Match(strings.ToLower(pattern), strings.ToLower(assumePattern(ref))); ok {
			return "it is assumed to exist"
		}
	}
	if by := in.certManagerSecrets[ref]; by != "" {
		return "cert-manager creates it for " + by
	}
	return in.Origin(ref)
}

// assumePattern returns KIND/NAMESPACE/NAME, the form in which Config.Assume names an object.
func assumePattern(ref member.Ref) string { return ref.Kind + "/" + ref.Namespace + "/" + ref.Name }

// assumableKinds lists the kinds that Config.Assume may name.
var assumableKinds = append(kinds.Names(kinds.Assumable), "Secret", "ConfigMap", "Gateway", "ListenerSet")

// Validate returns an error that lists all invalid settings by the names of their flags.
func (c Config) Validate() error {
	var errs []error
	if c.Namespace != "" && len(validation.IsDNS1123Label(c.Namespace)) > 0 {
		errs = append(errs, fmt.Errorf("--namespace %q: want the name of a namespace", c.Namespace))
	}
	for _, class := range c.Classes {
		name, controller, has := strings.Cut(class, "=")
		if len(validation.IsDNS1123Subdomain(name)) > 0 || has && controller == "" {
			errs = append(errs, fmt.Errorf("--gateway-class %q: want NAME, or NAME=CONTROLLER", class))
		}
	}
	for _, pattern := range c.Assume {
		parts := strings.Split(pattern, "/")
		_, err := path.Match(pattern, "")
		if err != nil || len(parts) != 3 || slices.Contains(parts, "") ||
			!slices.ContainsFunc(assumableKinds, func(kind string) bool { return strings.EqualFold(kind, parts[0]) }) {
			errs = append(errs, fmt.Errorf("--assume %q: want KIND/NAMESPACE/NAME, where KIND is one of %s", pattern,
				strings.Join(assumableKinds, ", ")))
		}
	}
	return errors.Join(errs...)
}
