// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

const route53Namespace = `xmlns="https://route53.amazonaws.com/doc/2013-04-01/"`

// recordSet is a ResourceRecordSet of Route 53's API.
type recordSet struct {
	Name, Type, SetIdentifier, Region string
	Weight, TTL                       int
	Values                            []string `xml:"ResourceRecords>ResourceRecord>Value"`
	Alias                             string   `xml:"AliasTarget>DNSName"`
}

func (r recordSet) canonical() recordSet {
	r.Name, r.Alias = strings.Replace(canonicalName(r.Name), `\052`, "*", 1), canonicalName(r.Alias)
	return r
}

// policy returns the routing policy. No record of these tests has the weight 0.
func (r recordSet) policy() string {
	switch {
	case r.Region != "":
		return "latency"
	case r.Weight > 0:
		return "weighted"
	}
	return "simple"
}

func (r recordSet) String() string {
	text := r.Type + ":" + cmp.Or(r.Alias, strings.Join(r.Values, ","))
	return text + map[string]string{"latency": "@" + r.Region, "weighted": fmt.Sprint("*", r.Weight)}[r.policy()]
}

type recordChangeRequest struct {
	Action string
	Record recordSet `xml:"ResourceRecordSet"`
}

// checkBatch returns why Route 53 would refuse a batch that moto accepts. The rules are those of the API reference for
// ResourceRecordSet and ChangeResourceRecordSets. Route 53 checks a new record against the changes before it.
func checkBatch(zone []recordSet, batch []recordChangeRequest) error {
	zone = slices.Clone(zone)
	for _, c := range batch {
		r := c.Record.canonical()
		at := slices.IndexFunc(zone, func(o recordSet) bool {
			return o.Name == r.Name && o.Type == r.Type && o.SetIdentifier == r.SetIdentifier
		})
		switch {
		case c.Action == "DELETE" && (at < 0 || !reflect.DeepEqual(zone[at], r)):
			return fmt.Errorf("%s has no record %s to delete", r.Name, r)
		case c.Action == "CREATE" && at >= 0:
			return fmt.Errorf("%s has %s already", r.Name, zone[at])
		case at >= 0 && zone[at].policy() != r.policy():
			return fmt.Errorf("%s of %s cannot change its routing policy in place", r, r.Name)
		case at >= 0:
			zone = slices.Delete(zone, at, at+1)
		}
		if c.Action == "DELETE" {
			continue
		}
		if len(r.SetIdentifier) > 128 || (r.SetIdentifier == "") != (r.policy() == "simple") ||
			r.Type == typeCNAME && len(r.Values) != 1 {
			return fmt.Errorf("%s of %s is invalid", r, r.Name)
		}
		for _, o := range zone {
			if o.Name == r.Name && conflicts(o, r) {
				return fmt.Errorf("%s cannot have %s beside %s", r.Name, r, o)
			}
		}
		zone = append(zone, r)
	}
	return nil
}

func conflicts(a, b recordSet) bool {
	if a.Type != b.Type {
		return a.Type == typeCNAME || b.Type == typeCNAME
	}
	return a.policy() != b.policy() || a.Region != "" && a.Region == b.Region ||
		a.policy() == "weighted" && a.Alias+b.Alias == "" && a.TTL != b.TTL
}

// A balancer is a load balancer. Its name, if it has one, resolves to its address.
type balancer struct{ name, address, region string }

// route53 is moto with the zone example.com. It adds what moto lacks: Route 53's rules for batches, and a name server.
type route53 struct {
	t                 *testing.T
	endpoint, moto    string // the URLs with and without the rules
	zonePath          string
	nameServer        string
	balancers         []balancer
	mu                sync.Mutex
	records           []recordSet // what moto has listed after the last batch
	random            *rand.Rand
	batches, listings int
	refusals          []string
	deniesChanges     bool // as if external-dns had lost its permission
}

// background runs a program until the test ends, and shows its last output if the test has failed.
func background(t *testing.T, env []string, args ...string) {
	var output bytes.Buffer
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, &output, &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_, _ = cmd.Process.Kill(), cmd.Wait()
		if t.Failed() {
			t.Logf("%s:\n%s", args[0], output.Bytes()[max(0, output.Len()-3000):])
		}
	})
}

func startRoute53(t *testing.T, s *apiserver.Server, balancers []balancer) *route53 {
	python, packages := cmp.Or(os.Getenv("PYTHON"), "python3"), filepath.Join(repository, ".cache/moto-5.2.5")
	out, err := exec.Command(python, filepath.Join(repository, "deploy/fetch.py"), "moto", packages).CombinedOutput()
	if err != nil {
		t.Fatalf("fetching moto: %v\n%s", err, out)
	}
	port := fmt.Sprint(freeport.Take(t))
	r := &route53{t: t, moto: "127.0.0.1:" + port, balancers: balancers, random: rand.New(rand.NewPCG(1, 1))}
	background(t, []string{"PATH=" + os.Getenv("PATH"), "PYTHONPATH=" + packages, "AWS_EC2_METADATA_DISABLED=true"},
		python, "testdata/moto_route53.py", port)
	var created struct {
		ID string `xml:"HostedZone>Id"`
	}
	s.WaitFor("moto", func() bool {
		return r.call("POST", "/hostedzone", "<CreateHostedZoneRequest "+route53Namespace+"><Name>example.com</Name>"+
			"<CallerReference>test</CallerReference></CreateHostedZoneRequest>", &created) == nil
	})
	r.zonePath = created.ID
	r.list()
	front := httptest.NewServer(r)
	t.Cleanup(front.Close)
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	go func() { _ = dns.ActivateAndServe(nil, conn, r) }()
	r.endpoint, r.nameServer = front.URL, conn.LocalAddr().String()
	return r
}

