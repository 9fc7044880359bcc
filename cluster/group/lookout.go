package group

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// Lookout asks the other replicas how up to date they are and whether they have a leader. It needs no open Group, so a
// replica can use it during startup, or while a disk failure keeps the replica from joining the Raft group.
type Lookout struct {
	cfg          Config
	client       *peer.Caller
	memberClient *peer.Caller // identifies itself as a member of the group named in the next field
	group        atomic.Value // the name of the group, as a string
}

// NewLookout returns a Lookout for the replica with the given settings. The caller must close it.
func NewLookout(c Config) (*Lookout, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	l := &Lookout{cfg: c, client: c.client("")}
	l.memberClient = c.clientOf(func() string { group, _ := l.group.Load().(string); return group })
	return l, nil
}

// Close closes the connections to other replicas.
func (l *Lookout) Close() {
	l.client.Disconnect()
	l.memberClient.Disconnect()
}

// Outlook summarizes what one replica has learned about the other replicas.
type Outlook struct {
	Led      bool   // another replica has a leader and is up to date
	Hidden   bool   // a majority of the voters is unreachable, but may be running and have a leader
	Absent   bool   // a majority of the voters is unreachable or stopped
	Electing bool   // this replica and the voters that answered form a majority
	Applied  uint64 // the highest index that an answering replica has applied
	// Age is the lowest configuration age among the replicas that have a leader but are not up to date. It is 0 if
	// there are none.
	Age time.Duration
}

// LongQuiet is the threshold at which a replica no longer counts as up to date, although Raft may still be waiting for
// the leader. It applies both to the time since the replica last heard from its leader (Group.Quiet) and to the age of
// the replica's configuration.
const LongQuiet = 3 * time.Second

// Progress returns the index that the replica at host:port has applied, and the time since it last heard from its
// leader (Group.Quiet).
//
// Deprecated: Use Group.Confirmed, which needs no request to another replica.
func (l *Lookout) Progress(ctx context.Context, hostport string) (applied uint64, quiet time.Duration, err error) {
	h, err := requestHello(ctx, l.client, hostport, "")
	return h.Applied, h.Quiet, err
}

// Poll queries the configured peers and the given voters (host:port addresses), and summarizes their responses. It
// returns early if ctx is done or a replica is up to date. If voters is empty, Poll assumes that the peers are the
// voters. Responses from replicas of a different Raft group are ignored.
func (l *Lookout) Poll(ctx context.Context, group string, voters []string) (out Outlook) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if len(voters) == 0 {
		voters = l.cfg.Peers
	}
	others := slices.Compact(slices.Sorted(slices.Values(slices.Concat(l.cfg.Peers, voters))))
	others = slices.DeleteFunc(others, func(p string) bool { return p == l.cfg.Advertise })
	type reply struct {
		hello
		err   error
		votes bool
	}
	replies := make(chan reply, len(others))
	for _, address := range others {
		go func() {
			h, err := requestHello(ctx, l.client, address, "")
			replies <- reply{h, err, slices.Contains(voters, address)}
		}()
	}
	silent, absent, answered := 0, 0, 1
	for range others {
		switch r := <-replies; {
		case r.err != nil:
			if !r.votes {
				continue
			}
			absent++
			if !isStopped(r.err) {
				silent++
			}
		case r.fresh() || group != "" && r.ClusterID != group:
		case r.Leader != "" && max(r.Quiet, r.Age) < LongQuiet:
			return Outlook{Led: true, Applied: r.Applied}
		default:
			if age := max(r.Quiet, r.Age); r.Leader != "" {
				out.Age = min(cmp.Or(out.Age, age), age)
			}
			out.Applied = max(out.Applied, r.Applied)
			if r.votes && r.Votes {
				answered++
			}
		}
	}
	need := majority(len(voters))
	out.Hidden, out.Absent, out.Electing = silent >= need, absent >= need, answered >= need
	return out
}

// isStopped reports whether the error of a call shows that the replica is not running: nothing listens on its port, or
// its pod has no DNS record. A network partition usually causes timeouts and unreachable hosts instead.
func isStopped(err error) bool {
	var dns *net.DNSError
	return errors.Is(err, syscall.ECONNREFUSED) || errors.As(err, &dns) && dns.IsNotFound
}
