package enroll

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/xds"
)

// world is a replica's certificate port with the API server behind it, and a pod.
type world struct {
	authority *pki.Authority
	address   string
	keeper    *Renewer
	review    func(cluster, token string) (Pod, error)
	gone      map[string]bool       // pods, by UID
	asked     func(context.Context) // called before each review

	mu  sync.Mutex
	now time.Time
}

func (w *world) clock() time.Time { w.mu.Lock(); defer w.mu.Unlock(); return w.now }

func (w *world) pass(d time.Duration) { w.mu.Lock(); defer w.mu.Unlock(); w.now = w.now.Add(d) }

func newWorld(t *testing.T) *world {
	t.Helper()
	dir := t.TempDir()
	a, err := pki.NewAuthority(dir, "proxies")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := a.Issue(dir, "xds", []string{"xds.fleetgate"}, nil, false, true)
	if err != nil {
		t.Fatal(err)
	}
	source, err := pki.Load(cert, key, a.CertFile())
	if err != nil {
		t.Fatal(err)
	}
	w := &world{authority: a, now: time.Now(), asked: func(context.Context) {}}
	w.review = func(cluster, token string) (Pod, error) {
		if cluster != "home" || token != "good" {
			return Pod{}, ErrDenied
		}
		return Pod{Namespace: "shop", ServiceAccount: "gw-envoy", UID: "u1", Gateway: "gw"}, nil
	}
	server := httptest.NewUnstartedServer(&Server{
		Sign: a.Sign, Now: w.clock, Log: slog.New(slog.DiscardHandler),
		Gone: func(who xds.Identity) bool { return w.gone[who.Proxy] },
		Review: func(ctx context.Context, cluster, token string) (Pod, error) {
			w.asked(ctx)
			return w.review(cluster, token)
		},
		Gateway: func(_, _, account string) (string, bool) {
			return strings.TrimSuffix(account, "-envoy"), account == "gw-envoy"
		},
		HasAccount: func(_ string, pod Pod, renews bool) bool {
			return pod.Gateway == "borrower" && (renews || pod.ServiceAccount == "gw-envoy")
		},
	})
	server.TLS = TLS(source.ServerConfig())
	server.StartTLS()
	t.Cleanup(server.Close)
	w.address = server.Listener.Addr().String()
	w.keeper = w.pod(t, "good")
	return w
}

func (w *world) pod(t *testing.T, token string) *Renewer {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "token")
	if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	trust, err := os.ReadFile(w.authority.CertFile())
	if err != nil {
		t.Fatal(err)
	}
	authority := filepath.Join(dir, "authority.pem")
	if err := os.WriteFile(authority, trust, 0o600); err != nil {
		t.Fatal(err)
	}
	return &Renewer{Dir: filepath.Join(dir, "identity"), Log: slog.New(slog.DiscardHandler), Now: w.clock,
		Poll: time.Second,
		Client: &Client{Address: w.address, ServerName: "xds.fleetgate", Cluster: "home", Authority: authority,
			Token: file}}
}

func (w *world) get(t *testing.T, k *Renewer, have *tls.Certificate) (*tls.Certificate, error) {
	t.Helper()
	cert, key, err := k.Client.Get(context.Background(), have)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	return &pair, nil
}

func TestATokenBecomesACertificateForItsOwnGateway(t *testing.T) {
	w := newWorld(t)
	if err := w.keeper.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	have, err := w.keeper.load()
	if err != nil {
		t.Fatal(err)
	}
	who, err := xds.ParseIdentity(have.Leaf)
	want := xds.Identity{Cluster: "home", Namespace: "shop", Gateway: "gw", Proxy: "u1"}
	if err != nil || who != want {
		t.Errorf("%+v, %v; want %+v", who, err, want)
	}
	if until := have.Leaf.NotAfter.Sub(w.now).Round(time.Minute); until != Life {
		t.Errorf("valid for %s, want %s", until, Life)
	}
}

