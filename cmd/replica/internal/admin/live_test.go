// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestTheCountOfRoutesFollowsTouches(t *testing.T) {
	var views RouteViews
	keys, live := []record.Key{{Kind: record.KindRoute, Name: "HTTPRoute/a"}}, "False"
	all := func() []record.Key { return keys }
	view := func(record.Key) (api.Route, bool) {
		return api.Route{Parents: []api.Parent{{Conditions: []api.Condition{
			{Type: api.ConditionProgrammed, Status: live}}}}}, true
	}
	expect := func(when string, good int) {
		t.Helper()
		if got := views.Count("", all, view); got != (api.Count{Good: good, Total: 1}) {
			t.Errorf("%s: %+v, want %d of 1", when, got, good)
		}
	}
	expect("at first", 0)
	live = "True"
	expect("without a touch", 0)
	views.Touch(keys)
	expect("after a touch", 1)
	live = "False"
	views.Touch(keys)
	views.Read("", all, view)
	expect("after a touch and a read", 0)
}
