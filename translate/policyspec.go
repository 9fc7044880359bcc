package translate

import (
	"encoding/json"
	"fmt"
	"regexp"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// keptPolicySpec returns the spec to store in a policy's record, or nil to store none. Storing it reveals no secret,
// because a spec only refers to credentials and never contains them.
func (v *view) keptPolicySpec(p *attach.Policy) []byte {
	if !v.c.cfg.KeepSpecs || !v.c.cfg.Allows(format.Policies) {
		return nil
	}
	var fields any
	if json.Unmarshal(mustJSON(p.Spec), &fields) != nil {
		return nil
	}
	if out := mustJSON(abridgeLongStrings(fields)); len(out) <= MaxPayload/4 {
		return out
	}
	return nil
}

// committedSpec decodes the spec from a policy's committed record, and returns the object version that the spec belongs
// to. It returns false if the record does not hold the complete spec of that object.
func (c *Compiler) committedSpec(policy record.Object, spec any) (record.Object, bool) {
	if c.cfg.Committed == nil {
		return record.Object{}, false
	}
	var last record.Policy
	k := record.Attached{Policy: policy}.Key(c.cfg.Cluster)
	if record.Unmarshal(c.cfg.Committed(k), &last) != nil || last.Object.UID != policy.UID ||
		abridgedPattern.Match(last.Spec) || json.Unmarshal(last.Spec, spec) != nil {
		return record.Object{}, false
	}
	return last.Object, true
}

// abridgedPattern matches the placeholder that abridgeLongStrings substitutes for a long string.
var abridgedPattern = regexp.MustCompile(`"\(\d+ bytes, \w+\)"`)

// abridgeLongStrings replaces long strings, such as error pages, with their size and hash.
func abridgeLongStrings(v any) any {
	const longest = 256
	switch v := v.(type) {
	case string:
		if len(v) > longest {
			return fmt.Sprintf("(%d bytes, %.8s)", len(v), record.Hash([]byte(v)))
		}
	case []any:
		for i := range v {
			v[i] = abridgeLongStrings(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = abridgeLongStrings(v[name])
		}
	}
	return v
}