// TestAnEnvoyFleetMayNameAnotherAccount: a pod belongs to its own Gateway, even with another fleet's account.
func TestAnEnvoyFleetMayNameAnotherAccount(t *testing.T) {
	w := newWorld(t)
	w.review = func(string, string) (Pod, error) {
		return Pod{Namespace: "shop", ServiceAccount: "gw-envoy", UID: "u1", Gateway: "borrower"}, nil
	}
	if err := w.keeper.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	have, err := w.keeper.load()
	if err != nil {
		t.Fatal(err)
	}
	if who, err := xds.ParseIdentity(have.Leaf); err != nil || who.Gateway != "borrower" {
		t.Errorf("%+v, %v", who, err)
	}
}

// TestAPodOfAnEarlierAccountRenewsOnlyItsOwnCertificate: the pods of the new account may never start.
func TestAPodOfAnEarlierAccountRenewsOnlyItsOwnCertificate(t *testing.T) {
	w := newWorld(t)
	get := func(account, uid string, have *tls.Certificate) (*tls.Certificate, error) {
		w.review = func(string, string) (Pod, error) {
			return Pod{Namespace: "shop", ServiceAccount: account, UID: uid, Gateway: "borrower"}, nil
		}
		return w.get(t, w.pod(t, "good"), have)
	}
	first, err := get("gw-envoy", "u1", nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := get("earlier", "u1", first); err != nil {
		t.Error(err)
	}
	if _, err := get("earlier", "u1", nil); err == nil {
		t.Error("a pod without a certificate got one")
	}
	if _, err := get("earlier", "u2", first); err == nil {
		t.Error("a pod renewed the certificate of another")
	}
}

func TestRequestsThatAreDenied(t *testing.T) {
	w := newWorld(t)
	first, err := w.get(t, w.keeper, nil)
	if err != nil {
		t.Fatal(err)
	}
	good := w.review
	for _, c := range []struct {
		failure string
		token   string
		have    *tls.Certificate
		review  func(string, string) (Pod, error)
		want    string
	}{
		{"a forged token", "forged", nil, good, "403"},
		{"a valid certificate makes good for a token that was denied", "forged", first, good, "403"},
		{"a token that is bound to no pod", "good", nil, func(string, string) (Pod,
			error) {
			return Pod{Namespace: "shop", ServiceAccount: "gw-envoy"}, nil
		}, "403"},
		{"a pod that somebody made under the fleet's service account", "good", nil, func(string, string) (Pod, error) {
			return Pod{Namespace: "shop", ServiceAccount: "gw-envoy", UID: "u"}, nil
		}, "403"},
		{"another service account of the namespace", "good", nil, func(string, string) (Pod, error) {
			return Pod{Namespace: "shop", ServiceAccount: "default", UID: "u"}, nil
		}, "503"},
		{"the API server is away and there is nothing to renew", "good", nil,
			func(string, string) (Pod, error) { return Pod{}, errors.New("away") }, "503"},
	} {
		w.review = c.review
		_, err := w.get(t, w.pod(t, c.token), c.have)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", c.failure, err, c.want)
		}
	}
}

// TestACertificateEndsWithItsPod: after a pod was deleted, its certificate cannot be renewed, even by a thief.
func TestACertificateEndsWithItsPod(t *testing.T) {
	w := newWorld(t)
	first, err := w.get(t, w.keeper, nil)
	if err != nil {
		t.Fatal(err)
	}
	away := func(string, string) (Pod, error) { return Pod{}, errors.New("away") }
	denied := func(string, string) (Pod, error) { return Pod{}, ErrDenied }
	another := func(string, string) (Pod, error) {
		return Pod{Namespace: "shop", ServiceAccount: "default", UID: "u2"}, nil
	}
	onlyHome := func(cluster, token string) (Pod, error) {
		if cluster != "home" {
			return away(cluster, token)
		}
		return denied(cluster, token)
	}
	for _, c := range []struct {
		failure, token, cluster string
		review                  func(string, string) (Pod, error)
		gone                    bool
	}{
		{"without a token", "", "home", denied, false},
		{"without a token while the API server is away", "", "home", away, false},
		{"with the token of another pod", "other", "home", another, false},
		{"with a cluster that is away", "any", "elsewhere", onlyHome, false},
		{"while the API server is away, and the pod is known to be gone", "old", "home", away, true},
	} {
		w.review, w.gone = c.review, map[string]bool{"u1": c.gone}
		k := w.pod(t, c.token)
		k.Client.Cluster = c.cluster
		if _, err := w.get(t, k, first); err == nil {
			t.Errorf("%s: renewed", c.failure)
		}
	}
}

