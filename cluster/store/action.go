package store

import (
	"fmt"

	"github.com/fleetgate/fleetgate/translate/record"
)

// ActionCommand adds an operator's action to the history, and changes nothing else.
type ActionCommand struct {
	Time    int64  // Unix seconds
	By      string // the user
	Cluster string // empty if the action concerns no single member cluster
	Note    string // what was done, in words
	Action  Action
}

// Action holds the details of an operator's action in a history entry. The user and the description are in other fields
// of that entry.
type Action struct {
	ID         string // random; identifies a command that is proposed twice
	Operation  string // such as replicas/drain
	Kind, Name string // the subject of the action, such as a Replica
}

// KindAction is the kind in the key of an action's history entry. No record has this kind. The key needs some kind,
// because a history entry whose key names only a cluster means that the cluster was removed.
const KindAction record.Kind = "action"

// actionDedupWindow is the number of recent history entries that are searched for a duplicate of an action.
const actionDedupWindow = 1000

// act adds an action to the history, unless a recent entry already has the action's ID.
func (st *step) act(c *ActionCommand) error {
	cursor := st.tx.Bucket(bucketHistory).Cursor()
	left := actionDedupWindow
	for k, v := cursor.Last(); k != nil && left > 0; k, v = cursor.Prev() {
		var p Past
		if err := unframe(fmt.Sprintf("entry %x of the history", k), v, &p); err != nil {
			return err
		}
		if p.Action != nil && p.Action.ID == c.Action.ID {
			return nil
		}
		left--
	}
	return st.append(Past{Index: st.index, Time: c.Time, By: c.By, Key: Key{Cluster: c.Cluster, Kind: KindAction},
		Note: c.Note, Action: &c.Action})
}
