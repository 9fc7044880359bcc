package call

import (
	"context"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/group"
)

// wire delivers each call to one handler, and records what was sent.
type wire struct {
	handler         group.Handler
	request, answer string
}

func (w *wire) Call(ctx context.Context, _, name string, body []byte) ([]byte, error) {
	return w.CallLeader(ctx, name, body)
}

func (w *wire) CallLeader(ctx context.Context, name string, body []byte) ([]byte, error) {
	answer, err := w.handler(ctx, "b", body)
	w.request, w.answer = name+" "+string(body), string(answer)
	return answer, err
}

func TestBothSidesUseJSON(t *testing.T) {
	const count Call[[]string, int] = "count"
	w := &wire{handler: count.Handler(func(_ context.Context, q []string) (int, error) { return len(q), nil })}
	n, err := count.Ask(t.Context(), w, "a", []string{"x", "y"})
	if n != 2 || err != nil || w.request != `count ["x","y"]` || w.answer != "2" {
		t.Errorf("got %d, %v, with the request %q and the answer %q", n, err, w.request, w.answer)
	}
	if _, err := w.handler(t.Context(), "b", []byte("[")); err == nil || !strings.Contains(err.Error(), "replica b") {
		t.Errorf("a damaged request gives %v, want an error that names its sender", err)
	}
}

// Earlier releases answer some calls without a body, and send {} where the request does not matter.
func TestEmptyHasNoBody(t *testing.T) {
	const ping Call[Empty, Empty] = "ping"
	w := &wire{handler: ping.Handler(func(context.Context, Empty) (Empty, error) { return Empty{}, nil })}
	if _, err := ping.AskLeader(t.Context(), w, Empty{}); err != nil || w.request != "ping " || w.answer != "" {
		t.Errorf("got %v, with the request %q and the answer %q", err, w.request, w.answer)
	}
	if _, err := w.handler(t.Context(), "b", []byte("{}")); err != nil {
		t.Errorf("a request with a body is refused: %v", err)
	}
}