// TestRequestsAreLimited: requests are limited before they reach an API server, and only for clients that send too
// many.
func TestRequestsAreLimited(t *testing.T) {
	now, reviews := time.Now(), 0
	s := &Server{Now: func() time.Time { return now }, Log: slog.New(slog.DiscardHandler),
		Review: func(context.Context, string, string) (Pod, error) { reviews++; return Pod{}, ErrDenied }}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		t.Fatal(err)
	}
	body, err := json.Marshal(request{Cluster: "home", CSR: csr})
	if err != nil {
		t.Fatal(err)
	}
	ask := func(from string) int {
		r := httptest.NewRequest(http.MethodPost, Path, bytes.NewReader(body))
		r.RemoteAddr = from
		r.Header.Set("Authorization", "Bearer forged")
		rec := httptest.NewRecorder()
		s.ServeHTTP(rec, r)
		return rec.Code
	}
	for n := range 2 * addressBurst {
		if code, limited := ask(fmt.Sprintf("[2001:db8::%x]:1", n)),
			n >= addressBurst; (code == http.StatusTooManyRequests) != limited {
			t.Fatalf("request %d: %d", n, code)
		}
	}
	if reviews != addressBurst {
		t.Errorf("%d reviews, want %d", reviews, addressBurst)
	}
	if code := ask("192.0.2.1:1"); code != http.StatusForbidden {
		t.Errorf("somebody else: %d", code)
	}
	now = now.Add(time.Minute)
	if code := ask("[2001:db8::1]:1"); code != http.StatusForbidden {
		t.Errorf("a minute later: %d", code)
	}
	for n := range 2 * totalBurst {
		ask(fmt.Sprintf("10.0.%d.%d:1", n/250, n%250))
	}
	if code := ask("192.0.2.2:1"); code != http.StatusTooManyRequests {
		t.Errorf("after many from everywhere: %d", code)
	}
	if n := len(s.limits.byAddress); n > maxAddresses {
		t.Errorf("%d addresses are remembered", n)
	}
}

// TestRenewalWithoutAnAPIServerEnds: a stolen certificate must not be valid forever, but a fleet must survive a long
// outage.
func TestRenewalWithoutAnAPIServerEnds(t *testing.T) {
	w := newWorld(t)
	have, err := w.get(t, w.keeper, nil)
	if err != nil {
		t.Fatal(err)
	}
	w.review = func(string, string) (Pod, error) { return Pod{}, errors.New("away") }
	end := have.Leaf.NotBefore.Add(MaxRenewal)
	began := have.Leaf.NotBefore
	for range 2 * int(MaxRenewal/Life) { // only the server's clock advances; TLS uses the machine's
		w.pass(Life / 2)
		next, err := w.get(t, w.keeper, have)
		if err != nil {
			break
		}
		if !next.Leaf.NotBefore.Equal(began) || next.Leaf.NotAfter.After(end) {
			t.Fatalf("renewed for %s to %s, the token was of %s", next.Leaf.NotBefore, next.Leaf.NotAfter, began)
		}
		have = next
	}
	if !have.Leaf.NotAfter.Equal(end) {
		t.Errorf("renewed until %s, want %s", have.Leaf.NotAfter, end)
	}
	w.pass(Life)
	if _, err := w.get(t, w.keeper, have); err == nil || !strings.Contains(err.Error(), "renewed without a token") {
		t.Errorf("after the last renewal: %v", err)
	}
}

