package translation

import (
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Refusal says why a part of an object is not served as written.
type Refusal struct {
	Part            string // such as "listener https"; "" means the whole object
	Reason, Message string
}

// Refusals returns the problems of a record's object, with one entry for each affected part. It returns false if the
// object has no status.
func Refusals(state *assemble.State, k record.Key) (out []Refusal, known bool) {
	all, known := statusview.Refusals(state, k)
	for _, r := range all {
		out = append(out, Refusal{r.Part, r.Reason, r.Message})
	}
	return out, known
}
