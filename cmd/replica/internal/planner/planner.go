// Package planner predicts the effect of changed manifests on the running Gateways. It compiles the change against the
// objects that the replica has read. It then assembles two configurations from a copy of the live records, one with the
// compiled change and one without, and compares them. Compiling and assembling cover only the objects that the change
// can affect. The planner writes nothing, and holds the replica's locks only while it copies data.
//
// # Design rules
//
// A plan loads only the records that its change can affect, or all records if that set is unknown. A randomized test
// compares the two (reach.go, translate/assemble/excerpt.go).
//
// A plan compares specs. Every changed leaf field counts as a loss of protection unless a table says otherwise. A test
// keeps the table complete (tables.go).
package planner

import (
	"context"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/globals"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Live is the current state of a member cluster. It keeps changing while a plan reads it.
type Live struct {
	Objects  *translate.Objects
	Unknown  []event.Ref // objects that may or may not exist
	Compiler translate.Config
	State    *assemble.State
	Paused   bool // Paused means that State lacks the changes that Objects has received since the cluster was paused.
	// FreeMemory returns the bytes that were free at the last garbage collection. Nil means that there is no limit.
	FreeMemory func() int64
	// Home is the namespace of global policies, and RolloutOrder is the order in which they reach clusters.
	Home         globals.Home
	RolloutOrder []string
	// FetchObject fetches an object of a kind that is read on demand, such as a Secret. Nil means that Objects has all
	// objects.
	FetchObject func(context.Context, event.Ref) (event.Object, error)
	// Decrypt decrypts the record of a live Secret. A plan uses only the certificate in it, never the private key.
	Decrypt func(sealed, additional []byte) ([]byte, error)
	// PredictDNS is as dns.Publisher.Predict. It is nil if no hostname is published.
	PredictDNS func(hostname string, before, after, wildcard map[string]*hostnames.Offer) []string
	// Service reports whether Fleetgate runs or would run a fleet, and whether its Service then has
	// externalTrafficPolicy Local unless the parameters say otherwise. Nil means that Fleetgate runs no fleet.
	Service func(fleet string) (provisioned, local bool)

	compileAll bool // Tests set compileAll to compile and assemble everything, not only the affected objects.
}

// statusError is an error with an HTTP status, which is returned to the client.
type statusError struct {
	error
	status int
}

// HTTPStatus returns the status of the response.
func (e statusError) HTTPStatus() int { return e.status }

// Errorf returns an error that the Handler answers with the given HTTP status.
func Errorf(status int, format string, args ...any) error {
	return statusError{fmt.Errorf(format, args...), status}
}

// snapshot is the assembled configuration before or after the change.
type snapshot struct {
	*assemble.State
	tracer      *explain.Tracer
	homeCluster string                     // the cluster that holds global policies, or "" if their specs are not needed
	specs       map[record.Key]*storedSpec // the cache of specOf
}

func newSnapshot(s *assemble.State) snapshot {
	return snapshot{s, explain.NewTracer(s), "", map[record.Key]*storedSpec{}}
}

// comparison computes one plan.
type comparison struct {
	*change
	before, after    snapshot
	affectedRoutes   map[record.Object]bool // the routes that may answer differently; nil means any route
	differenceGroups map[string]int         // by group key: the group's index in result.Requests
	seenFindings     map[any]bool           // the findings that markSeenIfNew has seen
	editedGateways   map[record.Key]bool    // the result of gatewaysWithSpecEdits
	variantCount     int                    // the request variants tried so far, limited by maxVariantsPerPlan
}

// newComparison compiles a proposal, and computes the whole plan except for the replay of an access log.
func newComparison(ctx context.Context, live Live, p plan.Proposal) (*comparison, error) {
	ch, err := newChange(live, p)
	if err != nil {
		return nil, err
	}
	newer, err := ch.compile(ctx)
	if err == nil {
		err = ch.addGlobalPolicyRollouts(newer)
	}
	if err != nil {
		return nil, err
	}
	c := &comparison{change: ch, differenceGroups: map[string]int{}, seenFindings: map[any]bool{}}
	if err := c.assembleSnapshots(newer, p.Replay); err != nil {
		return nil, err
	}
	c.before.homeCluster, c.after.homeCluster = c.Home.Cluster, c.Home.Cluster
	c.findRefusals()
	c.findEmptyBackends(newer)
	c.noteHolds(newer)
	c.findGatewayLosses(newer)
	c.findWiderAllowances()
	c.noteCertificates(newer, time.Now())
	c.noteGlobalPolicies(newer)
	c.noteHiddenAddresses(newer)
	c.noteFailingRouteRules(newer)
	c.noteDNS(time.Now())
	c.editedGateways = c.gatewaysWithSpecEdits(newer)
	for _, gateway := range c.gateways() {
		if err := c.compareGateway(ctx, gateway, !p.Replay); err != nil {
			return nil, fmt.Errorf("%s: %w", gateway, err)
		}
	}
	c.refuseClosedHostnames(time.Now())
	return c, nil
}

// markSeenIfNew remembers a finding, and reports whether the finding is new.
func (c *comparison) markSeenIfNew(finding any) bool {
	known := c.seenFindings[finding]
	c.seenFindings[finding] = true
	return !known
}

// gatewayName returns a Gateway's namespace and name, followed by its cluster if that is not the plan's cluster.
func (c *comparison) gatewayName(gateway record.Key) string {
	return gateway.Namespace + "/" + gateway.Name + c.clusterSuffix(gateway)
}

func (c *comparison) clusterSuffix(k record.Key) string {
	if k.Cluster == c.result.Cluster {
		return ""
	}
	return " of cluster " + k.Cluster
}