// TestRenewalThatDoesNotExtendIsNotStored: close to MaxRenewal, a renewal no longer extends a certificate, and Envoy
// loads each one that is stored.
func TestRenewalThatDoesNotExtendIsNotStored(t *testing.T) {
	w := newWorld(t)
	k := w.keeper
	if err := k.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.review = func(string, string) (Pod, error) { return Pod{}, errors.New("away") }
	for last := ""; ; {
		have, err := k.load()
		if err != nil {
			t.Fatal(err)
		}
		end := have.Leaf.NotBefore.Add(MaxRenewal)
		if err := k.get(t.Context(), have); err != nil {
			t.Fatal(err)
		}
		now, err := os.Readlink(filepath.Join(k.Dir, current))
		if err != nil {
			t.Fatal(err)
		}
		if have.Leaf.NotAfter.Equal(end) {
			if now != last {
				t.Error("it was stored")
			}
			return
		}
		last = now
		w.pass(Life / 2)
	}
}

// TestASilentAPIServerLeavesTimeToRenew: an API server behind a network that drops everything counts as unavailable
// too, and the replica must answer before the pod gives up.
func TestASilentAPIServerLeavesTimeToRenew(t *testing.T) {
	w := newWorld(t)
	have, err := w.get(t, w.keeper, nil)
	if err != nil {
		t.Fatal(err)
	}
	w.asked = func(ctx context.Context) {
		if until, ends := ctx.Deadline(); !ends || time.Until(until) > requestTimeout/2 {
			t.Errorf("it is waited for until %s (%t), the pod waits for %s", until, ends, requestTimeout)
		}
	}
	w.review = func(string, string) (Pod, error) { return Pod{}, context.DeadlineExceeded }
	if _, err := w.get(t, w.keeper, have); err != nil {
		t.Error(err)
	}
}

// once is a log writer that cancels an attempt when its failure is logged.
type once context.CancelFunc

func (o once) Write(b []byte) (int, error) { o(); return len(b), nil }

// TestRenewalAfterExpiry: a replica rejects the handshake of a client whose certificate is no longer valid. The
// certificate to renew may become invalid while no replica answers, but the token stays valid.
func TestRenewalAfterExpiry(t *testing.T) {
	w, before := newWorld(t), newWorld(t)
	who := xds.Identity{Cluster: "home", Namespace: "shop", Gateway: "gw", Proxy: "u1"}
	for _, c := range []struct {
		failure string
		by      *pki.Authority
		until   time.Time
	}{
		{"it has ended", w.authority, w.now.Add(-time.Hour)},
		{"its authority has been replaced", before.authority, w.now.Add(time.Hour)},
	} {
		have := certificate(t, c.by, who, c.until)
		ctx, cancel := context.WithCancel(t.Context())
		w.keeper.Log = slog.New(slog.NewTextHandler(once(cancel), nil))
		if err := os.MkdirAll(w.keeper.Dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := w.keeper.get(ctx, have); err != nil {
			t.Errorf("%s: %v", c.failure, err)
		}
		cancel()
	}
}

// certificate returns an earlier certificate of a pod.
func certificate(t *testing.T, by *pki.Authority, who xds.Identity, until time.Time) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := by.Sign(key.Public(), who.URI(), until.Add(-Life), until)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(raw)
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Certificate{Certificate: [][]byte{block.Bytes}, PrivateKey: key, Leaf: leaf}
}

func TestStartWithAValidCertificateNeedsNoReplica(t *testing.T) {
	w := newWorld(t)
	if err := w.keeper.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	again := *w.keeper
	again.Client = &Client{Address: "127.0.0.1:1", Authority: w.keeper.Client.Authority}
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // it must not need a replica
	if err := again.Start(ctx); err != nil {
		t.Error(err)
	}
	w.pass(2 * Life)
	if err := again.Start(ctx); err == nil {
		t.Error("an expired certificate was accepted")
	}
}

