package registration

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/scope"
)

// Point is the result of checking one thing that Fleetgate needs from a cluster.
type Point struct {
	What   string
	OK     bool
	Detail string
	Remedy string // what to do if it is not OK
	Right  *Right // the rule of a role that it is about, nil = none

	Warning bool // the check passed, but Remedy suggests an improvement
}

// maxSkew is the largest harmless difference between the clocks of a cluster and of the control plane. Beyond it, new
// tokens and certificates may be rejected as not yet valid.
const maxSkew = 30 * time.Second

// Remedies.
const (
	applyAgain  = "fleetgate cluster add CONTEXT --name NAME applies the manifests again"
	installCRDs = "install the Gateway API: https://gateway-api.sigs.k8s.io/guides/getting-started/introduction/"
)

// RemedyUpgrade is the remedy for permissions and CRDs that are missing, or date from an earlier release.
const RemedyUpgrade = "run fleetgate cluster upgrade"

// Check checks everything that Fleetgate needs from a cluster, with the credentials that Fleetgate uses. uid is that of
// the kube-system namespace, "" = any; of is the part of the cluster that Fleetgate uses.
func Check(ctx context.Context, to *rest.Config, uid string, of scope.Scope) []Point {
	answer, err := probe(ctx, to)
	if err != nil {
		return []Point{{What: "API server", Detail: fmt.Sprintf("%s: %v", to.Host, kubeclient.SanitizeError(err)),
			Remedy: "make its API server reachable from the replicas, or register it again if its address, CA " +
				"certificate or credentials have changed"}}
	}
	out := []Point{
		{What: "API server", OK: true, Detail: fmt.Sprintf("%s, %s, answers in %s", to.Host, answer.version,
			answer.latency.Round(100*time.Microsecond))},
		{What: "clock", OK: answer.skew.Abs() <= maxSkew, Detail: fmt.Sprintf("differs by %s",
			answer.skew.Abs().Round(time.Second)), Remedy: "synchronize the clocks of the clusters, by NTP"},
	}
	if answer.certificate != nil {
		out = append(out, Point{What: "certificate", OK: time.Until(answer.certificate.NotAfter) > certificateNotice,
			Detail: describeCertificate(answer.certificate), Remedy: "renew the certificate of its API server"})
	}
	identity := Point{What: "identity", Detail: uid, Remedy: "remove this cluster and register the other one"}
	found, err := kubeclient.Identify(ctx, to)
	if identity.OK = err == nil && (uid == "" || string(found) == uid); err != nil {
		identity.Detail, identity.Remedy = err.Error(), applyAgain
	} else if !identity.OK {
		identity.Detail = fmt.Sprintf("another cluster answers: kube-system has UID %s, not %s", found, uid)
		identity.Remedy += ". If it is the home cluster or from --cluster: fleetgate cluster resume NAME --uid " +
			string(found)
	}
	out = append(out, identity, Point{What: "used", OK: true, Detail: of.String()})
	client, err := dynamic.NewForConfig(to)
	if err != nil {
		return append(out, Point{What: "client", Detail: err.Error()})
	}
	release, err := gatewayAPI(ctx, client)
	crds := Point{What: "Gateway API", OK: err == nil && release != "", Detail: release, Remedy: installCRDs}
	if err != nil {
		crds.Detail = kubeclient.SanitizeError(err).Error()
	} else if release == "" {
		crds.Detail = "not installed"
	}
	return slices.Concat(out, []Point{crds}, checkDefinitions(ctx, client), CheckRights(ctx, client, of))
}

// WithoutRenewal returns the points that matter if Fleetgate does not renew its credentials itself.
func WithoutRenewal(all []Point) []Point {
	return slices.DeleteFunc(slices.Clone(all), func(p Point) bool {
		return p.Right != nil && slices.Contains(p.Right.Resources, "serviceaccounts/token")
	})
}

// answer is what an API server says about itself.
type answer struct {
	version       string
	latency, skew time.Duration
	certificate   *x509.Certificate // nil = plain HTTP
}

// probe requests the version of an API server twice: the first request includes the time to connect.
func probe(ctx context.Context, to *rest.Config) (a answer, err error) {
	client, err := rest.HTTPClientFor(to)
	if err != nil {
		return a, err
	}
	for range 2 {
		began := time.Now()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(to.Host, "/")+"/version", nil)
		if err != nil {
			return a, err
		}
		resp, err := client.Do(req)
		if err != nil {
			return a, err
		}
		body, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
		if err = errors.Join(err, resp.Body.Close()); err != nil {
			return a, err
		}
		if resp.StatusCode != http.StatusOK {
			return a, fmt.Errorf("it answers %s", resp.Status)
		}
		a.latency = time.Since(began)
		if resp.TLS != nil {
			a.certificate = resp.TLS.PeerCertificates[0]
		}
		var v struct {
			GitVersion string `json:"gitVersion"`
		}
		if json.Unmarshal(body, &v) != nil || v.GitVersion == "" {
			return a, errors.New("the server that answers is not a Kubernetes API server")
		}
		a.version = kubeclient.SanitizeText(v.GitVersion)
		if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
			a.skew = time.Since(date)
		}
	}
	return a, nil
}