func (r *route53) call(method, path, body string, answer any) error {
	request, err := http.NewRequest(method, "http://"+r.moto+"/2013-04-01"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/xml")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode >= http.StatusBadRequest {
		return errors.New(response.Status)
	}
	return xml.NewDecoder(response.Body).Decode(answer)
}

// list reads moto's records, and fails the test if a hostname has lost its last one. The caller holds the lock.
func (r *route53) list() {
	var listed struct {
		Records []recordSet `xml:"ResourceRecordSets>ResourceRecordSet"`
	}
	if err := r.call("GET", r.zonePath+"/rrset", "", &listed); err != nil {
		r.t.Error(err)
	}
	before := r.records
	r.records = nil
	for _, record := range listed.Records {
		r.records = append(r.records, record.canonical())
	}
	for _, old := range before {
		if old.isAddress() && !slices.ContainsFunc(r.records, func(o recordSet) bool {
			return o.Name == old.Name && o.isAddress()
		}) {
			r.t.Errorf("%s no longer resolves", old.Name)
		}
	}
}

func (r recordSet) isAddress() bool {
	return r.Type == typeA || r.Type == typeAAAA || r.Type == typeCNAME
}

// createByHand creates a record that external-dns does not own.
func (r *route53) createByHand(record string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.call("POST", r.zonePath+"/rrset", "<ChangeResourceRecordSetsRequest "+route53Namespace+"><ChangeBatch>"+
		"<Changes><Change><Action>CREATE</Action><ResourceRecordSet>"+record+"</ResourceRecordSet></Change></Changes>"+
		"</ChangeBatch></ChangeResourceRecordSetsRequest>", &struct{}{}); err != nil {
		r.t.Fatal(err)
	}
	r.list()
}

// ServeHTTP passes a request to moto, unless Route 53 would refuse it.
func (r *route53) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: r.moto})
	if request.Method == http.MethodGet {
		r.listings += strings.Count(request.URL.Path, "/rrset")
		proxy.ServeHTTP(w, request)
		return
	}
	var batch struct {
		Changes []recordChangeRequest `xml:"ChangeBatch>Changes>Change"`
	}
	body, err := io.ReadAll(request.Body)
	err = errors.Join(err, xml.Unmarshal(body, &batch), checkBatch(r.records, batch.Changes))
	if r.deniesChanges {
		err = errors.New("access is denied")
	}
	if err != nil {
		r.refusals = append(r.refusals, err.Error())
		w.WriteHeader(http.StatusBadRequest)
		_, _ = fmt.Fprintf(w, "<ErrorResponse><Error><Code>InvalidInput</Code><Message>%v</Message></Error>"+
			"</ErrorResponse>", err)
		return
	}
	request.Body = io.NopCloser(bytes.NewReader(body))
	proxy.ServeHTTP(w, request)
	r.batches++
	r.list()
}

func (r *route53) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// show returns the address records of a name, sorted.
func (r *route53) show(name string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := map[string]bool{}
	for _, record := range r.records {
		if record.Name == name && record.isAddress() {
			found[record.String()] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(found)), " ")
}

// ServeDNS answers as Route 53 does, and also for the names of the balancers. A client is in eu-west-1, unless its
// query names the subnet of a balancer.
func (r *route53) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	r.mu.Lock()
	defer r.mu.Unlock()
	out, asked := new(dns.Msg).SetReply(q), q.Question[0]
	out.Authoritative = true
	chosen := r.choose(canonicalName(asked.Name), dns.TypeToString[asked.Qtype], r.regionOf(q))
	for _, b := range r.balancers {
		if asked.Qtype == dns.TypeA && b.name != "" && b.name == cmp.Or(chosen.Alias, canonicalName(asked.Name)) {
			chosen.Type, chosen.Values = typeA, []string{b.address}
		}
	}
	for _, value := range chosen.Values {
		rr, err := dns.NewRR(asked.Name + " " + chosen.Type + " " + value)
		if err != nil {
			r.t.Error(err)
		}
		out.Answer = append(out.Answer, rr)
	}
	_ = w.WriteMsg(out)
}

func (r *route53) regionOf(q *dns.Msg) string {
	for _, option := range cmp.Or(q.IsEdns0(), &dns.OPT{}).Option {
		if subnet, ok := option.(*dns.EDNS0_SUBNET); ok {
			network := net.IPNet{IP: subnet.Address, Mask: net.CIDRMask(int(subnet.SourceNetmask), 32)}
			for _, b := range r.balancers {
				if network.Contains(net.ParseIP(b.address)) {
					return b.region
				}
			}
		}
	}
	return "eu-west-1"
}

// choose returns the record of a client's region, or else one by weight.
func (r *route53) choose(name, kind, region string) (out recordSet) {
	sum := 0
	for _, record := range r.records {
		if record.Name != name || !record.isAddress() || record.Type != kind && record.Type != typeCNAME {
			continue
		}
		if record.Region == region {
			return record
		}
		weight := cmp.Or(record.Weight, 1)
		sum += weight
		if r.random.IntN(sum) < weight {
			out = record
		}
	}
	return out
}
