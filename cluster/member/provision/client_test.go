package provision

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// TestErrorsQuoteNoBody: if an API server does not answer with an object, its answer is neither written into a status
// nor logged.
func TestErrorsQuoteNoBody(t *testing.T) {
	for name, answer := range map[string]struct {
		code              int
		kind, body, wants string
	}{
		"an object that is none": {200, "application/json", `{"token":"s3cr3t"}`, "not an object"},
		"an error as JSON":       {500, "application/json", `{"token":"s3cr3t"}`, "500 Internal Server Error"},
		"an error as text":       {502, "text/plain", `s3cr3t`, "502 Bad Gateway"},
		"an error without words": {403, "application/json",
			`{"kind":"Status","apiVersion":"v1","details":{"causes":[{"message":"s3cr3t"}]}}`, "403 Forbidden"},
		"an error with too many": {422, "application/json",
			`{"kind":"Status","apiVersion":"v1","message":"wrong\u001b[2J\n` + strings.Repeat("x", 5000) + `s3cr3t"}`,
			"wrong[2J xxx"},
		"an error that is a page": {503, "text/html", `<html>s3cr3t</html>`, "503 Service Unavailable"},
	} {
		to := apiserver.Fake(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", answer.kind)
			w.WriteHeader(answer.code)
			_, _ = io.WriteString(w, answer.body)
		})
		i, err := New(kubeclient.Cluster{Name: "tenant", Connect: to})
		if err != nil {
			t.Fatal(err)
		}
		err = i.Apply(t.Context(), fleet.Object{"apiVersion": "v1", "kind": "Service",
			"metadata": map[string]any{"namespace": "n", "name": "g"}}, true)
		if err == nil || strings.Contains(err.Error(), "s3cr3t") || !strings.Contains(err.Error(), answer.wants) ||
			len(err.Error()) > 1<<10 {
			t.Errorf("%s: %v, want %q", name, err, answer.wants)
		}
		if s := apierrors.APIStatus(nil); errors.As(err, &s) &&
			strings.Contains(fmt.Sprintf("%+v", s.Status().Details), "s3cr3t") {
			t.Errorf("%s: its details hold it: %+v", name, s.Status().Details)
		}
	}
}

// TestErrorsKeepTheirMeaning: callers can still distinguish the errors of the API server.
func TestErrorsKeepTheirMeaning(t *testing.T) {
	to := apiserver.Fake(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After", "0")
		w.WriteHeader(http.StatusConflict)
		_, _ = io.WriteString(w,
			`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"AlreadyExists","code":409,`+
				`"message":"it is there"}`)
	})
	i, err := New(kubeclient.Cluster{Name: "tenant", Connect: to})
	if err != nil {
		t.Fatal(err)
	}
	err = i.Apply(t.Context(), fleet.Object{"apiVersion": "v1", "kind": "Service",
		"metadata": map[string]any{"namespace": "n", "name": "g"}}, false)
	if !apierrors.IsAlreadyExists(err) || err.Error() != "it is there" {
		t.Errorf("%v", err)
	}
}

// The pods of this cluster have an etcd of their own, whose revisions are far ahead of those of namespaces.
func TestAWatchIsComparedWithItsOwnResource(t *testing.T) {
	to := apiserver.Fake(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Query().Has("watch") {
			return
		}
		revision := "5000"
		if strings.HasSuffix(r.URL.Path, "/namespaces") {
			revision = "7"
		}
		_, _ = fmt.Fprintf(w, `{"kind":"PartialObjectMetadataList","apiVersion":"meta.k8s.io/v1",
			"metadata":{"resourceVersion":%q},"items":[{"metadata":{"name":"kube-system","uid":"u"}}]}`, revision)
	})
	c, err := New(kubeclient.Cluster{Name: "tenant", Connect: to})
	if err != nil {
		t.Fatal(err)
	}
	source := cache.ToListerWatcherWithContext(c.listWatch(pods, "", ""))
	w, err := source.WatchWithContext(t.Context(), metav1.ListOptions{ResourceVersion: "5000"})
	if err != nil {
		t.Fatalf("a watch from the newest revision of pods: %v", err)
	}
	w.Stop()
	_, err = source.WatchWithContext(t.Context(), metav1.ListOptions{ResourceVersion: "5001"})
	if !apierrors.IsResourceExpired(err) {
		t.Errorf("a watch from a revision that the cluster has lost: %v", err)
	}
}
