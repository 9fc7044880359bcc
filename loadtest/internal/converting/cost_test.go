package converting

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
)

// ingresses returns n Ingresses with a host and a certificate each, and with several mixtures of annotations and paths.
func ingresses(n int) string {
	const path = "      - path: %s\n        pathType: %s\n        backend:\n          service:\n            name: " +
		"%s-%d\n            port:\n              number: 80\n"
	var out strings.Builder
	for i := range n {
		fmt.Fprintf(&out, "---\napiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata:\n  name: web-%d\n"+
			"  namespace: team-%d\n  annotations:\n    cert-manager.io/cluster-issuer: letsencrypt\n", i, i/10)
		for k, annotation := range []string{fmt.Sprintf("proxy-body-size: %dm", 1+i%50),
			fmt.Sprintf("whitelist-source-range: 10.%d.0.0/16", i%250), "rewrite-target: /$2",
			"auth-url: http://auth.login.svc.cluster.local/check", `enable-cors: "true"`} {
			if i%(k+2) == 0 {
				fmt.Fprintf(&out, "    nginx.ingress.kubernetes.io/%s\n", annotation)
			}
		}
		fmt.Fprintf(&out, "spec:\n  ingressClassName: nginx\n  tls:\n  - hosts: [h%d.example.com]\n"+
			"    secretName: web-%[1]d-tls\n  rules:\n  - host: h%[1]d.example.com\n    http:\n      paths:\n", i)
		if i%4 == 0 {
			fmt.Fprintf(&out, path, fmt.Sprintf("/app%d(/|$)(.*)", i), "ImplementationSpecific", "web", i)
		} else {
			fmt.Fprintf(&out, path, "/", "Prefix", "web", i)
		}
		if i%2 == 1 {
			fmt.Fprintf(&out, path, fmt.Sprint("/api/v", i%3), "Prefix", "api", i)
		}
	}
	return out.String()
}

// cost converts n Ingresses, and returns the seconds of CPU time and the peak memory in MiB.
func cost(t *testing.T, program string, n int) (float64, int64) {
	var report bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, "convert")
	cmd.Stdin, cmd.Stderr = strings.NewReader(ingresses(n)), &report
	out, err := cmd.Output()
	if sets := bytes.Count(out, []byte("\nkind: ListenerSet\n")); err != nil || sets != n {
		t.Fatalf("%s: %v, with %d ListenerSets for %d Ingresses\n%s", program, err, sets, n, &report)
	}
	state := cmd.ProcessState
	return (state.UserTime() + state.SystemTime()).Seconds(), state.SysUsage().(*syscall.Rusage).Maxrss >> 10
}

func TestMeasureConvertCost(t *testing.T) {
	release, n, rounds := "942debe7", 12, 1 // Other tests build the last release too.
	if os.Getenv("FLEETGATE_MEASURE") == "1" {
		release, n, rounds = "796809f4", 3000, 3
	}
	earlier, err := build.EarlierProgram(t.Context(), release, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	present, err := build.Own(t.Context(), "cmd/fleetgate", "fleetgate")
	if err != nil {
		t.Fatal(err)
	}
	var ratios []float64
	for range rounds {
		before, memoryBefore := cost(t, earlier, n)
		now, memory := cost(t, present, n)
		ratios = append(ratios, now/before)
		t.Logf("%d Ingresses: %.1f s and %d MiB; %s: %.1f s and %d MiB", n, now, memory, release, before, memoryBefore)
	}
	slices.Sort(ratios)
	t.Logf("the median ratio of CPU times is %.2f", ratios[rounds/2])
}
