// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// TestPagesFromInstallToUninstall follows the manual as an operator with two empty clusters does. Its steps build on
// each other, so it ends with the first that fails.
func TestPagesFromInstallToUninstall(t *testing.T) {
	t.Parallel()
	b := startClusters(t, 2)
	for _, step := range []struct {
		name string
		do   func(bench)
	}{
		{"Helm installs it", installsWithHelm},
		{"the manifests of the pages are valid", acceptsManifestsOfPages},
		{"it can be looked at and scraped", isLookedAt},
		{"a cluster is added, managed and removed", managesCluster},
		{"a release after an uninstall has all the data", reinstalls},
		{"it is checked, and collected for a bug report", isCollected},
		{"Helm scales it, and keeps that in an upgrade", func(b bench) {
			b.followsSection(section{page: "install.md", heading: "### Change a release"})
			b.followsSection(section{page: "upgrade.md", heading: "## With Helm", replace: helmInstall.replace})
			b.allWell(5)
		}},
		{"Argo CD's ConfigMap takes the health checks", patchesArgoCD},
		{"its data is deleted on purpose", func(b bench) {
			b.followsSection(section{page: "install.md", heading: "## Uninstall"})
			b.followsSection(section{page: "install.md", heading: "## Delete the data"})
			b.wait("crd/envoyfleets.fleetgate.io", "delete")
		}},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.do(bench{t, b.r, b.c}) }) {
			out, _ := b.try("get", "pods,services,events", "-A", "-o", "wide")
			t.Fatal(out)
		}
	}
}

func installsWithHelm(b bench) {
	b.enters(2, "fleetgate --context "+b.c.Name+" check", "FAILED   not installed")
	b.followsSection(section{page: "install.md", heading: "## Install the Gateway API"})
	checksBeforeInstalling(b)
	b.followsSection(helmInstall)
	b.followsSection(section{page: "install.md", heading: "## Create a GatewayClass"})
	b.allWell(3)
}

var helmInstall = section{page: "install.md", heading: "## Install with Helm",
	replace: []string{"registry.example/fleetgate@sha256:...", "fleetgate"}}

// reinstalls: a Gateway with an EnvoyFleet keeps serving without replicas, and its Envoys follow the new ones.
func reinstalls(b bench) {
	b.applies("apiVersion: fleetgate.io/v1alpha1\nkind: EnvoyFleet\nmetadata: {name: small}\nspec: {replicas: 1}")
	b.kubectl("apply", "-f", examples+"app.yaml", "-f", examples+"gateway.yaml", "-f", examples+"route.yaml")
	b.kubectl("patch", "gtw", "nginx-gateway", "--type=merge", "-p",
		`{"spec":{"infrastructure":{"parametersRef":{"group":"fleetgate.io","kind":"EnvoyFleet","name":"small"}}}}`)
	b.wait("gtw/nginx-gateway", "condition=programmed")
	address := b.address("nginx-gateway") + ":8080"
	b.eventually("the welcome page", address, "localhost", isWelcome)
	data := func() string {
		return b.kubectl("get", "envoyfleet/small", "-o", "jsonpath={.metadata.uid}") + b.kubectl("-n",
			install.Namespace, "get", "pvc,secret", "-l", "owner!=helm", "-o", "jsonpath={.items[*].metadata.uid}")
	}
	before := data()

	b.followsSection(section{page: "install.md", heading: "## Uninstall"})
	b.eventually("the welcome page without replicas", address, "localhost", isWelcome)
	b.followsSection(helmInstall)

	if after := data(); after != before {
		b.Errorf("the EnvoyFleet, the volumes and the Secrets were %s, and are %s", before, after)
	}
	b.kubectl("patch", "httproute", "nginx-route", "--type=merge", "-p", `{"spec":{"hostnames":["again.example"]}}`)
	b.eventually("the changed route", address, "localhost", func(r *http.Response, _ string, err error) bool {
		return err == nil && r.StatusCode == http.StatusNotFound
	})
	b.eventually("the changed route", address, "again.example", isWelcome)
	b.until("the member cluster is read again", func() bool {
		out, _ := b.replica("fleetgate-0", "cluster", "show", b.r.Cluster(1).Name)
		return strings.Contains(out, "Synced")
	})
}

