package sim

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/loadtest/fleet"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// A proxy never goes back in time. Every route, EndpointSlice and certificate carries a number that grows with each
// change, and that can be read from records and from resources. The number that a proxy has never falls, with one
// exception: a former owner sends endpoints ahead of the log until it learns of the move, so it can be a moment ahead
// of the next one. Endpoints may therefore go back to a version that an owner has claimed since the newer one appeared.

// timeline records when owners claimed that versions of objects are current.
type timeline struct {
	mu          sync.Mutex
	now         int         // counts the claims
	first, last map[int]int // by version
	proposals   map[*store.PutCommand]bool
}

// claim records the version in the payload of a record.
func (l *timeline) claim(payload []byte) {
	version := versionIn(payload)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first == nil {
		l.first, l.last = map[int]int{}, map[int]int{}
	}
	l.now++
	l.last[version] = l.now
	if l.first[version] == 0 {
		l.first[version] = l.now
	}
}

// proposed records the versions in a proposal, unless it is a retry.
func (l *timeline) proposed(put *store.PutCommand) {
	l.mu.Lock()
	if l.proposals == nil {
		l.proposals = map[*store.PutCommand]bool{nil: true}
	}
	retry := l.proposals[put]
	l.proposals[put] = true
	l.mu.Unlock()
	if retry {
		return
	}
	for _, op := range put.Ops {
		if op.Content != nil {
			l.claim(op.Content.Payload)
		}
	}
}

func (l *timeline) delivered(all []shard.EndpointUpdate) {
	for _, a := range all {
		l.claim(a.Payload)
	}
}

// claimedSince reports whether an owner has claimed a version since another one appeared.
func (l *timeline) claimedSince(version, other int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last[version] > l.first[other]
}

// answer answers whether the endpoints of a process's shards are current, which claims them.
func (f *fleets) answer(p *process) ([]byte, error) {
	s, n := f.serving[p.r.n].Load(), f.sessions[p.r.n].Load()
	if s == nil || n == nil {
		return nil, group.ErrNoLeader
	}
	shards, index := n.manager.Current()
	body, err := s.AnswerAsOwner(shards, index)
	if err != nil {
		return nil, err
	}
	var answer struct{ Updates []shard.EndpointUpdate }
	if err := json.Unmarshal(body, &answer); err != nil {
		return nil, err
	}
	f.timeline.delivered(answer.Updates)
	records, err := p.db.List(record.KindEndpoints, cluster)
	for _, r := range records {
		if slices.ContainsFunc(shards, func(s store.Shard) bool { return s.Covers(r.Key) }) &&
			!slices.ContainsFunc(answer.Updates, func(a shard.EndpointUpdate) bool { return a.Key == r.Key }) {
			f.timeline.claim(r.Cur.Payload)
		}
	}
	return body, err
}

// checkOrder checks that no resource of a proxy was replaced by an older one.
func (f *fleets) checkOrder(proxy string, before, now []*fleet.Resource) {
	for _, r := range now {
		i := slices.IndexFunc(before, func(b *fleet.Resource) bool { return b.Type == r.Type && b.Name == r.Name })
		if i < 0 || before[i].Version == r.Version {
			continue
		}
		had, has := versionIn(before[i].Bytes), versionIn(r.Bytes)
		if has > 0 && has < had && (r.Type != resource.Endpoints || !f.timeline.claimedSince(has, had)) {
			f.journal.violation("%s: proxy %s went back from version %d to %d of %s", time.Now().Format("04:05.000"),
				proxy, had, has, versioned(r.Type, r.Name, r.Version))
		}
	}
}

// versionFilter returns a filter that puts a version into a route.
func versionFilter(version int) []gatewayv1.HTTPRouteFilter {
	return []gatewayv1.HTTPRouteFilter{{Type: gatewayv1.HTTPRouteFilterRequestHeaderModifier,
		RequestHeaderModifier: &gatewayv1.HTTPHeaderFilter{
			Set: []gatewayv1.HTTPHeader{{Name: "x-version", Value: fmt.Sprintf("version-%d.", version)}}}}}
}

// putSecret replaces the certificate of a namespace. Its serial number is the version.
func (f *fleets) putSecret(ns string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(int64(f.cluster.next())), DNSNames: []string{hostOf(ns)},
		NotBefore: time.Now(), NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		panic(err)
	}
	f.cluster.set(object("Secret", ns, &corev1.Secret{Type: corev1.SecretTypeTLS, Data: map[string][]byte{
		corev1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})}}))
}

var versions = regexp.MustCompile(
	`version-(\d+)\.|10\.0\.(\d+)\.(\d+)|(-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----)`)

// versionIn returns the version of the object that a record or resource was made from, 0 if it has none.
func versionIn(b []byte) int {
	m := versions.FindSubmatch(b)
	if m == nil {
		return 0
	}
	if block, _ := pem.Decode(m[4]); block != nil {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			panic(err)
		}
		return int(c.SerialNumber.Int64())
	}
	number := func(b []byte) int { n, _ := strconv.Atoi(string(b)); return n } // 0 for a part that did not match
	return number(m[1]) + number(m[2])<<8 + number(m[3])
}
