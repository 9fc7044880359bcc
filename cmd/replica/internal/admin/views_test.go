// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// releasedLeader answers with a view whose condition has no severity.
type releasedLeader struct{ Group }

func (releasedLeader) CallLeader(context.Context, string, []byte) ([]byte, error) {
	view, err := json.Marshal(api.View{Gateways: []api.Gateway{{Conditions: []api.Condition{
		{Type: "Accepted", Status: "False", Reason: "Invalid"}}}}})
	return append([]byte("revision\n"), view...), err
}

func TestTheViewOfAReleasedLeaderGetsSeverities(t *testing.T) {
	v, err := Views{GroupIfFollower: func() Group { return releasedLeader{} }}.Read(t.Context(), api.Query{})
	if err != nil || v.Gateways[0].Conditions[0].Grade != api.SeverityError {
		t.Errorf("got %+v: %v", v.Gateways, err)
	}
}
