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

// workload is the Deployment, DaemonSet or StatefulSet that runs ingress-nginx. It is zero if the input has none.
type workload struct {
	convert.Object
	flags       map[string]string // flags of the controller
	podLabels   labels.Set
	ports       []corev1.ContainerPort
	hostNetwork bool
	version     []int // major and minor; nil if the image tag does not show them
}

// imageVersionRegexp matches the tags of the official ingress-nginx images. Vendors use other version schemes.
var imageVersionRegexp = regexp.MustCompile(`ingress-nginx[/-]controller[-\w]*:v(\d+)\.(\d+)\.`)

// versionAtLeast reports whether the controller is known to have the given version or a later one.
func (w workload) versionAtLeast(version ...int) bool { return slices.Compare(w.version, version) >= 0 }

// flagEnabled reports whether a boolean flag of the controller is true.
func (w workload) flagEnabled(flag string) bool {
	on, _ := strconv.ParseBool(w.flags[flag])
	return on
}

func (w workload) exists() bool { return w.flags != nil }

func (w workload) class() string { return cmp.Or(w.flags["ingress-class"], defaultIngressClassName) }

func (w workload) annotationPrefix() string {
	if prefix := w.flags["annotations-prefix"]; prefix != "" {
		return prefix + "/"
	}
	return annotationPrefix
}

func (c *conversion) workloads() []convert.Object {
	return slices.Concat(c.in.All("apps", "Deployment"), c.in.All("apps", "DaemonSet"), c.in.All("apps", "StatefulSet"))
}

// hasControllerWorkload reports whether the input contains any ingress-nginx workload.
func (c *conversion) hasControllerWorkload() bool {
	return slices.ContainsFunc(c.workloads(), func(o convert.Object) bool { return readWorkload(o).exists() })
}

// findWorkload returns the ingress-nginx workload that serves the classes to convert. It returns an error if the choice
// is ambiguous.
func (c *conversion) findWorkload() (found workload, _ error) {
	for _, o := range c.workloads() {
		w := readWorkload(o)
		chosen := slices.ContainsFunc(c.IngressClasses, func(class string) bool { return c.servesClass(w, class) })
		if !w.exists() || c.ConfigMap.Name != "" && w.flags["configmap"] != c.ConfigMap.String() ||
			c.ConfigMap.Name == "" && len(c.IngressClasses) > 0 && !chosen {
			continue
		}
		if found.exists() && w.flags["configmap"] != found.flags["configmap"] {
			return workload{}, fmt.Errorf("both %s and %s run ingress-nginx. Convert one at a time: pass "+
				"--ingress-class %s or %s, each with a --gateway of its own. If they share a class, pass --configmap",
				found, o, c.classOf(found), c.classOf(w))
		}
		if !found.exists() || chosen {
			found = w
		}
	}
	return found, nil
}

// readWorkload parses an object with a pod template. It returns a zero workload if the pods do not run ingress-nginx.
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
			w := workload{o, parseFlags(words, o.GetNamespace()), labels.Set{}, container.Ports,
				pod.Spec.HostNetwork, nil}
			if m := imageVersionRegexp.FindStringSubmatch(container.Image); m != nil {
				major, _ := strconv.Atoi(m[1])
				minor, _ := strconv.Atoi(m[2])
				w.version = []int{major, minor}
			}
			for key, value := range pod.Metadata.Labels {
				w.podLabels[key] = scalarText(value)
			}
			return w
		}
	}
	return workload{}
}

func parseFlags(words []string, namespace string) map[string]string {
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

// classController returns the controller that an IngressClass names, or "" if the input lacks the IngressClass.
func (c *conversion) classController(class string) (controller string) {
	if o, ok := c.in.Get(ingressGroup, "IngressClass", "", class); ok {
		controller, _, _ = unstructured.NestedString(o.Object, "spec", "controller")
	}
	return controller
}

// servesClass reports whether the input shows that the workload serves a class.
func (c *conversion) servesClass(w workload, class string) bool {
	if w.flagEnabled("ingress-class-by-name") && w.class() == class {
		return true
	}
	if controller := c.classController(class); controller != "" {
		return w.exists() && controller == cmp.Or(w.flags["controller-class"], "k8s.io/ingress-nginx")
	}
	return w.exists() && w.class() == class
}

// classOf returns the name of a class that the workload serves.
func (c *conversion) classOf(w workload) string {
	for _, o := range c.in.All(ingressGroup, "IngressClass") {
		if c.servesClass(w, o.GetName()) {
			return o.GetName()
		}
	}
	return w.class()
}

// watchesNamespace reports whether the workload reads the Ingresses of a namespace. known is false if the input cannot
// tell.
func (c *conversion) watchesNamespace(w workload, namespace string) (watched, known bool) {
	if only := w.flags["watch-namespace"]; only != "" {
		return only == namespace, !strings.Contains(only, "$")
	}
	selector, err := labels.Parse(w.flags["watch-namespace-selector"])
	if err != nil || selector.Empty() {
		return true, err == nil
	}
	o, known := c.in.Get("", "Namespace", "", namespace)
	name := labels.Set{corev1.LabelMetadataName: namespace}
	return known && selector.Matches(labels.Merge(o.GetLabels(), name)), known
}

// reportIfUnwatched returns true if ingress-nginx's --watch-namespace may hide a namespace's Services and ConfigMaps
// from it. In that case, it also adds a finding about the given field to the notes. It ignores
// --watch-namespace-selector, which affects only Ingresses.
func (w workload) reportIfUnwatched(namespace string, notes *convert.Notes, field string) bool {
	switch only := w.flags["watch-namespace"]; {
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

// hasHostPortOnAllAddresses reports whether a container port has a host port that is open on all addresses of the node.
func hasHostPortOnAllAddresses(p corev1.ContainerPort) bool {
	return p.HostPort != 0 && slices.Contains([]string{"", "0.0.0.0", "::"}, p.HostIP)
}

// opensHTTPOnNodes reports whether the pods expose HTTP or HTTPS on their nodes, with neither port bound to a single
// address.
func (w workload) opensHTTPOnNodes() bool {
	open := false
	for _, p := range w.ports {
		if p.HostPort != 0 && w.schemeOfServicePort(corev1.ServicePort{Port: p.ContainerPort}) != "" {
			open = hasHostPortOnAllAddresses(p)
			if !open {
				break
			}
		}
	}
	return open || w.hostNetwork
}
