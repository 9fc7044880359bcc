// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"fmt"
	"strings"
)

// convertSessionPersistence converts sessionPersistence from the Gateway API v1.6 format, which Envoy Gateway reads.
// Fields that Envoy Gateway ignores are omitted, since Fleetgate would reject them.
func (w ruleWriter) convertSessionPersistence(rule Map, index int) {
	old, _ := rule["sessionPersistence"].(Map)
	if old == nil || old["cookie"] != nil || old["header"] != nil {
		return
	}
	path, o := fmt.Sprintf("spec.rules[%d].sessionPersistence", index), w.route
	// Envoy Gateway derives a default name from the rule. Keep that name, because clients may rely on it.
	name := cmp.Or(scalarText(old["sessionName"]),
		fmt.Sprintf("%s-%s-%s-rule-%d", strings.ToLower(o.GetKind()), o.GetNamespace(), o.GetName(), index))
	out := mergeMaps(old, Map{"sessionName": nil, "cookieConfig": nil, "absoluteTimeout": nil, "idleTimeout": nil})
	if old["type"] == "Header" {
		out["header"] = Map{"name": name}
	} else {
		cookie := Map{"name": name, "path": cookiePath(rule)}
		if valueAt(old, "cookieConfig", "lifetimeType") == "Permanent" && old["absoluteTimeout"] != nil {
			cookie["lifetimeType"], out["absoluteTimeout"] = "Permanent", old["absoluteTimeout"]
		}
		if cookie["path"] == "" {
			w.notes.Different(path, "the cookie has the path /, instead of the path of each match")
		}
		out["cookie"] = deleteEmptyValues(cookie)
	}
	for _, timeout := range []string{"absoluteTimeout", "idleTimeout"} {
		if old[timeout] != nil && out[timeout] == nil {
			w.notes.NoEffect(path+"."+timeout, "Envoy Gateway limits only the age of a permanent cookie")
		}
	}
	if len(mapsIn(rule["backendRefs"])) > 1 {
		w.notes.Different(path, "a session keeps its endpoint within each backend, but the weights choose the backend")
	}
	rule["sessionPersistence"] = deleteEmptyValues(out)
}

// cookiePath returns the path that all matches of a rule share. It returns "" if the paths differ, or if any path is a
// regular expression.
func cookiePath(rule Map) string {
	path := "/"
	for i, match := range mapsIn(rule["matches"]) {
		own := cmp.Or(scalarText(valueAt(match, "path", "value")), "/")
		if valueAt(match, "path", "type") == "RegularExpression" || i > 0 && own != path {
			return ""
		}
		path = own
	}
	return path
}
