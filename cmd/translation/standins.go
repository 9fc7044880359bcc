package translation

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	inferencev1 "sigs.k8s.io/gateway-api-inference-extension/api/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A stand-in is a placeholder for an object that exists only in the cluster, such as the Service of a Helm chart. It
// satisfies every reference to it, so that the compiler reports all other errors in the referring objects.

// apiGroupByStandInKind maps each kind whose missing objects may be replaced by placeholders (stand-ins) to its API
// group.
var apiGroupByStandInKind = func() map[string]string {
	out := map[string]string{"Secret": "", "ConfigMap": ""}
	for _, name := range kinds.Names(kinds.Assumable) {
		out[name] = kinds.Named(name).Group
	}
	return out
}()

// addStandIns adds a stand-in for each referenced object that the manifests lack but that is known to be created
// elsewhere, and for each GatewayClass in Config.Classes.
func (in *inputs) addStandIns() error {
	pair, err := standInKeyPair()
	if err != nil {
		return fmt.Errorf("making a stand-in for certificates: %w", err)
	}
	for _, class := range in.Classes {
		name, controller, _ := strings.Cut(class, "=")
		if controller == "" && len(in.ControllerNames) > 0 {
			controller = in.ControllerNames[0]
		}
		in.putStandIn(&gatewayv1.GatewayClass{Spec: gatewayv1.GatewayClassSpec{
			ControllerName: gatewayv1.GatewayController(controller)}}, member.Ref{Kind: "GatewayClass", Name: name})
	}
	for _, o := range in.Objects {
		for _, r := range in.references[refOf(o)] {
			if in.refersToMissingObject(r) {
				in.addStandIn(r, in.whyAssumedToExist(r.Ref), pair)
			}
		}
	}
	return nil
}

// exportKinds maps each kind of import to the kind of the objects that export it.
var exportKinds = map[string]string{"ServiceImport": "ServiceExport", record.InferencePoolImport: record.InferencePool}

// refersToMissingObject reports whether a reference names an object that the manifests do not declare, and that is of a
// kind for which a placeholder (stand-in) can be created.
func (in *inputs) refersToMissingObject(r reference) bool {
	if in.declaredObjects[member.Ref{Kind: exportKinds[r.Kind], Namespace: r.Namespace, Name: r.Name}] != nil {
		return false
	}
	group, ok := apiGroupByStandInKind[r.Kind]
	return ok && group == r.group && r.role != roleParent && in.declaredObjects[r.Ref] == nil
}

func (in *inputs) addStandIn(r reference, origin string, pair map[string][]byte) {
	if origin == "" {
		return
	}
	in.origins[r.Ref] = origin
	if r.data.field != "" {
		in.addStandInData(r, pair)
		return
	}
	switch r.Kind {
	case "Secret":
		in.putStandIn(&corev1.Secret{Type: corev1.SecretTypeTLS, Data: pair}, r.Ref)
	case "ConfigMap":
		in.putStandIn(&corev1.ConfigMap{Data: map[string]string{"ca.crt": string(pair["ca.crt"])}}, r.Ref)
	case record.InferencePool, record.InferencePoolImport:
		in.putStandIn(standInPool(), member.Ref{Kind: record.InferencePool, Namespace: r.Namespace, Name: r.Name})
	case "ServiceImport":
		in.putStandIn(&mcsv1beta1.ServiceExport{}, member.Ref{Kind: "ServiceExport", Namespace: r.Namespace, Name: r.Name})
		fallthrough
	default:
		service := member.Ref{Kind: "Service", Namespace: r.Namespace, Name: r.Name}
		in.putStandIn(&corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeClusterIP}}, service)
		if s, ok := in.standIns[service].(*corev1.Service); ok {
			addStandInPort(&s.Spec, r)
		}
	}
}

// standInPool returns a valid, exported pool.
func standInPool() *inferencev1.InferencePool {
	out := &inferencev1.InferencePool{}
	out.Annotations = map[string]string{record.AnnotationExport: record.ExportToClusterSet}
	out.Spec.Selector.MatchLabels = map[inferencev1.LabelKey]inferencev1.LabelValue{"app": "stand-in"}
	out.Spec.TargetPorts = []inferencev1.Port{{Number: 8000}}
	return out
}

// putStandIn adds o as the placeholder for the referenced object, unless the manifests declare that object or it
// already has a placeholder. It also adds a placeholder for the object's Namespace.
func (in *inputs) putStandIn(o member.Object, ref member.Ref) {
	if in.declaredObjects[ref] != nil || in.standIns[ref] != nil {
		return
	}
	o.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{Kind: ref.Kind})
	o.SetNamespace(ref.Namespace)
	o.SetName(ref.Name)
	o.SetGeneration(1)
	in.standIns[ref] = o
	if namespace := (member.Ref{Kind: "Namespace", Name: ref.Namespace}); ref.Namespace != "" {
		in.putStandIn(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
			Labels: map[string]string{corev1.LabelMetadataName: ref.Namespace}}}, namespace)
	}
}

// addStandInPort adds the port that a reference names, by number or by name, to a placeholder Service. It adds the port
// for both TCP and UDP.
func addStandInPort(spec *corev1.ServiceSpec, r reference) {
	name, number := r.sectionName, r.port
	if name == "" {
		name = fmt.Sprint("port-", number)
	} else {
		number = int32(65535 - len(spec.Ports))
	}
	if number != 0 && !slices.ContainsFunc(spec.Ports, func(p corev1.ServicePort) bool { return p.Name == name }) {
		spec.Ports = append(spec.Ports, corev1.ServicePort{Name: name, Port: number, Protocol: corev1.ProtocolTCP},
			corev1.ServicePort{Name: name + "-udp", Port: number, Protocol: corev1.ProtocolUDP})
	}
}

// standInKeyPair returns the data of a placeholder TLS Secret. The data is always the same, so that the outputs of two
// runs can be compared. Publishing the key is harmless: its certificate has expired, and names no host.
func standInKeyPair() (map[string][]byte, error) {
	seed := sha256.Sum256([]byte("stand-in"))
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), seed[:])
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1, 0)}
	template.Subject.CommonName = "stand-in"
	// A nil random source makes the signature deterministic (RFC 6979).
	certificate, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	public := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	return map[string][]byte{corev1.TLSCertKey: public, "ca.crt": public,
		corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})}, err
}
