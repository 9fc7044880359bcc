// Package planner tells what a change of manifests would do to the running fleet. It compiles the change against the
// objects that the replica has read, assembles a copy of the live records without and with the result, and compares
// the two. Both steps take only what the change can reach. It writes nothing, and holds locks of the replica only while
// it copies.
package planner

import (
	"context"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/globals"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Live is the present state of a member cluster. It goes on changing while a plan reads it.
type Live struct {
	Objects  *translate.Objects
	Unknown  []event.Ref // objects that may or may not exist
	Compiler translate.Config
	State    *assemble.State
	Paused   bool // State lacks the changes that Objects has got since the pause began
	// Room returns the memory that was free at the last garbage collection, in bytes; nil = any amount.
	Room func() int64
	// Home is where global policies count, and Order that of their rollout.
	Home  globals.Home
	Order []string
	// Read reads an object of a kind that is read by name, nil = Objects has all of them.
	Read func(context.Context, event.Ref) (event.Object, error)
	// Open decrypts a live Secret, of which a plan looks only at the certificate.
	Open func(sealed, additional []byte) ([]byte, error)

	whole bool // makes tests compile and assemble everything, whatever the change reaches
}

// statusError is an error for the author of a request.
type statusError struct {
	error
	status int
}

// HTTPStatus returns the status of the response.
func (e statusError) HTTPStatus() int { return e.status }

// Errorf returns an error that is answered with a status.
func Errorf(status int, format string, args ...any) error {
	return statusError{fmt.Errorf(format, args...), status}
}

// side is the fleet before or after the change.
type side struct {
	*assemble.State
	tracer *explain.Tracer
	home   string               // the cluster of global policies, "" = their specs are not needed
	specs  map[record.Key]*spec // see specOf
}

func newSide(s *assemble.State) side {
	return side{s, explain.NewTracer(s), "", map[record.Key]*spec{}}
}

// comparison computes one plan.
type comparison struct {
	*change
	before, after side
	rewritten     map[record.Object]bool // the routes that may answer differently, nil = any
	groups        map[string]int         // see addDifference
	listed        map[any]bool           // see isNew
	respecified   map[record.Key]bool    // see respecifiedGateways
	varied        int                    // the variants so far: see maxAllVariants
}

// newComparison compiles a proposal, and finds all but the differences of a log's requests.
func newComparison(ctx context.Context, live Live, p plan.Proposal) (*comparison, error) {
	ch, err := newChange(live, p)
	if err != nil {
		return nil, err
	}
	newer, err := ch.compile(ctx)
	if err == nil {
		err = ch.addRollouts(newer)
	}
	if err != nil {
		return nil, err
	}
	c := &comparison{change: ch, groups: map[string]int{}, listed: map[any]bool{}}
	if err := c.assemble(newer, p.Replay); err != nil {
		return nil, err
	}
	c.before.home, c.after.home = c.Home.Cluster, c.Home.Cluster
	c.findRefusals()
	c.findGatewayLosses(newer)
	c.findWiderRights()
	c.noteCertificates(newer, time.Now())
	c.noteGlobals(newer)
	c.noteRules(newer)
	c.respecified = c.respecifiedGateways(newer)
	for _, gateway := range c.gateways() {
		if err := c.compareGateway(ctx, gateway, !p.Replay); err != nil {
			return nil, fmt.Errorf("%s: %w", gateway, err)
		}
	}
	return c, nil
}

// isNew reports whether a finding occurs for the first time.
func (c *comparison) isNew(finding any) bool {
	known := c.listed[finding]
	c.listed[finding] = true
	return !known
}

// name returns the name of a Gateway, with its cluster if that is another one.
func (c *comparison) name(gateway record.Key) string {
	return gateway.Namespace + "/" + gateway.Name + c.where(gateway)
}

func (c *comparison) where(k record.Key) string {
	if k.Cluster == c.result.Cluster {
		return ""
	}
	return " of cluster " + k.Cluster
}
