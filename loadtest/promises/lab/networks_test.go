// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

const exportsCRD = deploy + "experimental/multicluster.x-k8s.io_serviceexports.yaml"

func isUnavailable(r *http.Response, _ string, err error) bool {
	return err == nil && r.StatusCode == http.StatusServiceUnavailable
}

// exports exports a Service that has the pods of the example.
func (y yard) exports(name string) {
	y.Helper()
	y.makeService(name)
	y.applies("{apiVersion: multicluster.x-k8s.io/v1alpha1, kind: ServiceExport, metadata: {name: " + name + "}}")
}

// imports makes a route lead to a ServiceImport.
func (y yard) imports(route, service string) {
	y.Helper()
	y.kubectl("patch", "httproute/"+route, "--type=json", "-p", strings.Replace(farRoute, "far", service, 1))
}

// exportSays waits until the condition Ready of a ServiceExport has a status and a text.
func (y yard) exportSays(name, status, text string) {
	y.Helper()
	y.until("the ServiceExport says: "+text, func() bool {
		said := y.kubectl("get", "serviceexport/"+name, "-o",
			`jsonpath={range .status.conditions[?(@.type=="Ready")]}{.status} {.message}{end}`)
		return strings.HasPrefix(said, status) && strings.Contains(said, text)
	})
}

// prints checks the output of a command, and whether it succeeds.
func (c campaign) prints(text string, succeeds bool, args ...string) {
	c.Helper()
	said := ""
	defer func() { c.Log(said) }()
	c.until(fmt.Sprint(args, " says: ", text), func() bool {
		out, err := c.replica("fleetgate-0", args...)
		said = out
		return (err == nil) == succeeds && strings.Contains(strings.Join(strings.Fields(out), " "), text)
	})
}

// refusesAddressesOf gives an exported Service the address of a pod of the importing cluster, as equal pod ranges do.
// That pod would answer with 200.
func (c campaign) refusesAddressesOf(importer, exporter yard, service, host string) {
	c.Helper()
	address := importer.kubectl("get", "pods", "-l", "app=nginx", "-o", "jsonpath={.items[0].status.podIP}")
	exporter.applies(fmt.Sprintf(`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4,
  metadata: {name: twin, labels: {kubernetes.io/service-name: %s}}, ports: [{name: "", port: 80}],
  endpoints: [{addresses: [%q]}]}`, service, address))
	why := "the address " + address + " is also in its own pod range"
	exporter.exportSays(service, "False", why)
	importer.eventually("the import", importer.address, host, isUnavailable)
	c.prints(why, false, "cluster", "check", "home")
	exporter.kubectl("delete", "endpointslice/twin")
	importer.eventually("the import", importer.address, host, isWelcome)
}

// connectsPodNetworks: in a new installation, Envoys that edge replicas serve use the pods of another cluster only
// while both clusters have the same label, and none of the addresses is in their own pod range.
func (c campaign) connectsPodNetworks() {
	home, away := yardOf(c.bench), yardOf(bench{c.T, c.r, c.r.Cluster(1)})
	home.kubectl("apply", "--server-side", "-f", exportsCRD)
	home.wait("crd/serviceexports.multicluster.x-k8s.io", "condition=Established")
	home.exports("near")
	away.makeRoute("near", "near.example", "none")
	away.imports("near", "near")
	missing := away.c.Name + " does not use the pods of home, because nothing says that they have one pod network"
	home.exportSays("near", "False", missing)
	away.eventually("the import", away.address, "near.example", isUnavailable)
	c.prints(missing, false, "cluster", "check", away.c.Name)

	away.exports("near")
	away.eventually("its own pods", away.address, "near.example", isWelcome)
	c.prints("can take: default/near The pods of other clusters may be out of reach: "+missing, true,
		"cluster", "drain", away.c.Name, "--dry-run")
	away.kubectl("delete", "serviceexport/near", "service/near")
	away.eventually("the import", away.address, "near.example", isUnavailable)

	c.followsSection(section{page: "multi-cluster-services.md", heading: "## Connect the pod networks",
		replace: []string{"--context home", "--context " + c.c.Name, "prod-eu", away.c.Name}})
	home.exportSays("near", "True", "routes of all member clusters can use it")
	away.eventually("the other cluster's pods", away.address, "near.example", isWelcome)
	c.refusesAddressesOf(away, home, "near", "near.example")

	for _, name := range []string{"home", away.c.Name} {
		c.operator("cluster", "label", name, record.LabelNetwork+"-")
	}
	away.eventually("the import", away.address, "near.example", isUnavailable)
	away.kubectl("delete", "httproute/near")
	home.kubectl("delete", "serviceexport/near", "service/near")
}

// TestMeasureUpgradeWithImports: two clusters of the last release use each other's pods directly, without any label.
// The upgrade loses none of these requests. Afterwards Fleetgate suggests the label, and takes the pod ranges into
// account.
func TestMeasureUpgradeWithImports(t *testing.T) {
	if !measuring {
		t.Skip("builds another release, and takes some minutes: make measure runs it")
	}
	u := installsEarlier(t, lastRelease, "standard", 2)
	for _, in := range u.r.State().Clusters {
		bench{t, u.r, in}.kubectl("apply", "--server-side", "-f", exportsCRD)
	}
	u.servesTwo()
	home, away := u.yards[0], u.yards[1]
	for _, pair := range [][2]yard{{home, away}, {away, home}} {
		importer, service := pair[0], "of-"+pair[1].c.Name
		pair[1].exports(service)
		importer.makeRoute("far", "far.example", "none")
		importer.imports("far", service)
		importer.eventually("the other cluster's pods", importer.address, "far.example", isWelcome)
		for i := range loaded / 2 {
			importer.imports(fmt.Sprint("load-", i), service)
		}
		importer.allLive("load-")
	}
	u.loads()
	defer u.end()
	u.whileRoutesChange("## Upgrade")
	u.everythingRuns("fleetgate")
	u.whileRoutesChange("## Finish")
	u.says(upgradeFinished, "upgrade", "status")

	assumed := "home connects directly to the pods of " + away.c.Name
	away.exportSays("of-"+away.c.Name, "True", assumed)
	u.prints(assumed, true, "cluster", "check", "home")
	away.exports("spare")
	home.imports("far", "spare")
	u.refusesAddressesOf(home, away, "spare", "far.example")
	for _, name := range []string{"home", away.c.Name} {
		u.operator("cluster", "label", name, record.LabelNetwork+"=flat")
		u.flow(rate)
	}
	away.exportSays("of-"+away.c.Name, "True", "routes of all member clusters can use it")
	u.check()
}
