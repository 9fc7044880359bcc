package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAddressesOfProviders(t *testing.T) {
	for to, want := range map[string][2]bool{ // in a cluster, and under dev
		"192.0.2.1:443": {true, true}, "10.0.0.1:443": {true, true}, "127.0.0.1:443": {false, true},
		"[::ffff:127.0.0.1]:443": {false, true}, "169.254.169.254:443": {}, "[fd00:ec2::254]:443": {},
		"0.0.0.0:443": {},
	} {
		for i, loopback := range []bool{false, true} {
			if err := (&identityProviders{allowLoopback: loopback}).rejectReservedAddress(to); (err == nil) != want[i] {
				t.Errorf("%s, with loopback %t: %v", to, loopback, err)
			}
		}
	}
}

// TestDialerOfProvidersChecksAddresses: the check does not rely on the URL, whose name may lead anywhere.
func TestDialerOfProvidersChecksAddresses(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	client, _ := (&identityProviders{}).newHTTPClient(nil)
	client.Transport = client.Transport.(providerTransport).next
	if _, err := client.Get(server.URL); err == nil || !strings.Contains(err.Error(), "reserved address (loopback)") {
		t.Errorf("got %v", err)
	}
}

// redirector is a transport without a network. It redirects to the parameter to.
type redirector struct{ asked []string }

func (f *redirector) RoundTrip(req *http.Request) (*http.Response, error) {
	f.asked = append(f.asked, req.URL.Host)
	w := httptest.NewRecorder()
	if to := req.URL.Query().Get("to"); to != "" {
		http.Redirect(w, req, to, http.StatusTemporaryRedirect)
	}
	return w.Result(), nil
}

func TestRedirectsOfProviders(t *testing.T) {
	for line, want := range map[string]int{"GET https://b.example": 2, "POST https://b.example": 1,
		"GET http://db.bank.svc": 1, "GET https://169.254.169.254": 1, "GET http://localhost": 1,
		"GET " + strings.Repeat("https://b.example?to=", 9): 1 + maxProviderRedirects} {
		fake := &redirector{}
		client, _ := (&identityProviders{}).newHTTPClient(nil)
		client.Transport = providerTransport{next: fake}
		method, to, _ := strings.Cut(line, " ")
		req, _ := http.NewRequest(method, "https://a.example?to="+to, nil)
		client.Do(req)
		if len(fake.asked) != want {
			t.Errorf("%s: asked %v", line, fake.asked)
		}
	}
}

// TestOnlyKeysArePassedOn, and no error quotes a response.
func TestOnlyKeysArePassedOn(t *testing.T) {
	const key = `{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"`
	for body, want := range map[string]string{
		`{"note": "private", "keys": [{"kty": "oct", "k": "private"}, ` + key + `, "note": "private"}]}`: key + "}",
		`{"private": 1}`: "no JSON Web Key Set", `{"keys": []}`: "withdrawn",
		`{"keys": [` + key + `}]}` + strings.Repeat(" ", maxProviderBodySize): "too large",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, body)
		}))
		p := &identityProviders{log: slog.New(slog.DiscardHandler), allowLoopback: true}
		set, err := p.fetchKeySet(t.Context(), server.URL, nil)
		if got := fmt.Sprint(string(set.keys), err); !strings.Contains(got, want) ||
			strings.Contains(got, "private") {
			t.Errorf("%.40s: want %s, got %s", body, want, got)
		}
		server.Close()
	}
}

func TestFetched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f cachedValue[int32]
		var fetches atomic.Int32
		var hangs, withdrawn atomic.Bool
		s := fetchSource[int32]{refreshAfter: time.Minute, maxAge: time.Hour, now: time.Now,
			fetch: func(ctx context.Context) (int32, error) {
				n := fetches.Add(1)
				time.Sleep(time.Millisecond)
				if hangs.Load() {
					<-ctx.Done()
				}
				if withdrawn.Load() {
					return 0, errCachedValueWithdrawn
				}
				return n, ctx.Err()
			}}
		expect := func(what string, value, total int32, longest time.Duration) {
			t.Helper()
			began := time.Now()
			var all sync.WaitGroup
			for range 100 {
				all.Go(func() {
					if got, err := f.get(t.Context(), s); got != value || (err != nil) != (value == 0) {
						t.Errorf("%s: %d, %v", what, got, err)
					}
				})
			}
			all.Wait()
			synctest.Wait()
			if fetches.Load() != total || time.Since(began) > longest {
				t.Errorf("%s: %d fetches, %v", what, fetches.Load(), time.Since(began))
			}
		}
		expect("at first", 1, 1, time.Millisecond)
		expect("while it is fresh", 1, 1, 0)
		time.Sleep(time.Minute)
		expect("after that", 2, 2, time.Millisecond)
		hangs.Store(true)
		time.Sleep(time.Minute)
		expect("when the provider hangs", 2, 3, maxRefreshWait)
		time.Sleep(providerTimeout)
		expect("just after a failure", 2, 3, 0)
		time.Sleep(refetchDelay)
		expect("while it fails", 2, 4, 0)
		time.Sleep(time.Hour)
		expect("when it is too old", 0, 5, providerTimeout)
		hangs.Store(false)
		time.Sleep(refetchDelay)
		expect("when the provider is back", 6, 6, time.Millisecond)
		withdrawn.Store(true)
		time.Sleep(time.Minute)
		if _, err := f.get(t.Context(), s); !errors.Is(err, errCachedValueWithdrawn) {
			t.Errorf("a withdrawn value: %v", err)
		}
	})
}

func TestPickClaims(t *testing.T) {
	all := map[string]any{"a": map[string]any{"b": 1, "c": 2}, "d": map[string]any{"e": 3, "f": 4}, "g": "text", "h": 5}
	got := pickClaims(all, [][]string{{"a"}, {"a", "b"}, {"d", "e"}, {"g"}, {"g", "x"}, {"absent", "y"}})
	if want := "map[a:map[b:1 c:2] d:map[e:3] g:text]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
	if text := claimHeaderValue("x\r\nx-admin: 1"); text != "" {
		t.Errorf("a header would hold %q", text)
	}
}
