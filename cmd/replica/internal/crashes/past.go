package crashes

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	changeLookback  = 10 * time.Minute // a crash entry lists the changes made up to this long before the crash
	maxNamedChanges = 5                // how many of these changes a crash entry names
)

// recentHistory is the newest part of the history.
type recentHistory struct {
	changes     []store.Past    // newest first, without their contents
	recordedIDs map[string]bool // the IDs of the actions, including crashes, that are in the history
}

// readRecentHistory reads the history from the newest entry back to since.
func readRecentHistory(db *store.Store, since time.Time) (recentHistory, error) {
	out := recentHistory{recordedIDs: map[string]bool{}}
	err := db.History(func(p store.Past, _ *store.Content) bool {
		// Never stop reading at an operator's action or a crash. Such an entry may have entered the log long after its
		// timestamp, so newer changes can precede it.
		if p.Action != nil {
			out.recordedIDs[p.Action.ID] = true
			return true
		}
		out.changes = append(out.changes, store.Past{Index: p.Index, Time: p.Time, Key: p.Key, Deleted: p.Deleted})
		return p.Time == 0 || p.Time >= since.Unix()
	})
	return out, err
}

// describeChangesBefore describes the last changes before the given time that may have reached a Gateway's proxies. The
// text names no objects from namespaces that are unrelated to the Gateway, because the Gateway's owner can read it.
func (p recentHistory) describeChangesBefore(t time.Time, dependents []record.Key) string {
	concerns := relevanceFilter(dependents)
	var found []string
	more := 0
	for _, c := range p.changes {
		age := t.Sub(time.Unix(c.Time, 0))
		switch {
		case age < 0 || age > changeLookback || !concerns(c):
		case len(found) == maxNamedChanges:
			more++
		default:
			kind, namespace, name := translate.ObjectOf(c.Key)
			found = append(found, fmt.Sprintf("%s %s/%s (index %d, %v earlier)", kind, namespace, name, c.Index, age))
		}
	}
	if len(found) == 0 {
		return fmt.Sprintf("nothing of its Gateway changed in the %.0f minutes before", changeLookback.Minutes())
	}
	if more > 0 {
		found = append(found, fmt.Sprintf("and %d more", more))
	}
	return "changed just before: " + strings.Join(found, ", ")
}

// relevanceFilter returns a function that reports whether a change is relevant to a Gateway. Changes to the Gateway and
// to its ListenerSets and routes are relevant. So are two kinds of change in the namespaces of these objects: any
// deletion, and any change to an object that is not a Gateway, ListenerSet or route.
func relevanceFilter(dependents []record.Key) func(store.Past) bool {
	attachable := []record.Kind{record.KindGateway, record.KindListenerSet, record.KindRoute}
	attached, namespaces := map[record.Key]bool{}, map[[2]string]bool{}
	for _, k := range dependents {
		if slices.Contains(attachable, k.Kind) {
			attached[k], namespaces[[2]string{k.Cluster, k.Namespace}] = true, true
		}
	}
	return func(c store.Past) bool {
		return attached[c.Key] || namespaces[[2]string{c.Key.Cluster, c.Key.Namespace}] &&
			(c.Deleted || !slices.Contains(attachable, c.Key.Kind))
	}
}
