package agent

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"
)

// TestAbandonedRequestsHoldUpNoOthers: all clients of a worker share its connection, and a handler may outlive its
// request.
func TestAbandonedRequestsHoldUpNoOthers(t *testing.T) {
	a, err := Start(Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	arrived := make(chan struct{})
	a.mux.HandleFunc("/slow", func(http.ResponseWriter, *http.Request) {
		arrived <- struct{}{}
		<-t.Context().Done()
	})
	client := &http.Transport{Protocols: &http.Protocols{},
		DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", a.Socket) }}
	client.Protocols.SetUnencryptedHTTP2(true)
	for i := range 1500 {
		ctx, leave := context.WithTimeout(t.Context(), time.Minute)
		go func() { <-arrived; leave() }()
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://agent/slow", nil)
		if _, err := client.RoundTrip(req); ctx.Err() != context.Canceled {
			t.Fatalf("request %d waits for those that were abandoned: %v", i, err)
		}
	}
}