// TestStoredCertificateAfterANodeCrash: files of a generation that were not synced when the node crashed exist, but are
// empty.
func TestStoredCertificateAfterANodeCrash(t *testing.T) {
	for _, empty := range []string{certName, keyName, trustName} {
		w := newWorld(t)
		if err := w.keeper.Start(context.Background()); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(w.keeper.Dir, current, empty), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := w.keeper.Start(context.Background()); err != nil {
			t.Fatal(err)
		}
		if _, err := w.keeper.load(); err != nil || w.keeper.trustChanged() {
			t.Errorf("%s was empty, and after the start: %v; the trust is to be stored again: %t", empty, err,
				w.keeper.trustChanged())
		}
	}
}

// TestCertificateAndKeyAreReplacedTogether: certificate, key and trust change in one rename.
func TestCertificateAndKeyAreReplacedTogether(t *testing.T) {
	w := newWorld(t)
	k := w.keeper
	if err := k.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	before, err := os.Readlink(filepath.Join(k.Dir, current))
	if err != nil {
		t.Fatal(err)
	}
	trust, err := os.ReadFile(k.Client.Authority)
	if err != nil {
		t.Fatal(err)
	}
	if k.trustChanged() {
		t.Error("the trust is the same")
	}
	if err := os.WriteFile(k.Client.Authority, append(trust, trust...), 0o600); err != nil {
		t.Fatal(err)
	}
	if !k.trustChanged() {
		t.Error("the trust has changed")
	}
	for range 3 {
		if err := k.restore(); err != nil {
			t.Fatal(err)
		}
	}
	after, err := os.Readlink(filepath.Join(k.Dir, current))
	if err != nil || after == before {
		t.Errorf("%s is still %s: %v", current, before, err)
	}
	if k.trustChanged() {
		t.Error("the new trust was not stored")
	}
	if _, err := k.load(); err != nil {
		t.Error(err)
	}
	if all, _ := filepath.Glob(filepath.Join(k.Dir, "*")); len(all) != 3 {
		t.Errorf("left are %v, want two generations and the link", all)
	}
}

// TestAnotherAuthorityMeansAnotherCertificate: a pod that outlived the installation that created it gets a certificate
// from the next one.
func TestAnotherAuthorityMeansAnotherCertificate(t *testing.T) {
	old, next := newWorld(t), newWorld(t)
	k := old.keeper
	if err := k.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	have, err := k.load()
	if err != nil {
		t.Fatal(err)
	}
	trust, err := os.ReadFile(next.authority.CertFile())
	if err != nil {
		t.Fatal(err)
	}
	before, err := os.ReadFile(k.Client.Authority)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(k.Client.Authority, append(trust, before...), 0o600); err != nil || k.untrusted(have.Leaf) {
		t.Fatalf("one of two authorities has signed it (%v)", err)
	}
	if err := os.WriteFile(k.Client.Authority, trust, 0o600); err != nil || !k.untrusted(have.Leaf) {
		t.Fatalf("its authority is gone (%v)", err)
	}
	k.Client.Address = next.address
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := make(chan struct{})
	go func() { k.Run(ctx); close(done) }()
	for deadline := time.After(time.Minute); ; {
		if have, err = k.load(); err == nil && !k.untrusted(have.Leaf) {
			break
		}
		select {
		case <-deadline:
			t.Fatal("no certificate of the new authority in a minute")
		case <-time.After(10 * time.Millisecond):
		}
	}
	cancel()
	<-done
}

func TestOtherPathsAreNotFound(t *testing.T) {
	rec := httptest.NewRecorder()
	(&Server{}).ServeHTTP(rec, httptest.NewRequest(http.MethodGet, Path, nil))
	if rec.Code != http.StatusNotFound {
		t.Errorf("GET: %d", rec.Code)
	}
}
