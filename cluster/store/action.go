package store

import (
	"fmt"

	"github.com/fleetgate/fleetgate/translate/record"
)

// ActionCommand adds an operator's action to the history, and changes nothing else.
type ActionCommand struct {
	Time    int64  // Unix seconds
	By      string // the user
	Cluster string // "" = the action concerns no single member cluster
	Note    string // what was done, in words
	Action  Action
}

// Action is what an entry of the history knows about an operator's action, besides its user and its note.
type Action struct {
	ID         string // random: it identifies a command that is proposed again
	Operation  string // such as replicas/drain
	Kind, Name string // the subject of the action, such as a Replica
}

// KindAction is in the key of an action's entry. No record has it, and a key with only a cluster marks a removal.
const KindAction record.Kind = "action"

// repeatWindow is the number of entries among which a repeated action is recognized.
const repeatWindow = 1000

// act adds an action to the history, unless it is among the newest entries.
func (st *step) act(c *ActionCommand) error {
	cursor := st.tx.Bucket(bucketHistory).Cursor()
	left := repeatWindow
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
