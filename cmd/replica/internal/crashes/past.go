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
	justBefore = 10 * time.Minute // how long before a crash a change is worth naming
	named      = 5                // how many changes are named
)

// past is the newest part of the history.
type past struct {
	changes  []store.Past    // newest first, without their contents
	recorded map[string]bool // the IDs of crashes
}

// readPast reads the history back to a time.
func readPast(db *store.Store, since time.Time) (past, error) {
	out := past{recorded: map[string]bool{}}
	err := db.History(func(p store.Past, _ *store.Content) bool {
		if p.Action != nil { // its time is not that of its place in the log
			out.recorded[p.Action.ID] = true
			return true
		}
		out.changes = append(out.changes, store.Past{Index: p.Index, Time: p.Time, Key: p.Key, Deleted: p.Deleted})
		return p.Time == 0 || p.Time >= since.Unix()
	})
	return out, err
}

// before describes the last changes before a time that may have reached the proxies of a Gateway. Its owner reads this,
// so it names nothing from namespaces that have no part in it.
func (p past) before(t time.Time, dependents []record.Key) string {
	concerns := concerning(dependents)
	var found []string
	more := 0
	for _, c := range p.changes {
		age := t.Sub(time.Unix(c.Time, 0))
		switch {
		case age < 0 || age > justBefore || !concerns(c):
		case len(found) == named:
			more++
		default:
			kind, namespace, name := translate.ObjectOf(c.Key)
			found = append(found, fmt.Sprintf("%s %s/%s (index %d, %v earlier)", kind, namespace, name, c.Index, age))
		}
	}
	if len(found) == 0 {
		return fmt.Sprintf("nothing of its Gateway changed in the %.0f minutes before", justBefore.Minutes())
	}
	if more > 0 {
		found = append(found, fmt.Sprintf("and %d more", more))
	}
	return "changed just before: " + strings.Join(found, ", ")
}

// concerning returns a function that reports whether a change is of a Gateway, of what is attached to it, or of another
// object in the namespaces of these.
func concerning(dependents []record.Key) func(store.Past) bool {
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
