package installation

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// Errors returned by Authorizer.Check.
var (
	ErrUnauthenticated = errors.New("the API server does not know this token")
	ErrForbidden       = errors.New("forbidden")
)

// decisionLife is how long a decision is cached, and so how long a revoked right may remain effective.
const decisionLife = 30 * time.Second

// maxReviews limits concurrent reviews of unknown tokens, so that clients cannot flood the API server through a
// replica.
const maxReviews = 10

var (
	tokenReviews  = authenticationv1.SchemeGroupVersion.WithResource("tokenreviews")
	accessReviews = authorizationv1.SchemeGroupVersion.WithResource("subjectaccessreviews")
)

// Authorizer authorizes requests to the admin port against the users and the RBAC of the home cluster: a TokenReview
// identifies the owner of a bearer token, and a SubjectAccessReview decides whether that user may apply a verb to a
// path, as for the API server's own /metrics. While the API server does not answer, outage decides.
type Authorizer struct {
	client    dynamic.Interface
	decisions *cache.Expiring
	names     *cache.Expiring // of the owners of tokens; each outlives the decisions about its token
	reviews   chan struct{}
	outage    outage
}

// NewAuthorizer returns an Authorizer that sends its reviews to the cluster that c connects to.
func NewAuthorizer(c *rest.Config, replica string) (*Authorizer, error) {
	client, err := dynamic.NewForConfig(kubeclient.Prepare(c, replica))
	if err != nil {
		return nil, fmt.Errorf("creating the client that authorizes users of the admin port: %w", err)
	}
	return &Authorizer{client: client, decisions: cache.NewExpiring(), names: cache.NewExpiring(),
		reviews: make(chan struct{}, maxReviews),
		outage:  outage{ownToken: c.BearerTokenFile, scrapers: cache.NewExpiring(), refused: cache.NewExpiring()}}, nil
}

// Check returns nil if the owner of the token may apply method to path. Any error other than ErrUnauthenticated and
// ErrForbidden means that the cluster did not answer.
func (a *Authorizer) Check(ctx context.Context, token, method, path string) error {
	verb := strings.ToLower(method)
	id := idOf(token, verb, path)
	if decision, known := a.decisions.Get(id); known {
		err, _ := decision.(error)
		return err
	}
	if !a.outage.admits(ctx, id, token) {
		select {
		case a.reviews <- struct{}{}:
			defer func() { <-a.reviews }()
		case <-ctx.Done():
			return ctx.Err()
		}
		err := a.review(ctx, id, token, verb, path)
		a.outage.note(id, token, err)
		return err
	}
	// Neither a client that hangs up nor a queue of other reviews may look like an outage.
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), outageTimeout)
	defer cancel()
	err := a.review(limited, id, token, verb, path)
	a.outage.note(id, token, err)
	if !unanswered(err) || !a.outage.admits(ctx, id, token) { // Another request may have got a refusal meanwhile.
		return err
	}
	a.outage.noteAdmitted(id)
	if namespace, name := (kubeclient.Access{Token: token}).Account(); name != "" {
		a.names.Set(sha256.Sum256([]byte(token)), "system:serviceaccount:"+namespace+":"+name, 2*decisionLife)
	}
	return nil
}

// review asks the API server about a request, and caches its decision.
func (a *Authorizer) review(ctx context.Context, id requestID, token, verb, path string) error {
	user, err := a.user(ctx, token)
	if err != nil {
		return err
	}
	err = a.allowed(ctx, user, verb, path)
	if err == nil || errors.Is(err, ErrForbidden) { // only known users: made-up tokens must not fill the cache
		a.names.Set(sha256.Sum256([]byte(token)), user["username"], 2*decisionLife)
		a.decisions.Set(id, err, decisionLife)
	}
	return err
}

// Name returns the user name of a token's owner. Right after Check has allowed a request, it needs no API server.
func (a *Authorizer) Name(ctx context.Context, token string) (string, error) {
	known, _ := a.names.Get(sha256.Sum256([]byte(token)))
	if name, ok := known.(string); ok {
		return name, nil
	}
	user, err := a.user(ctx, token)
	name, _ := user["username"].(string)
	return name, err
}

// user returns the owner of a token as a TokenReview describes it.
func (a *Authorizer) user(ctx context.Context, token string) (map[string]any, error) {
	review, err := a.create(ctx, tokenReviews, "TokenReview", map[string]any{"token": token})
	if err != nil {
		return nil, err
	}
	if ok, _, _ := unstructured.NestedBool(review, "status", "authenticated"); !ok {
		return nil, ErrUnauthenticated
	}
	user, _, err := unstructured.NestedMap(review, "status", "user")
	return user, err
}

func (a *Authorizer) allowed(ctx context.Context, user map[string]any, verb, path string) error {
	spec := map[string]any{"nonResourceAttributes": map[string]any{"path": path, "verb": verb}}
	for from, to := range map[string]string{"username": "user", "uid": "uid", "groups": "groups", "extra": "extra"} {
		if v, ok := user[from]; ok {
			spec[to] = v
		}
	}
	review, err := a.create(ctx, accessReviews, "SubjectAccessReview", spec)
	if err != nil {
		return err
	}
	if ok, _, _ := unstructured.NestedBool(review, "status", "allowed"); !ok {
		return fmt.Errorf("%w: user %v may not %s %s; bind them to the ClusterRole fleetgate-operate, or if "+
			"they only need to look, to fleetgate-inspect or fleetgate-view", ErrForbidden, user["username"], verb, path)
	}
	return nil
}

func (a *Authorizer) create(ctx context.Context, what schema.GroupVersionResource, kind string,
	spec map[string]any) (map[string]any, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	out, err := a.client.Resource(what).Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": what.GroupVersion().String(), "kind": kind, "metadata": map[string]any{}, "spec": spec,
	}}, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kind, err)
	}
	return out.Object, nil
}
