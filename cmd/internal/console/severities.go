// SPDX-License-Identifier: Apache-2.0

package console

import (
	"bytes"
	"encoding/json"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// withSeverities adds their severities to the conditions in an answer of an earlier release, because the console
// decides none. It returns any other answer as it is.
func withSeverities(answer json.RawMessage) json.RawMessage {
	var tree any
	decoder := json.NewDecoder(bytes.NewReader(answer))
	decoder.UseNumber()
	if decoder.Decode(&tree) != nil || !grade(tree) {
		return answer
	}
	graded, err := json.Marshal(tree)
	if err != nil {
		return answer
	}
	return graded
}

// grade adds the missing severities below a decoded value, and reports whether there were any.
func grade(value any) (added bool) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			added = grade(item) || added
		}
	case map[string]any:
		if _, isCondition := v["observedGeneration"]; isCondition && v["severity"] == nil {
			var c api.Condition
			c.Type, _ = v["type"].(string)
			c.Status, _ = v["status"].(string)
			c.Reason, _ = v["reason"].(string)
			v["severity"] = c.Graded().Grade
			return true
		}
		for _, field := range v {
			added = grade(field) || added
		}
	}
	return added
}