func patchesArgoCD(b bench) {
	b.kubectl("create", "namespace", "argocd")
	b.kubectl("-n", "argocd", "create", "configmap", "argocd-cm", "--from-literal=url=kept")
	b.followsSection(section{page: "gitops.md", heading: "## Argo CD"})
	b.shows([]string{"url: kept", "k8s.io_UDPRoute: |"}, "-n", "argocd", "get", "configmap", "argocd-cm", "-o", "yaml")
}

// acceptsManifestsOfPages: the API server would create every object that a page shows, and their GatewayClass exists.
func acceptsManifestsOfPages(b bench) {
	pages, err := readme.Pages(deploy + "..")
	if err != nil {
		b.Fatal(err)
	}
	manifests := ""
	for _, page := range pages {
		for _, block := range page.Blocks {
			ofPicker := strings.Contains(block.Text, "kind: EndpointPickerConfig") // It is a file, and no object.
			if block.Language == "yaml" && strings.HasPrefix(block.Text, "apiVersion:") && !ofPicker {
				manifests += "---\n" + block.Text
			}
		}
	}
	file := filepath.Join(b.TempDir(), "pages.yaml")
	if err := os.WriteFile(file, []byte(manifests), 0o600); err != nil {
		b.Fatal(err)
	}
	if err := install.InferencePoolCRD(b.Context(), b.r, io.Discard); err != nil {
		b.Fatal(err)
	}
	b.until("the API server serves pools", func() bool {
		_, err := b.try("get", "inferencepools")
		return err == nil
	})
	b.kubectl("create", "namespace", "acme")  // of the tenant in tenants.md
	b.kubectl("create", "namespace", "infra") // for any page that names it
	classes := b.kubectl("create", "--dry-run=server", "--validate=strict", "-f", file,
		"-f", deploy+"examples/https/gateway.yaml", "-f", deploy+"examples/https/app.yaml", "-o",
		"jsonpath={.spec.gatewayClassName} ")
	b.kubectl(append([]string{"get", "gatewayclass"}, strings.Fields(classes)...)...)
}

func isLookedAt(b bench) {
	b.followsSection(section{page: "troubleshooting.md", heading: "## Find the problem",
		shows: map[string]string{"status": "replicas live", "replica list": "Leader"}})
	b.kubectl("create", "namespace", "monitoring")
	authority := filepath.Join(b.TempDir(), "ca.crt")
	b.followsSection(section{page: "metrics.md", heading: "## Scrape the replicas",
		replace: []string{"fleetgate-ca.crt", authority}})
	if pem, err := os.ReadFile(authority); !strings.Contains(string(pem), "BEGIN CERTIFICATE") {
		b.Errorf("the file of the CA contains %q: %v", pem, err)
	}
	b.until("Prometheus may read the metrics", func() bool {
		_, err := b.try("auth", "can-i", "get", "/metrics", "--as=system:serviceaccount:monitoring:prometheus")
		return err == nil
	})
}

func managesCluster(b bench) {
	member := b.r.Cluster(1)
	names := []string{"home", b.c.Name, "prod-eu", member.Name}
	b.followsSection(section{page: "clusters.md", heading: "## Prepare the clusters", replace: names})
	const service, ingress = "service/fleetgate-elsewhere", "jsonpath={.status.loadBalancer.ingress[0].ip}"
	b.kubectl("-n", install.Namespace, "wait", service, "--for="+ingress, patience)
	names = append(names, "fleetgate.example.com", b.kubectl("-n", install.Namespace, "get", service, "-o", ingress),
		"cluster add", "cluster add --yes --api-server https://"+member.NodeIP.String()+":6443",
		"cluster remove", "cluster remove --yes", "FILE", member.NodeKubeconfig)

	b.followsSection(section{page: "clusters.md", heading: "## Add a cluster", replace: names,
		shows: map[string]string{"cluster add": "is a member cluster"}})
	b.passesCheck(member.Name) // The load balancer forwards to the replicas.
	b.followsSection(section{page: "clusters.md", heading: "## Check, pause and remove a cluster", replace: names,
		shows: map[string]string{"cluster list": member.Name, "cluster pause": "is paused",
			"cluster resume": "applied again", "cluster rotate": "new token", "cluster remove": "is removed"}})

	b.followsSection(section{page: "clusters.md", heading: "## Register a cluster with a Secret", replace: names})
	b.until("the Secret has registered the cluster", func() bool {
		out, _ := b.replica("fleetgate-0", "cluster", "show", member.Name)
		return strings.Contains(out, "Synced") && strings.Contains(out, "Secret")
	})
}
