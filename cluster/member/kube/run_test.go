package kube

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member/provision"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// TestOneAPIServer runs the subtests that leave the server and the CRDs of the Gateway API alone.
func TestOneAPIServer(t *testing.T) {
	t.Parallel()
	apiserver.Share(t,
		apiserver.Part{Name: "Delivers", Run: delivers},
		apiserver.Part{Name: "ManySecrets", Run: manySecrets},
		apiserver.Part{Name: "ManySecretsRestricted", Run: manySecretsRestricted},
		apiserver.Part{Name: "AuthorityInSecret", Run: authorityInSecret},
		apiserver.Part{Name: "StatusOfOthersSurvives", Run: statusOfOthersSurvives},
		apiserver.Part{Name: "FirstStatusIsOneRequest", Run: firstStatusIsOneRequest},
		apiserver.Part{Name: "BackendBeforeItsRoute", Run: backendBeforeItsRoute},
		apiserver.Part{Name: "CatchesUp", Run: catchesUp},
		apiserver.Part{Name: "NeverGoesBack", Run: neverGoesBack},
		apiserver.Part{Name: "MarksCompareCopies", Run: marksCompareCopies},
		apiserver.Part{Name: "GoesOnWithoutAFailingKind", Run: goesOnWithoutAFailingKind},
		apiserver.Part{Name: "RequestOutrunsItsIndex", Run: requestOutrunsItsIndex},
		apiserver.Part{Name: "NoticesSilence", Run: noticesSilence},
		apiserver.Part{Name: "Tells", Run: tells},
		apiserver.Part{Name: "ServiceExports", Run: serviceExports},
		apiserver.Part{Name: "EarlierRights", Run: earlierRights},
		apiserver.Part{Name: "UnreadableAccess", Run: unreadableAccess},
		apiserver.Part{Name: "ScopeChanges", Run: scopeChanges},
		apiserver.Part{Name: "RightsSuffice", Run: rightsSuffice},
	)
}

// follow runs a source until the test ends.
func follow(t *testing.T, c *rest.Config) (*Source, *apiserver.View) {
	t.Helper()
	src, err := New(kubeclient.Cluster{Name: "c", Connect: c, Replica: "test"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return src, apiserver.Watch(t, src)
}

// TestInvalidKubeconfigIsReported: an invalid kubeconfig is reported as a problem of its cluster, and is not a fatal
// error.
func TestInvalidKubeconfigIsReported(t *testing.T) {
	path := filepath.Join(t.TempDir(), "east.yaml")
	if _, err := provision.New(kubeclient.Cluster{Name: "c", Connect: kubeclient.File(path, "")}); err != nil {
		t.Fatal(err)
	}
	src, _ := follow(t, kubeclient.File(path, ""))
	limit := time.After(time.Minute)
	for len(src.Problems()) == 0 {
		select {
		case <-limit:
			t.Fatal("no problem is reported")
		case <-time.After(10 * time.Millisecond):
		}
	}
	if p := src.Problems()[0]; p.File != "cluster c" || !strings.Contains(p.Message, path) ||
		!strings.Contains(p.Message, "without a restart") {
		t.Errorf("%+v", p)
	}
}
