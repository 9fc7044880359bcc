// Package edge replicates configuration to edge replicas, which run in a member cluster and serve only that cluster. An
// edge replica stores what the fleets of its cluster need, and nothing else. It serves them from its own disk, even
// while the group is unreachable, so that pods of the cluster can start, scale and move while the home cluster is down.
//
// # How it is fed
//
// Any replica of the group feeds it from its store (Feed), over a connection that the edge replica opens (Follower):
// first what differs from the edge replica's copy, then each change as it is committed. To find the differences, the
// edge replica sends a digest of each record that it has. So a first start, a short interruption, an absence of months,
// a damaged copy and a newly created group are all handled in the same way, and the feeding replica stores nothing
// about edge replicas.
//
// A non-voter of the Raft group would need less code, but it would store the whole log: names, routes and sealed
// secrets of all clusters, with the key that opens them. A filter in front of it would have to know what the state
// machine does with each command. Records, in contrast, are self-contained.
//
// # What it is sent
//
// The records of its cluster, and those of other clusters that they depend on: exports of the Services that its routes
// import, with their backends and endpoints, and the drains of the clusters that export them (part.go). The feeding
// replica decides this by the cluster for which the edge replica has authenticated, not by what it asks for. The
// feeding replica opens secrets and sends them over TLS, and the edge replica seals them with a key of its own.
//
// # How it authenticates
//
// An edge replica authenticates as the pods of fleets do (cluster/enroll): with a service account token of its pod,
// which the feeding replica has the API server of that member cluster review. It needs no certificate of the group. It
// issues the certificates of its cluster's proxies with a certificate authority of its own, whose certificates neither
// the group nor the other clusters trust. Only while the API server is down does the key of that authority take the
// place of the token (Follower.Prove). For traffic between clusters it gets an authority from the group, whose
// certificates are valid for proxies of its cluster only.
package edge

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// Path is the URL path at which replicas feed edge replicas, on the port where they issue certificates. The connection
// is upgraded to protocol.
const (
	Path     = "/v1/edge"
	protocol = "fleetgate-edge"
)

// Each side sends a message at least every heartbeatInterval, and closes the connection if it receives none for
// idleTimeout.
const heartbeatInterval, idleTimeout = 5 * time.Second, 20 * time.Second

// An edge replica that is being fed gives up sooner, because its proxies get no changes meanwhile. Earlier releases
// feed it at heartbeatInterval, so feedTimeout is longer than that.
const feedInterval, feedTimeout = time.Second, 8 * time.Second

// maxMessage is the maximum size of a message in bytes. A message is sent once its changes reach batch bytes.
const maxMessage, batch = 16 << 20, 1 << 20

// Limits for each cluster on a feeding replica, so that edge replicas cannot exhaust its resources.
const maxFollowers, maxProxies = 20, 10_000

// Offer tells the group how proxies reach the edge replicas of a cluster.
type Offer struct {
	XDS          string // host:port
	Certificates string // host:port
	Authority    []byte // PEM: the authority of the certificates that edge replicas have and issue
}

// followerMessage is a message from an edge replica.
type followerMessage struct {
	Have    []byte       `cbor:",omitempty"` // in the first message: the digests of all records that it has
	Offer   *Offer       `cbor:",omitempty"` // once it serves
	Reports []xds.Report `cbor:",omitempty"` // of its proxies
	Ask     uint64       `cbor:",omitempty"` // number of a request to catch up with what is committed now, 0 = none
	Keys    []byte       `cbor:",omitempty"` // see Follower.KeyReport
	// Replies answers a feedMessage.Question.
	Replies *replies `cbor:",omitempty" level:"9"`
}

