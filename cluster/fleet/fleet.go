// Package fleet provisions the Envoys of Gateways in the clusters that the Gateways live in, following GEP-1762.
//
// The objects of a Gateway's fleet are a pure function of its record, its parameters and the installation (Render). The
// necessary writes are a pure function of those and the live objects (plan). So an unchanged Gateway causes no write. A
// changed route causes none either, because routes are not an input. Fields that a user or an autoscaler set, and that
// Fleetgate does not, are kept.
//
// Four design decisions that are hard to see in the code:
//
// Envoys bind the listeners' own ports. With a mapping (80 to 10080), the bytes of a listener would depend on where a
// fleet runs. For ports below 1024 the pod sets the sysctl net.ipv4.ip_unprivileged_port_start, which the restricted
// Pod Security Standard allows. So it needs neither root nor NET_BIND_SERVICE.
//
// The pod template does not depend on the listeners. Their ports are only in the Service, so a new listener starts no
// rollout and breaks no connection.
//
// Each requested ClusterIP has a Service of its own, in addition to the fleet's. The clusterIP field of a Service is
// immutable, and the API server rejects an address that is taken or out of range. So a changed address leads to a new
// Service, and the fleet's own keeps its load balancer's address. An unavailable address is reported, and does not
// block the others (GEP-5093).
//
// A pod requests its own certificate (cluster/enroll), so the provisioned objects contain no secret.
package fleet

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Gateway holds everything that determines a fleet.
type Gateway struct {
	Cluster, Namespace, Name, UID, Class string
	Labels, Annotations                  map[string]string // of spec.infrastructure
	Addresses                            []Address         // that spec.addresses requests
	Ports                                []Port
	Closed                               []Port                  // those of Ports without a served listener
	Conflicted                           []Port                  // the ports in Closed whose listeners conflict
	Parameters                           v1alpha1.EnvoyFleetSpec // of class and Gateway, merged and valid

	maxUnavailable *intstr.IntOrString // of the workload, nil = the default: see withMaxUnavailable
}

// Address is a requested address.
type Address struct {
	Type        string
	Value       string // "" = any
	Routability string // "Cluster" = a ClusterIP (GEP-5093)
	Refused     string // why it cannot be assigned, "" = it can
}

// Port is a port of a listener.
type Port struct {
	Number   int32
	Protocol string // TCP or UDP
}

// Install holds the settings that all fleets of an installation share.
type Install struct {
	Image        string // contains fleetgate and envoy
	XDS          string // host:port of the replicas' xDS server
	Certificates string // host:port where the replicas issue certificates
	ServerName   string // in the replicas' certificates
	Authority    []byte // PEM: the CA of the replicas' and the proxies' certificates

	PullSecrets []string // names of Secrets in each fleet's namespace, unless its EnvoyFleet names others
}

// Labels and annotations of provisioned objects.
const (
	LabelGateway   = "gateway.networking.k8s.io/gateway-name"
	LabelClass     = "gateway.networking.k8s.io/gateway-class-name"
	LabelManagedBy = "app.kubernetes.io/managed-by"
	LabelFleet     = "fleetgate.io/fleet" // name of the fleet's objects; the workload's selector uses it

	AnnotationGateway = "fleetgate.io/gateway" // the Gateway's full name: a label holds only 63 characters
	AnnotationHash    = "fleetgate.io/hash"    // of the object as applied
	// on a Service for one requested address: the address, or a number if the request names none
	AnnotationAddress = "fleetgate.io/address"

	ManagedBy = "fleetgate" // the label's value, and the field manager
)

// Selector selects all provisioned objects.
const Selector = LabelManagedBy + "=" + ManagedBy + "," + LabelGateway

// Kind is a kind of provisioned object.
type Kind struct {
	schema.GroupVersionKind
	Resource string
}

// Kinds are all provisioned kinds, in the order in which they are applied: what pods need comes before them.
var Kinds = []Kind{
	{schema.GroupVersionKind{Version: "v1", Kind: "ServiceAccount"}, "serviceaccounts"},
	{schema.GroupVersionKind{Version: "v1", Kind: "ConfigMap"}, "configmaps"},
	{schema.GroupVersionKind{Version: "v1", Kind: "Service"}, "services"},
	{schema.GroupVersionKind{Group: "apps", Version: "v1", Kind: v1alpha1.KindDeployment}, "deployments"},
	{schema.GroupVersionKind{Group: "apps", Version: "v1", Kind: v1alpha1.KindDaemonSet}, "daemonsets"},
	{schema.GroupVersionKind{Group: "policy", Version: "v1", Kind: "PodDisruptionBudget"}, "poddisruptionbudgets"},
	{schema.GroupVersionKind{Group: "autoscaling", Version: "v2", Kind: "HorizontalPodAutoscaler"},
		"horizontalpodautoscalers"},
}

// Object is an object as applied: it contains only the fields that Fleetgate owns.
type Object map[string]any

func (o Object) metadata() map[string]any { m, _ := o["metadata"].(map[string]any); return m }

// Kind returns the object's kind.
func (o Object) Kind() string { return text(o["kind"]) }

// Name returns the object's name.
func (o Object) Name() string { return text(o.metadata()["name"]) }

// Namespace returns the object's namespace.
func (o Object) Namespace() string { return text(o.metadata()["namespace"]) }

func (o Object) uid() string { return text(o.metadata()["uid"]) }

func (o Object) version() string { return text(o.metadata()["resourceVersion"]) }

func (o Object) annotation(name string) string {
	a, _ := o.metadata()["annotations"].(map[string]any)
	return text(a[name])
}

func (o Object) label(name string) string {
	l, _ := o.metadata()["labels"].(map[string]any)
	return text(l[name])
}

func text(v any) string { s, _ := v.(string); return s }

// GatewayOf returns the Gateway that a provisioned object belongs to.
func (o Object) GatewayOf() (namespace, name string) {
	return o.Namespace(), o.annotation(AnnotationGateway)
}

// applied converts a typed object into the fields that it sets, and adds their hash. Unset fields (null, and the empty
// status that Go's types always have) are omitted: to apply a field is to own it.
func applied(o runtime.Object, kind Kind, meta metav1.ObjectMeta) (Object, error) {
	raw, err := json.Marshal(o)
	if err != nil {
		return nil, fmt.Errorf("rendering %s %s/%s: %w", kind.Kind, meta.Namespace, meta.Name, err)
	}
	var out Object
	if err := json.Unmarshal(raw, &out); err != nil {
		return nil, fmt.Errorf("rendering %s %s/%s: %w", kind.Kind, meta.Namespace, meta.Name, err)
	}
	delete(out, "status")
	out["apiVersion"], out["kind"] = kind.GroupVersion().String(), kind.Kind
	prune(out)
	if raw, err = json.Marshal(out); err != nil {
		return nil, fmt.Errorf("rendering %s %s/%s: %w", kind.Kind, meta.Namespace, meta.Name, err)
	}
	sum := sha256.Sum256(raw)
	out.metadata()["annotations"].(map[string]any)[AnnotationHash] = hex.EncodeToString(sum[:8])
	return out, nil
}

// prune removes nulls, and the empty strategy and resources that Go's types always have.
func prune(m map[string]any) {
	for k, v := range m {
		switch v := v.(type) {
		case nil:
			delete(m, k)
		case map[string]any:
			prune(v)
			if len(v) == 0 && (k == "strategy" || k == "updateStrategy" || k == "resources") {
				delete(m, k)
			}
		case []any:
			for _, item := range v {
				if one, ok := item.(map[string]any); ok {
					prune(one)
				}
			}
		}
	}
}
