// SPDX-License-Identifier: Apache-2.0

package convert

import (
	"cmp"
	"regexp"
	"strings"
)

// PortNames maps the names of the old Service's ports to their names in Fleetgate's Service, such as tcp-443.
type PortNames map[string]string

// Add records a port of the old Service. An empty protocol means TCP.
func (p PortNames) Add(name, protocol, number string) {
	p[name] = "tcp-" + number
	if protocol == "UDP" {
		p[name] = "udp-" + number
	}
}

var (
	listItemPattern = regexp.MustCompile(`[^,\s]+`)
	// jsonKeyPattern matches a key of a JSON object whose value is a string.
	jsonKeyPattern = regexp.MustCompile(`"[^"]+"\s*:\s*"`)
	// portKeyPattern matches the keys of annotations whose value is one port.
	portKeyPattern = regexp.MustCompile(`[-_./]port(-name)?$`)
)

// Rewrite returns the value of a Service annotation, changed so that it means the same ports on Fleetgate's Service.
func (p PortNames) Rewrite(key, value string) string {
	switch {
	case strings.HasSuffix(key, "-ports"): // Examples are the ssl-ports of AWS, Outscale and Brightbox.
		return listItemPattern.ReplaceAllStringFunc(value, func(name string) string {
			_, number, _ := strings.Cut(p[name], "-")
			return cmp.Or(number, name)
		})
	case portKeyPattern.MatchString(key) && value != "":
		// In AWS's healthcheck-port, a number would mean a port of the node or the pod.
		return cmp.Or(p[value], value)
	case strings.HasSuffix(key, "/app-protocols"), strings.HasSuffix(key, "cloud.google.com/backend-config"):
		// GKE's app-protocols accepts only names.
		return jsonKeyPattern.ReplaceAllStringFunc(value, func(entry string) string {
			name, rest, _ := strings.Cut(entry[1:], `"`)
			return `"` + cmp.Or(p[name], name) + `"` + rest
		})
	}
	return value
}
