package nginx

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// workload is the Deployment or DaemonSet that runs ingress-nginx. It is zero if the input has none.
type workload struct {
	convert.Object
	args        map[string]string // flags of the controller
	podLabels   labels.Set
	ports       []corev1.ContainerPort
	hostNetwork bool
	version     []int // major and minor; nil if the image's tag does not tell
}

// imageVersion matches the tags of ingress-nginx's own images. Vendors number theirs in other ways.
var imageVersion = regexp.MustCompile(`ingress-nginx[/-]controller[-\w]*:v(\d+)\.(\d+)\.`)

// atLeast reports whether the input shows a version from the given one on.
func (w workload) atLeast(version ...int) bool { return slices.Compare(w.version, version) >= 0 }

// enabled reports whether a flag is switched on.
func (w workload) enabled(flag string) bool {
	on, _ := strconv.ParseBool(w.args[flag])
	return on
}

func (w workload) found() bool { return w.args != nil }

func (w workload) class() string { return cmp.Or(w.args["ingress-class"], defaultClass) }

func (w workload) annotationPrefix() string {
	if prefix := w.args["annotations-prefix"]; prefix != "" {
		return prefix + "/"
	}
	return annotationPrefix
}

func (c *conversion) workloads() []convert.Object {
	return slices.Concat(c.in.All("apps", "Deployment"), c.in.All("apps", "DaemonSet"))
}

// hasWorkload reports whether the input has any ingress-nginx.
func (c *conversion) hasWorkload() bool {
	return slices.ContainsFunc(c.workloads(), func(o convert.Object) bool { return readWorkload(o).found() })
}

// findWorkload returns the workload that serves the classes.
func (c *conversion) findWorkload() (found workload, _ error) {
	for _, o := range c.workloads() {
		w := readWorkload(o)
		chosen := slices.ContainsFunc(c.IngressClasses, func(class string) bool { return c.serves(w, class) })
		if !w.found() || c.ConfigMap.Name != "" && w.args["configmap"] != c.ConfigMap.String() ||
			c.ConfigMap.Name == "" && len(c.IngressClasses) > 0 && !chosen {
			continue
		}
		if found.found() && w.args["configmap"] != found.args["configmap"] {
			return workload{}, fmt.Errorf("both %s and %s run ingress-nginx. Convert one at a time: pass "+
				"--ingress-class %s or %s, each with a --gateway of its own. If they share a class, pass --configmap",
				found, o, c.classOf(found), c.classOf(w))
		}
		if !found.found() || chosen {
			found = w
		}
	}
	return found, nil
}

// readWorkload returns a zero workload if the object runs something else.
func readWorkload(o convert.Object) workload {
	var in struct {
		Spec struct {
			Template struct {
				Metadata struct{ Labels map[string]any }
				Spec     struct {
					HostNetwork bool
					Containers  []struct {
						Image         string
						Command, Args []string
						Ports         []corev1.ContainerPort
					}
				}
			}
		}
	}
	if o.Decode(&in) != nil {
		return workload{}
	}
	pod := in.Spec.Template
	for _, container := range pod.Spec.Containers {
		if words := slices.Concat(container.Command, container.Args); slices.Contains(words,
			"/nginx-ingress-controller") {
			w := workload{o, flagsIn(words, o.GetNamespace()), labels.Set{}, container.Ports, pod.Spec.HostNetwork, nil}
			if m := imageVersion.FindStringSubmatch(container.Image); m != nil {
				major, _ := strconv.Atoi(m[1])
				minor, _ := strconv.Atoi(m[2])
				w.version = []int{major, minor}
			}
			for key, value := range pod.Metadata.Labels {
				w.podLabels[key] = scalar(value)
			}
			return w
		}
	}
	return workload{}
}

func flagsIn(words []string, namespace string) map[string]string {
	args := map[string]string{}
	for i, word := range words {
		name, value, joined := strings.Cut(word, "=")
		if !joined {
			value = "true"
			if i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") {
				value = words[i+1]
			}
		}
		args[strings.TrimLeft(name, "-")] = strings.ReplaceAll(value, "$(POD_NAMESPACE)", namespace)
	}
	return args
}

// classController returns the controller that an IngressClass names, or "" if the input lacks it.
func (c *conversion) classController(class string) (controller string) {
	if o, ok := c.in.Get(ingressGroup, "IngressClass", "", class); ok {
		controller, _, _ = unstructured.NestedString(o.Object, "spec", "controller")
	}
	return controller
}

// serves reports whether the input shows that the workload serves a class.
func (c *conversion) serves(w workload, class string) bool {
	if w.enabled("ingress-class-by-name") && w.class() == class {
		return true
	}
	if controller := c.classController(class); controller != "" {
		return w.found() && controller == cmp.Or(w.args["controller-class"], "k8s.io/ingress-nginx")
	}
	return w.found() && w.class() == class
}

// classOf returns the name of a class that the workload serves.
func (c *conversion) classOf(w workload) string {
	for _, o := range c.in.All(ingressGroup, "IngressClass") {
		if c.serves(w, o.GetName()) {
			return o.GetName()
		}
	}
	return w.class()
}

// watches reports whether the workload reads the Ingresses of a namespace. known is false if the input cannot tell.
func (c *conversion) watches(w workload, namespace string) (watched, known bool) {
	if only := w.args["watch-namespace"]; only != "" {
		return only == namespace, !strings.Contains(only, "$")
	}
	selector, err := labels.Parse(w.args["watch-namespace-selector"])
	if err != nil || selector.Empty() {
		return true, err == nil
	}
	o, known := c.in.Get("", "Namespace", "", namespace)
	name := labels.Set{corev1.LabelMetadataName: namespace}
	return known && selector.Matches(labels.Merge(o.GetLabels(), name)), known
}

// hides reports whether --watch-namespace may keep ingress-nginx from seeing the Services and ConfigMaps of a
// namespace, and then records that as the verdict on a field. The selector of namespaces concerns only Ingresses.
func (w workload) hides(namespace string, notes *convert.Notes, field string) bool {
	switch only := w.args["watch-namespace"]; {
	case only == "" || only == namespace:
		return false
	case strings.Contains(only, "$"):
		notes.NotConverted(field, "it is left out, because the input does not tell whether ingress-nginx watches the "+
			"namespace "+namespace+". Substitute the variable in --watch-namespace")
	default:
		notes.NoEffect(field, "ingress-nginx ignores it, since it does not watch the namespace "+namespace)
	}
	return true
}

// onAllAddresses reports whether a port is open on all addresses of the node.
func onAllAddresses(p corev1.ContainerPort) bool {
	return p.HostPort != 0 && slices.Contains([]string{"", "0.0.0.0", "::"}, p.HostIP)
}

// opensHTTPOnNodes reports whether the pods serve HTTP or HTTPS on their nodes, and neither on one address only.
func (w workload) opensHTTPOnNodes() bool {
	open := false
	for _, p := range w.ports {
		if p.HostPort != 0 && w.schemeOf(corev1.ServicePort{Port: p.ContainerPort}) != "" {
			open = onAllAddresses(p)
			if !open {
				break
			}
		}
	}
	return open || w.hostNetwork
}