// certificateNotice is how long before its expiry Check reports the certificate of an API server.
const certificateNotice = 7 * 24 * time.Hour

// describeCertificate returns the fingerprint, the issuer and the expiry date of a certificate.
func describeCertificate(c *x509.Certificate) string {
	return fmt.Sprintf("SHA-256 %x, issued by %s, valid until %s", sha256.Sum256(c.Raw),
		kubeclient.SanitizeText(cmp.Or(c.Issuer.CommonName, c.Issuer.String())), c.NotAfter.UTC().Format(time.DateOnly))
}

var definitions = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1",
	Resource: "customresourcedefinitions"}

// gatewayAPI returns the release and channel of the Gateway API's CRDs in a cluster, "" if there are none.
func gatewayAPI(ctx context.Context, client dynamic.Interface) (string, error) {
	crd, err := client.Resource(definitions).Get(ctx, "gateways.gateway.networking.k8s.io", metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("finding the installed release of the Gateway API: %w", err)
	}
	notes := crd.GetAnnotations()
	return kubeclient.SanitizeText(strings.TrimSpace(notes["gateway.networking.k8s.io/bundle-version"] + " " +
		notes["gateway.networking.k8s.io/channel"])), nil
}

// maxReviews limits the number of concurrent access reviews.
const maxReviews = 8

// CheckRights checks each right of Rights with the credentials of a client.
func CheckRights(ctx context.Context, client dynamic.Interface, of scope.Scope) []Point {
	rights, err := Rights(of)
	if err != nil {
		return []Point{{What: "rights", Detail: err.Error()}}
	}
	out := make([]Point, len(rights))
	var asking errgroup.Group
	asking.SetLimit(maxReviews)
	for i, right := range rights {
		asking.Go(func() error {
			out[i] = checkRight(ctx, client, right)
			return nil
		})
	}
	_ = asking.Wait() // none of them fails: a failure is part of the result
	return out
}

// rightPrefix must keep its bytes: the CLI of v0.4.0 recognizes the check of a permission by it.
const rightPrefix = "right to "

// checkRight requests a review of each verb and resource of a right.
func checkRight(ctx context.Context, client dynamic.Interface, r Right) Point {
	p := Point{What: rightPrefix + r.String() + r.Where(), OK: true, Remedy: RemedyUpgrade, Right: &r}
	var missing []string
	for _, a := range attributes(r) {
		ok, err := allowed(ctx, client, a)
		if err != nil {
			return Point{What: p.What, Detail: kubeclient.SanitizeError(err).Error(), Remedy: applyAgain, Right: &r}
		}
		if !ok {
			what := a.Verb + " " + strings.TrimSuffix(a.Resource+"/"+a.Subresource, "/")
			if len(r.Namespaces) > 1 {
				what += " in " + a.Namespace
			}
			missing = append(missing, what)
		}
	}
	if len(missing) > 0 {
		p.OK, p.Detail = false, "missing: "+strings.Join(missing, ", ")
	}
	return p
}

// attributes returns each single permission of which a right consists.
func attributes(r Right) (out []authorizationv1.ResourceAttributes) {
	for _, group := range r.APIGroups {
		for _, of := range r.Resources {
			resource, subresource, _ := strings.Cut(of, "/")
			for _, verb := range r.Verbs {
				for _, name := range orAny(r.ResourceNames) {
					for _, namespace := range orAny(r.Namespaces) {
						out = append(out, authorizationv1.ResourceAttributes{Group: group, Resource: resource,
							Subresource: subresource, Verb: verb, Name: name, Namespace: namespace})
					}
				}
			}
		}
	}
	return out
}

// orAny returns names, or "" for any if there are none.
func orAny(names []string) []string {
	if len(names) == 0 {
		return []string{""}
	}
	return names
}

func allowed(ctx context.Context, client dynamic.Interface, a authorizationv1.ResourceAttributes) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	review, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&authorizationv1.SelfSubjectAccessReview{
		TypeMeta: metav1.TypeMeta{APIVersion: authorizationv1.SchemeGroupVersion.String(),
			Kind: "SelfSubjectAccessReview"},
		Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: &a}})
	if err != nil {
		return false, fmt.Errorf("encoding a review: %w", err)
	}
	got, err := client.Resource(authorizationv1.SchemeGroupVersion.WithResource("selfsubjectaccessreviews")).Create(ctx,
		&unstructured.Unstructured{Object: review}, metav1.CreateOptions{})
	if err != nil {
		return false, fmt.Errorf("reviewing the rights: %w", err)
	}
	ok, _, _ := unstructured.NestedBool(got.Object, "status", "allowed")
	return ok, nil
}

// Failed returns the points that are not OK.
func Failed(all []Point) []Point {
	return slices.DeleteFunc(slices.Clone(all), func(p Point) bool { return p.OK })
}