// feedMessage is a message from the feeding replica.
type feedMessage struct {
	// Traffic is the authority for traffic between this cluster and others, in the first message and when Keys changes.
	Traffic []byte         `cbor:",omitempty"`
	Keys    []byte         `cbor:",omitempty"` // see Feed.Keys
	Group   string         `cbor:",omitempty"`
	Index   uint64         `cbor:",omitempty"` // 0 = the message contains no changes
	Changes []store.Change `cbor:",omitempty"`
	Gone    []byte         `cbor:",omitempty"` // digests of the records that the edge replica must delete
	More    bool           `cbor:",omitempty"` // the next message belongs to the same update
	Answer  uint64         `cbor:",omitempty"` // Ask of a request: everything committed before it has been sent
	// Question is for the agents of the edge replica's proxies.
	Question *question `cbor:",omitempty" level:"9"`
	// Drains are all that concern the cluster. They are in the last message of each update, and in each answer.
	Drains []record.Drain `cbor:",omitempty" level:"9"`
	Level  int            `cbor:",omitempty" level:"9"` // see session.sharedLevel
	// Age is that of the feeding replica; see Feed.Age. It includes the delay of the feed itself.
	Age time.Duration `cbor:",omitempty" level:"10"`
	// HomeAddresses is sent with each heartbeat; see Feed.HomeAddresses.
	HomeAddresses *string `cbor:",omitempty" level:"12"`
}

// digest identifies a version of a record with its pins. It does not depend on the key that seals a secret.
type digest [16]byte

func digestOf(c store.Change) (d digest, err error) {
	v := struct {
		Key       store.Key
		At, Prior uint64
		Hashes    []string
		Refs      []store.Key
		Pins      []store.Pin
	}{c.Key, c.Record.Modified, c.Record.PrevAt, []string{c.Record.Cur.Hash},
		append([]store.Key(nil), c.Record.Cur.Refs...), append([]store.Pin(nil), c.Pins...)} // empty lists as nil
	if c.Record.Prev != nil {
		v.Hashes = append(v.Hashes, c.Record.Prev.Hash)
	}
	if b := c.Record.Rollback; b != nil {
		v.Hashes = append(v.Hashes, "rollback", fmt.Sprint(b.Index()))
	}
	b, err := record.Marshal(v)
	sum := sha256.Sum256(b)
	copy(d[:], sum[:])
	return d, err
}

// digests splits concatenated digests.
func digests(b []byte) map[digest]bool {
	out := make(map[digest]bool, len(b)/len(digest{}))
	for ; len(b) >= len(digest{}); b = b[len(digest{}):] {
		out[digest(b[:len(digest{})])] = true
	}
	return out
}

// link is a connection that carries messages in CBOR, each preceded by its length in four bytes.
type link struct {
	conn    net.Conn
	in      *bufio.Reader
	sending sync.Mutex
}

var errTooLarge = errors.New("the message is too large")

func (l *link) send(v any) error {
	b, err := record.Marshal(v)
	if err != nil {
		return fmt.Errorf("encoding a message: %w", err)
	}
	if len(b) > maxMessage {
		return errTooLarge
	}
	l.sending.Lock()
	defer l.sending.Unlock()
	if err := l.conn.SetWriteDeadline(time.Now().Add(idleTimeout)); err != nil {
		return err
	}
	_, err = l.conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return err
}

func (l *link) receive(v any) error { return l.receiveWithin(idleTimeout, v) }

// receiveWithin receives a message that begins within the given time.
func (l *link) receiveWithin(timeout time.Duration, v any) error {
	if err := l.conn.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	var size [4]byte
	if _, err := io.ReadFull(l.in, size[:]); err != nil {
		return err
	}
	if err := l.conn.SetReadDeadline(time.Now().Add(idleTimeout)); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > maxMessage {
		return errTooLarge
	}
	b, err := io.ReadAll(io.LimitReader(l.in, int64(n))) // allocates what arrives, not what is announced
	if err != nil {
		return err
	}
	if len(b) < int(n) {
		return io.ErrUnexpectedEOF
	}
	return record.Unmarshal(b, v) // a newer release may add fields to messages; for records, see session.readable
}
