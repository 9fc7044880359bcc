// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

const (
	externalDNS       = "sigs.k8s.io/external-dns"
	externalDNSModule = "loadtest/promises/lab/testdata/externaldns"
	dnsEndpoints      = "/apis/externaldns.k8s.io/v1alpha1/namespaces/" + install.Namespace + "/dnsendpoints"
)

// A zone returns the IPv4 addresses of a hostname, sorted, and their TTL.
type zone func(ctx context.Context, host string) ([]string, time.Duration, error)

func (b bench) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// startsRealZone starts Knot DNS and external-dns on the loopback interface of the clusters' network namespace.
func (b bench) startsRealZone() zone {
	source, err := build.Source(b.Context(), externalDNSModule, externalDNS)
	b.must(err)
	program := b.buildsExternalDNS(source.Dir)
	b.kubectl("apply", "-f", filepath.Join(source.Dir, "config/crd/standard/dnsendpoints.externaldns.k8s.io.yaml"))
	b.wait("crd/dnsendpoints.externaldns.k8s.io", "condition=Established")
	knot, err := exec.LookPath("knotd")
	if err != nil {
		knot, err = filepath.Abs(deploy + "../.cache/knot-3.2.6/knotd") // `make maintenance` fetches it.
		b.must(err)
	}
	dir := b.TempDir()
	b.must(os.CopyFS(dir, os.DirFS("testdata/knot")))
	b.keepsRunning(rig.Command{Args: []string{knot, "--config", "knot.conf"}, Dir: dir,
		Env: []string{"LD_LIBRARY_PATH=" + filepath.Dir(knot)}})
	b.until("Knot answers", func() bool { _, _, err := b.queries(b.Context(), "ns.example.test"); return err == nil })
	b.keepsRunning(rig.Command{Args: []string{program, "--kubeconfig=" + b.c.NodeKubeconfig, "--source=crd",
		"--namespace=" + install.Namespace, "--policy=sync", "--events", "--txt-owner-id=fleetgate",
		"--metrics-address=127.0.0.1:7979", "--provider=rfc2136", "--rfc2136-host=127.0.0.1", "--rfc2136-port=5353",
		"--rfc2136-zone=example.test", "--rfc2136-insecure", "--rfc2136-axfr", "--txt-wildcard-replacement=wildcard"},
		Env: []string{"HOME=" + dir}})
	return b.queries
}

// buildsExternalDNS builds a copy of its source with one change: the table of providers has only RFC 2136. The clients
// of the clouds would be most of the code to compile.
func (b bench) buildsExternalDNS(source string) string {
	fmt.Fprintln(os.Stderr, "build: external-dns (the first time takes some minutes)")
	dir := b.TempDir()
	b.must(os.CopyFS(dir, os.DirFS("testdata/externaldns")))
	b.must(os.CopyFS(filepath.Join(dir, "source"), os.DirFS(source)))
	edit := func(file string, change func(lines []string) []string) {
		text, err := os.ReadFile(filepath.Join(dir, file))
		b.must(err)
		lines := change(strings.Split(string(text), "\n"))
		b.must(os.WriteFile(filepath.Join(dir, file), []byte(strings.Join(lines, "\n")), 0o600))
	}
	edit("go.mod", func(lines []string) []string { return append(lines, "replace "+externalDNS+" => ./source\n") })
	edit("source/provider/factory/provider.go", func(lines []string) []string {
		return slices.DeleteFunc(lines, func(line string) bool {
			provider := strings.Contains(line, "external-dns/provider/") || strings.Contains(line, "externaldns.Provider")
			return provider && !strings.Contains(line, "rfc2136")
		})
	})
	root, err := build.Root(b.Context())
	b.must(err)
	module, err := filepath.Rel(root, dir)
	b.must(err)
	program, err := build.Tool(b.Context(), module, "external-dns", externalDNS)
	b.must(err)
	return program
}

