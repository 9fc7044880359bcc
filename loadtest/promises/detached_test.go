package promises

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	cmdclient "github.com/fleetgate/fleetgate/cmd/client"
)

// TestStatusIsOfWhatIsServed: objects that are deleted or created anew during a pause have no status in their cluster,
// but are still served as before.
func TestStatusIsOfWhatIsServed(t *testing.T) {
	long(t)
	objects := object("Gateway", "invalid", "gatewayClassName: envoy\n"+
		"listeners: [{name: own, protocol: example.com/none, port: 81}]") +
		object("ListenerSet", "tenant", "parentRef: {name: gw}\nlisteners: [{name: set, protocol: HTTP, port: 82}]") +
		object("BackendTLSPolicy", "trust", "targetRefs: [{group: '', kind: Service, name: a}]\nvalidation: {hostname: "+
			"a.example, caCertificateRefs: [{group: '', kind: ConfigMap, name: lost}]}") +
		"---\n" + route("default", "good", "/good", "b") + "---\n" + route("default", "lost", "/lost", "a", "none")
	r := start(t, map[string]string{"gateway.yaml": base + backend("default", "a") + backend("default", "b"),
		"objects.yaml": objects}, "--replicas", "1")
	reported := func(inDirectory bool) {
		t.Helper()
		r.until("the directory has been read, and the good route is live", soon, func() bool {
			v, err := (&cmdclient.Client{Servers: r.adminAddresses()}).View(t.Context(), api.Query{})
			return err == nil && len(v.Routes) == 2 && (v.Routes[0].Where != "") == inDirectory && v.Routes[0].IsLive()
		})
		for _, finding := range []string{"listener own: UnsupportedProtocol", "ListenerSet default/tenant",
			"BackendTLSPolicy default/trust", "Service default/none does not exist"} {
			r.says(finding, "status")
		}
	}
	reported(true)
	r.until("dev counts its replica", soon, func() bool { return strings.Contains(r.dev.Output(), "starting 1 replica;") })
	r.says("is paused", "cluster", "pause", "dev")
	if err := os.Remove(filepath.Join(r.dir, "objects.yaml")); err != nil {
		t.Fatal(err)
	}
	reported(false)
	r.save("objects.yaml", objects)
	reported(true)
}
