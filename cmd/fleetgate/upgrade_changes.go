package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
	"github.com/fleetgate/fleetgate/translate/format"
)

// searchTimeout limits the wait for the objects that an upgrade affects. A replica reads all its routes to find them.
const searchTimeout = time.Minute

// errCannotName means that the replicas do not know the changes of this release.
var errCannotName = errors.New("the objects that this release answers differently can be named once all replicas run " +
	"it: run fleetgate check again then. The changes wait for fleetgate upgrade finish; the manual lists the changes " +
	"that come at once")

// comingChanges returns what finishing the upgrade changes for the objects of all member clusters.
func (a *replicaClient) comingChanges(ctx context.Context, f *api.Format,
	timeout time.Duration) (changes []api.ComingChange, _ error) {
	switch {
	case f != nil && f.Level >= max(f.Target, format.Newest):
		return nil, nil
	case f == nil || f.Target < format.Newest:
		return nil, errCannotName
	}
	c := *a.client()
	c.Timeout = timeout
	err := c.Read(ctx, "/v1/upgrade/changes", &changes)
	if errors.Is(err, client.ErrUnknownCommand) {
		return nil, errCannotName
	}
	return changes, a.explain(err)
}

// changesOfFinish is like comingChanges, for the upgrade that the replicas are in. Replicas that cannot name the
// objects cause only a notice, and so does any other failure if optional is set.
func (a *replicaClient) changesOfFinish(ctx context.Context, f api.Format, optional bool) ([]api.ComingChange, error) {
	if f.Level >= f.Target {
		return nil, nil
	}
	changes, err := a.comingChanges(ctx, &f, searchTimeout)
	if errors.Is(err, errCannotName) || err != nil && optional {
		a.notice("%v", err)
		return nil, nil
	}
	return changes, err
}

// checkChanges returns the point of `fleetgate check` about the changes that come with `upgrade finish`. They do not
// stand in the way of an upgrade, so it fails only if the replicas do not answer.
func checkChanges(changes []api.ComingChange, err error) api.CheckPoint {
	const what = "upgrade finish"
	switch {
	case err != nil:
		return checkPoint(what, errors.Is(err, errCannotName), err.Error(), "see fleetgate status")
	case len(changes) == 0:
		return checkPoint(what, true, "changes the answers of no object", "")
	}
	return checkPoint(what, true, "changes the answers of the objects below: prepare them before you run it", "")
}

// printChanges prints each change with its objects.
func printChanges(w io.Writer, changes []api.ComingChange) {
	for _, c := range changes {
		_, _ = fmt.Fprintf(w, "\nwith format level %d: %s\n", c.Level, escape.Line(c.What))
		for _, o := range c.Objects {
			_, _ = fmt.Fprintln(w, "- "+o.String())
		}
		if more := c.Total - len(c.Objects); more > 0 {
			_, _ = fmt.Fprintf(w, "- and %d more\n", more)
		}
	}
}

// printUnfinishedUpgrade adds an unfinished upgrade to the output of `fleetgate status`. That is no problem: the
// operator decides how long the way back stays open.
func (a *replicaClient) printUnfinishedUpgrade(ctx context.Context, f *api.Format) {
	if f == nil || f.Level >= f.Target {
		return
	}
	printFormat(a.out, *f)
	changes, err := a.comingChanges(ctx, f, 0)
	if err != nil {
		_, _ = fmt.Fprintln(a.out, "finishing it may change the answers of some objects: see fleetgate upgrade status")
	}
	for _, c := range changes {
		more := ""
		if c.Total > 1 {
			more = fmt.Sprintf(" and %d more", c.Total-1)
		}
		_, _ = fmt.Fprintf(a.out, "finishing it changes the answers of %s%s: see fleetgate upgrade status\n",
			c.Objects[0], more)
	}
}
