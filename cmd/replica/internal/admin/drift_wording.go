// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"encoding/json"
	"strings"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// wordings has the first text that was seen for each setting of a policy. The records of two member clusters may be
// from releases that word the same setting differently, so the specs of the policies decide whether settings are equal.
type wordings map[specifiedSetting]string

// specifiedSetting identifies a setting by the part of a spec that it describes.
type specifiedSetting struct {
	field, spec string
	nth         int // among the policy's settings of that field
}

// align returns the payload of a record, with the known texts for the settings of its policies.
func (w wordings) align(state *assemble.State, k record.Key, payload []byte) ([]byte, error) {
	value, err := record.Decode(k.Kind, payload)
	policies := record.PoliciesIn(value)
	if err != nil || len(policies) == 0 {
		return payload, err
	}
	for _, a := range policies {
		var members map[string]json.RawMessage
		served, _ := state.InEffect("", a.Key(k.Cluster))
		p, found := served.Value.(*record.Policy)
		if !found || p.Object.Version() != a.Policy.Version() || json.Unmarshal(p.Spec, &members) != nil {
			continue
		}
		seen := map[string]int{}
		for i, s := range a.Settings {
			member, _, _ := strings.Cut(strings.TrimPrefix(s.Field, "report."), ".")
			id := specifiedSetting{s.Field, string(members[member]), seen[s.Field]}
			seen[s.Field]++
			if text, known := w[id]; known {
				a.Settings[i].Value = text
			} else if id.spec != "" {
				w[id] = s.Value
			}
		}
	}
	return record.Marshal(value)
}
