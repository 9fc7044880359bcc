package store

import (
	"errors"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestActionThatIsProposedAgainIsRecordedOnce(t *testing.T) {
	s := open(t)
	action := func(id, by string) Command {
		return Command{Action: &ActionCommand{Time: 7, By: by, Cluster: "east", Note: "paused", Action: Action{ID: id}}}
	}
	if err := action("a", "ann").CheckLevel(format.OperatorActions - 1); !errors.Is(err, ErrLevel) {
		t.Errorf("below its level: %v", err)
	}
	do(t, s, wholeTable(), action("a", "ann"), put(1, Op{Key: key(record.KindRoute, "r"), Content: content("1")}),
		action("b", "ben"), action("a", "ann"))
	want := []string{"7 ben : - > -", "0  r: - > 1", "7 ann : - > -"}
	if got := changesOf(t, s); !slices.Equal(got, want) {
		t.Errorf("the history is %q, want %q", got, want)
	}
}
