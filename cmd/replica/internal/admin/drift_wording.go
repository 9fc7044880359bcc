// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"encoding/json"
	"strings"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// settingTexts holds the first display text that was seen for each policy setting. The records of two member clusters
// may come from releases that word the same setting differently, which must not count as drift. Settings that stem from
// identical parts of a policy's spec are therefore all given the same text.
type settingTexts map[settingKey]string

// settingKey identifies a setting by the part of the policy's spec that it describes.
type settingKey struct {
	field, specJSON string
	ordinal         int // position among the policy's settings for the same field
}

// unifyWording returns a record's payload with the text of each policy setting replaced by the first text seen for it.
func (w settingTexts) unifyWording(state *assemble.State, k record.Key, payload []byte) ([]byte, error) {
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
			id := settingKey{s.Field, string(members[member]), seen[s.Field]}
			seen[s.Field]++
			if text, known := w[id]; known {
				a.Settings[i].Value = text
			} else if id.specJSON != "" {
				w[id] = s.Value
			}
		}
	}
	return record.Marshal(value)
}
