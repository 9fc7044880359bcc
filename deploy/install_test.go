package deploy

import (
	"bytes"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"
)

var update = flag.Bool("update", false, "write the files to install from anew")

// TestInstallContainsAllManifests checks that install.yaml, which kubectl, kustomize and the chart install, consists of
// our own CRDs and of every manifest beside it, the namespace first and the replicas last. RBAC comes before the CRDs,
// so that AccessPolicies are never served but forbidden. It leaves the Gateway API's CRDs to whoever runs the cluster;
// install-with-gateway-api.yaml has those of the standard channel.
// install-without-gateway-api.yaml is the former name of install.yaml.
func TestInstallContainsAllManifests(t *testing.T) {
	manifests, err := filepath.Glob("*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	manifests = slices.DeleteFunc(manifests, func(f string) bool {
		return strings.HasPrefix(f, "install") || f == "namespace.yaml" || f == "replicas.yaml" ||
			f == "kustomization.yaml"
	})
	for name, crds := range map[string]string{"install.yaml": "crds/fleetgate.io_*.yaml",
		"install-without-gateway-api.yaml": "crds/fleetgate.io_*.yaml",
		"install-with-gateway-api.yaml":    "crds/*.yaml"} {
		files, err := filepath.Glob(crds)
		if err != nil || len(files) == 0 {
			t.Fatalf("no CRDs: %v", err)
		}
		together(t, name, slices.Concat([]string{"namespace.yaml"}, manifests, files, []string{"replicas.yaml"}))
	}
}

// together checks that a file consists of the given files. With -update it writes the file first.
func together(t *testing.T, name string, files []string) {
	t.Helper()
	want := []byte("# Fleetgate: kubectl apply --server-side -f " + name +
		"\n# Put together from the files beside it by `go test ./deploy -update`: change those.\n")
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		want = append(append(want, "---\n"...), bytes.TrimPrefix(b, []byte("---\n"))...)
	}
	generated(t, name, want)
}

// TestChartHasItsCopies checks the files that the chart repeats. Helm reads nothing outside of a chart.
func TestChartHasItsCopies(t *testing.T) {
	// With -update, the test above has written install.yaml by now.
	for _, file := range []string{"install.yaml", "examples/clusters/load-balancer.yaml"} {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		generated(t, filepath.Join("chart", filepath.Base(file)),
			slices.Concat([]byte("# A copy of deploy/"+file+", by `go test ./deploy -update`.\n"), b,
				[]byte("# The chart requires this last line.\n")))
	}
}

// TestNoSymbolicLinks: Flux omits links from a repository, and Git on Windows or a raw URL yields only the target's
// name.
func TestNoSymbolicLinks(t *testing.T) {
	err := filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type()&fs.ModeSymlink != 0 {
			t.Errorf("%s is a symbolic link: generate a copy instead", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// generated checks the content of a file. With -update it writes the file first.
func generated(t *testing.T, name string, want []byte) {
	t.Helper()
	if *update {
		if err := os.WriteFile(name, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(name)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is not what it consists of (%v): go test ./deploy -update", name, err)
	}
}

// read decodes the only object of a kind in a file.
func read(t *testing.T, file, kind string, into any) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, document := range bytes.Split(b, []byte("\n---\n")) {
		if bytes.Contains(document, []byte("\nkind: "+kind+"\n")) {
			if err := yaml.UnmarshalStrict(document, into); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatalf("%s has no %s", file, kind)
}

// TestDisksAndKeys checks that scaling down deletes no disk, because otherwise two of three could be lost at once, and
// that the keys that decrypt the secrets on a disk are not stored on any disk.
func TestDisksAndKeys(t *testing.T) {
	var replicas appsv1.StatefulSet
	read(t, "replicas.yaml", "StatefulSet", &replicas)
	if p := replicas.Spec.PersistentVolumeClaimRetentionPolicy; p == nil ||
		p.WhenScaled != appsv1.RetainPersistentVolumeClaimRetentionPolicyType {
		t.Errorf("disks of replicas that are scaled away: %+v", p)
	}
	i := slices.IndexFunc(replicas.Spec.Template.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == "keys" })
	if i < 0 || replicas.Spec.Template.Spec.Volumes[i].EmptyDir == nil ||
		replicas.Spec.Template.Spec.Volumes[i].EmptyDir.Medium != corev1.StorageMediumMemory {
		t.Error("the group's keys are not in memory")
	}
}

// TestWhoReachesWhichPort checks that the ports that proxies need are open to everyone, and no others.
func TestWhoReachesWhichPort(t *testing.T) {
	var policy networkingv1.NetworkPolicy
	read(t, "access.yaml", "NetworkPolicy", &policy)
	var open []int
	for _, rule := range policy.Spec.Ingress {
		for _, p := range rule.Ports {
			if len(rule.From) == 0 {
				open = append(open, p.Port.IntValue())
			}
		}
	}
	if !slices.Equal(open, []int{18000, 18001}) || !slices.Equal(policy.Spec.PolicyTypes,
		[]networkingv1.PolicyType{networkingv1.PolicyTypeIngress}) {
		t.Errorf("open to everybody are %v, for %v", open, policy.Spec.PolicyTypes)
	}
}
