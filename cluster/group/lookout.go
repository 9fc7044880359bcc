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

// Lookout asks the other replicas how far they are. It needs no open Group, so a replica can use it while it starts, or
// while its disk keeps it from joining.
type Lookout struct {
	cfg    Config
	client *peer.Caller
	member *peer.Caller // calls as a member of group
	group  atomic.Value // string
}

// NewLookout returns a Lookout for the replica with the given settings. The caller must close it.
func NewLookout(c Config) (*Lookout, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	l := &Lookout{cfg: c, client: c.client("")}
	l.member = c.clientOf(func() string { group, _ := l.group.Load().(string); return group })
	return l, nil
}

// Close closes the connections to other replicas.
func (l *Lookout) Close() {
	l.client.Disconnect()
	l.member.Disconnect()
}

// Outlook summarizes what one replica has learned about the other replicas.
type Outlook struct {
	Led      bool   // another replica has a leader, and is current
	Hidden   bool   // the silent replicas are a majority, which may have a leader
	Absent   bool   // the silent replicas and those that seem to be stopped are a majority
	Electing bool   // this replica and those that have answered are a majority
	Applied  uint64 // the highest index that one of them has applied
	// Age is the least of those that have a leader, but are not current; 0 = there is none.
	Age time.Duration
}

// LongQuiet is the Group.Quiet, or the age, from which another replica no longer counts as current, although Raft may
// still wait for its leader.
const LongQuiet = 3 * time.Second

// Progress returns the index that the replica at host:port has applied, and its Group.Quiet.
//
// Deprecated: Group.Confirmed needs no call.
func (l *Lookout) Progress(ctx context.Context, hostport string) (applied uint64, quiet time.Duration, err error) {
	h, err := requestHello(ctx, l.client, hostport, "")
	return h.Applied, h.Quiet, err
}

// Poll asks the configured peers and the voters, which are host:port addresses, until ctx ends or one of them is
// current. Without voters, it takes the peers for them. Replicas of another group than the given one count as stopped.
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

// isStopped reports whether the error of a call shows that the replica does not run: nothing listens on its port, or
// its pod has no name. A partition usually causes timeouts and unreachable hosts instead.
func isStopped(err error) bool {
	var dns *net.DNSError
	return errors.Is(err, syscall.ECONNREFUSED) || errors.As(err, &dns) && dns.IsNotFound
}