// keepsRunning runs a server until the test ends. If that has failed, it logs the end of the server's output.
func (b bench) keepsRunning(cmd rig.Command) {
	output, err := os.Create(filepath.Join(b.TempDir(), "server.log"))
	b.must(err)
	cmd.Stdout, cmd.Stderr = output, output
	var running sync.WaitGroup
	running.Go(func() {
		if code, err := b.r.Run(b.Context(), cmd); b.Context().Err() == nil {
			b.Errorf("%s has ended with exit code %d: %v", cmd.Args[0], code, err)
		}
	})
	b.Cleanup(func() {
		running.Wait()
		_ = output.Close()
		if text, _ := os.ReadFile(output.Name()); b.Failed() {
			b.Logf("%s:\n%s", cmd.Args[0], text[max(0, len(text)-4000):])
		}
	})
}

// queries is the zone that Knot serves. Go's resolver would not tell the TTL.
func (b bench) queries(ctx context.Context, host string) (addresses []string, ttl time.Duration, err error) {
	m := dnsmessage.Message{Questions: []dnsmessage.Question{
		{Name: dnsmessage.MustNewName(host + "."), Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}}}
	if err := b.exchanges(ctx, &m); err != nil {
		return nil, 0, err
	}
	if m.RCode != dnsmessage.RCodeSuccess && m.RCode != dnsmessage.RCodeNameError {
		return nil, 0, fmt.Errorf("resolving %s: %v", host, m.RCode)
	}
	for _, answer := range m.Answers {
		if a, ok := answer.Body.(*dnsmessage.AResource); ok {
			addresses, ttl = append(addresses, netip.AddrFrom4(a.A).String()), time.Duration(answer.Header.TTL)*time.Second
		}
	}
	slices.Sort(addresses)
	return addresses, ttl, nil
}

// exchanges sends Knot a message over TCP, and replaces it with the answer.
func (b bench) exchanges(ctx context.Context, m *dnsmessage.Message) error {
	packet, err := m.Pack()
	if err != nil {
		return err
	}
	conn, err := b.r.Dial(ctx, "tcp", "127.0.0.1:5353")
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	size := uint16(len(packet))
	if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, size), packet...)); err != nil {
		return err
	}
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	packet = make([]byte, size)
	if _, err := io.ReadFull(conn, packet); err != nil {
		return err
	}
	return m.Unpack(packet)
}

// dnsEndpoint has the fields of a DNSEndpoint that the short form reads.
type dnsEndpoint struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		Endpoints []struct {
			DNSName, RecordType string
			RecordTTL           int
			Targets             []string
		}
	}
	Status struct{ ObservedGeneration int64 }
}

// startsObjectZone returns a zone that reads the DNSEndpoints themselves, so that CI need not build external-dns.
func (b bench) startsObjectZone() zone {
	b.kubectl("apply", "-f", deploy+"../cmd/replica/internal/dns/testdata/crd.json")
	b.wait("crd/dnsendpoints.externaldns.k8s.io", "condition=Established")
	config, err := clientcmd.BuildConfigFromFlags("", b.c.Kubeconfig)
	b.must(err)
	config.QPS = -1
	client := kubernetes.NewForConfigOrDie(config).RESTClient()
	return func(ctx context.Context, host string) (addresses []string, ttl time.Duration, _ error) {
		objects, err := observeDNSEndpoints(ctx, client)
		for _, o := range objects {
			for _, e := range o.Spec.Endpoints {
				if e.DNSName == host && e.RecordType == "A" {
					addresses, ttl = append(addresses, e.Targets...), time.Duration(e.RecordTTL)*time.Second
				}
			}
		}
		slices.Sort(addresses)
		return addresses, ttl, err
	}
}

// observeDNSEndpoints returns all DNSEndpoints, and notes that in their status, as external-dns does.
func observeDNSEndpoints(ctx context.Context, client rest.Interface) ([]dnsEndpoint, error) {
	var list struct{ Items []dnsEndpoint }
	body, err := client.Get().AbsPath(dnsEndpoints).DoRaw(ctx)
	if err == nil {
		err = json.Unmarshal(body, &list)
	}
	for _, o := range list.Items {
		if err == nil && o.Status.ObservedGeneration != o.Metadata.Generation {
			_, err = client.Patch(types.MergePatchType).AbsPath(dnsEndpoints, o.Metadata.Name, "status").
				Body(fmt.Appendf(nil, `{"status": {"observedGeneration": %d}}`, o.Metadata.Generation)).DoRaw(ctx)
		}
	}
	return list.Items, err
}
