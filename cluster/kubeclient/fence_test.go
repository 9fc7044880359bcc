// SPDX-License-Identifier: Apache-2.0

package kubeclient

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"k8s.io/client-go/rest"
)

func TestFenceStopsWrites(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	deposed := errors.New("deposed")
	for name, config := range map[string]*rest.Config{"plain": {Host: server.URL},
		"with a transport": {Host: server.URL, Transport: server.Client().Transport}} {
		client, err := rest.HTTPClientFor(Prepare(config, "test"))
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			method      string
			fence, want error
		}{{"GET", deposed, nil}, {"PUT", nil, nil}, {"PUT", deposed, deposed}, {"PATCH", deposed, deposed},
			{"POST", deposed, deposed}, {"DELETE", deposed, deposed}} {
			ctx := WithFence(t.Context(), func(context.Context) error { return c.fence })
			request, _ := http.NewRequestWithContext(ctx, c.method, server.URL, nil)
			response, err := client.Do(request)
			if err == nil {
				_ = response.Body.Close()
			}
			if !errors.Is(err, c.want) {
				t.Errorf("%s: %s behind a fence that returns %v: %v", name, c.method, c.fence, err)
			}
		}
	}
}
