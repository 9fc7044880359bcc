package survey

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
)

func TestCertificateListsItsListenersAndProblems(t *testing.T) {
	ours, valid := gateway("envoy", "a.shop.example"), certificate(t, "*.shop.example", -1, 30)
	w := newWorld(t)
	w.put("b", ours, certificate(t, "other.example", -1, 30)) // the same names in another cluster
	for _, c := range []struct{ manifests, want string }{
		{ours + valid, "[*.shop.example] secure:443="},
		{ours + set("b.shop.example") + certificate(t, "*.shop.example", -9, -1),
			"[*.shop.example] CertificateExpired secure:443=CertificateExpired tenant:8443=CertificateExpired"},
		{ours + set("b.example") + valid,
			"[*.shop.example] HostnameNotCovered tenant:8443=HostnameNotCovered secure:443="},
		{ours + certificate(t, "*.shop.example", -80, 1), "[*.shop.example] CertificateExpiresSoon secure:443="},
		{ours, ""},
		{valid, ""},
	} {
		w.put("a", c.manifests)
		use, err := w.Certificate(t.Context(), api.Ref{Cluster: "a", Kind: "Secret", Namespace: "default", Name: "tls"})
		var words []string
		if use.Certificate != nil {
			words = append(words, fmt.Sprint(use.Certificate.Names))
		}
		for _, f := range use.Findings {
			words = append(words, f.Reason)
		}
		for _, l := range use.Listeners {
			words = append(words, fmt.Sprintf("%s:%d=%s", l.Owner.Name, l.Port, l.Problem))
		}
		if got := strings.Join(words, " "); err != nil || got != c.want {
			t.Errorf("got %q (%v), want %q", got, err, c.want)
		}
	}
}

func TestSearchFindsTheCertificateThatClientsRefuse(t *testing.T) {
	w := newWorld(t)
	site := object(v1, "HTTPRoute", "site", "parentRefs: [{name: secure}], rules: [{"+toWeb+"}]")
	for until, want := range map[int]string{-1: "CertificateExpired", 30: ""} {
		w.put("a", gateway("envoy", "a.example"), certificate(t, "a.example", -9, until), web, site)
		found, err := w.Search(t.Context(), api.SearchQuery{Text: "site"})
		if err != nil || len(found.Hits) != 1 || cmp.Or(found.Hits[0].Finding, &api.Finding{}).Reason != want {
			t.Errorf("got %+v (%v), want a hit with the finding %q", found, err, want)
		}
	}
}
