package translate

import (
	"encoding/json"
	"fmt"
	"regexp"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// keptPolicySpec returns the spec of a policy for its record, nil = none. A spec only refers to credentials.
func (v *view) keptPolicySpec(p *attach.Policy) []byte {
	if !v.c.cfg.KeepSpecs || !v.c.cfg.Allows(format.Policies) {
		return nil
	}
	var fields any
	if json.Unmarshal(mustJSON(p.Spec), &fields) != nil {
		return nil
	}
	if out := mustJSON(abridge(fields)); len(out) <= MaxPayload/4 {
		return out
	}
	return nil
}

// committedSpec reads the spec in the committed record of a policy, and returns the version that it is from. It returns
// false if the record does not have the whole spec of that object.
func (c *Compiler) committedSpec(policy record.Object, spec any) (record.Object, bool) {
	if c.cfg.Committed == nil {
		return record.Object{}, false
	}
	var last record.Policy
	k := record.Attached{Policy: policy}.Key(c.cfg.Cluster)
	if record.Unmarshal(c.cfg.Committed(k), &last) != nil || last.Object.UID != policy.UID ||
		abridged.Match(last.Spec) || json.Unmarshal(last.Spec, spec) != nil {
		return record.Object{}, false
	}
	return last.Object, true
}

// abridged finds what abridge leaves of a long text.
var abridged = regexp.MustCompile(`"\(\d+ bytes, \w+\)"`)

// abridge replaces long texts, such as pages, by their size and hash.
func abridge(v any) any {
	const longest = 256
	switch v := v.(type) {
	case string:
		if len(v) > longest {
			return fmt.Sprintf("(%d bytes, %.8s)", len(v), record.Hash([]byte(v)))
		}
	case []any:
		for i := range v {
			v[i] = abridge(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = abridge(v[name])
		}
	}
	return v
}
