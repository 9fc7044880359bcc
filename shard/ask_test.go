package shard

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// world is a controller's compiler with its requests to a cluster whose source delivers objects by name.
type world struct {
	cache    *cache
	ctl      *Controller
	compiler *translate.Compiler
	asking   *onDemand
	wanted   []event.Ref // by all controllers
	last     map[record.Key][]byte
}

func newWorld(c *cache) *world {
	w := &world{cache: c, ctl: &Controller{wake: make(chan struct{}, 1)}}
	w.compiler = translate.New(translate.Config{Cluster: "c", OnDemand: true,
		Committed: func(k record.Key) []byte { return w.last[k] }, ControllerNames: []string{"ours"},
		Owns: func(string) bool { return true },
		Seal: func(plain, _ []byte) ([]byte, error) { return plain, nil }, Version: func([]byte) string { return "v" }})
	w.asking = new(newOnDemand(func(added, dropped []event.Ref) {
		c.updateRequests(w.ctl, added, dropped)
		w.wanted = c.requested()
	}))
	return w
}

// step does what a controller does with events, and with the immediate answers of the cache.
func (w *world) step(events ...event.Event) {
	for len(events) > 0 {
		w.compiler.Apply(w.asking.observe(events))
		w.asking.update(w.compiler)
		events, w.ctl.queue = w.ctl.queue, nil
	}
}

var (
	certificate    = event.Ref{Kind: "Secret", Namespace: "n", Name: "cert"}
	certificateKey = record.Key{Cluster: "c", Namespace: "n", Kind: record.KindSecret, Name: "cert"}
)

// https returns a Gateway that refers to a Secret, and its class.
func https() []event.Event {
	return []event.Event{
		{Kind: "GatewayClass", Name: "k", Object: &gatewayv1.GatewayClass{ObjectMeta: metav1.ObjectMeta{Name: "k"},
			Spec: gatewayv1.GatewayClassSpec{ControllerName: "ours"}}},
		{Kind: "Gateway", Namespace: "n", Name: "g",
			Object: &gatewayv1.Gateway{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: "g"},
				Spec: gatewayv1.GatewaySpec{GatewayClassName: "k",
					Listeners: []gatewayv1.Listener{{Name: "l", Port: 443, Protocol: gatewayv1.HTTPSProtocolType,
						TLS: &gatewayv1.ListenerTLSConfig{CertificateRefs: []gatewayv1.SecretObjectReference{
							{Name: "cert"}}}}}}}},
	}
}

// TestUnansweredIsNotProposed: a Secret is not treated as absent before its request is answered. It is requested while
// a Gateway refers to it, and dropped afterwards.
func TestUnansweredIsNotProposed(t *testing.T) {
	w := newWorld(newCache())
	w.step(https()...)
	if len(w.wanted) != 1 || w.wanted[0] != certificate {
		t.Fatalf("wanted is %v, want the Gateway's certificate", w.wanted)
	}
	if _, compiled := w.compiler.Record(certificateKey); !compiled || !w.asking.held[certificateKey] {
		t.Errorf("the Secret's record may be proposed before the request for the Secret is answered (compiled %t)", compiled)
	}
	w.step(event.Event{Kind: "Secret", Namespace: "n", Name: "cert"})
	if w.asking.held[certificateKey] {
		t.Error("the record of a Secret that does not exist is held for ever")
	}
	w.step(event.Event{Kind: "Gateway", Namespace: "n", Name: "g"})
	if len(w.wanted) != 0 {
		t.Errorf("wanted is %v after the Gateway is gone", w.wanted)
	}
}

// TestAnotherControllerIsAnsweredFromTheCache: the cluster is not asked twice for the same object, whether it exists or
// not. The cache drops a Secret that no controller requests any more.
func TestAnotherControllerIsAnsweredFromTheCache(t *testing.T) {
	for name, object := range map[string]event.Object{"there": &corev1.Secret{}, "absent": nil} {
		c := newCache()
		first, second := newWorld(c), newWorld(c)
		first.step(https()...)
		c.observe([]event.Event{{Kind: "Secret", Namespace: "n", Name: "cert", Object: object}}, true, nil, nil)
		second.step(https()...)
		if second.asking.held[certificateKey] {
			t.Errorf("%s: the second controller waits for what the first one knows", name)
		}
		for _, w := range []*world{first, second} {
			w.step(event.Event{Kind: "Gateway", Namespace: "n", Name: "g"})
		}
		if c.objects.Len()+len(c.absent)+len(c.asks) != 0 {
			t.Errorf("%s: the cache still holds %d objects", name, c.objects.Len())
		}
	}
}

// TestDeniedSecretHasAProblem: if a Secret may not be read, its record is written with the reason instead of being held
// back forever. The same applies to a controller that starts later. An existing good record is kept.
func TestDeniedSecretHasAProblem(t *testing.T) {
	c := newCache()
	denied := event.Event{Kind: "Secret", Namespace: "n", Name: "cert", Unknown: true, Denied: true}
	first, second, third := newWorld(c), newWorld(c), newWorld(c)
	first.step(https()...)
	c.observe([]event.Event{denied}, true, nil, nil)
	first.step(denied)
	second.step(https()...)
	for name, w := range map[string]*world{"told": first, "starts later": second} {
		var r record.Secret
		p, _ := w.compiler.Record(certificateKey)
		if err := record.Unmarshal(p.Payload, &r); err != nil || r.Problem == nil ||
			!strings.Contains(r.Problem.Message, "RBAC forbids") || w.asking.held[certificateKey] {
			t.Errorf("%s: the record is %+v (held %t, %v)", name, r, w.asking.held[certificateKey], err)
		}
	}
	good, _ := record.Marshal(record.Secret{Name: "c/n/cert", Sealed: []byte("sealed")})
	third.last = map[record.Key][]byte{certificateKey: good}
	third.step(https()...)
	if p, _ := third.compiler.Record(certificateKey); !record.Equal(p.Payload, good) {
		t.Error("the last good record of a Secret that may not be read is lost")
	}
	there := event.Event{Kind: "Secret", Namespace: "n", Name: "cert"}
	c.observe([]event.Event{there}, true, nil, nil)
	third.step(there)
	if p, _ := third.compiler.Record(certificateKey); record.Equal(p.Payload, good) {
		t.Error("a Secret that does not exist, as the cluster says at last, is taken for the one that may not be read")
	}
}
