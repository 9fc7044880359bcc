package accesslog

import (
	"errors"
	"regexp"
	"strings"
)

// errNotRequest means that a line is recognized as something other than a request, such as a diagnostic message of
// Envoy or nginx. Such a line does not count as unreadable, because a pod's output always has some.
var errNotRequest = errors.New("no line of a request")

// diagnosticMessagePattern matches the messages that ingress-nginx and Envoy print among their access log lines. It is
// applied to the part of a line before the first quote, which may have a prefix from kubectl or a container runtime.
var diagnosticMessagePattern = regexp.MustCompile(`(^|\s)(` + strings.Join([]string{
	`[IWEF]\d{4} \d\d:\d\d:\d\d\.`,                         // a message of the ingress-nginx controller
	`-{20,}$|NGINX Ingress controller$`,                    // the controller's banner
	`(Release|Build|Repository|nginx version): +\S+$`,      // the controller's version
	`\d{4}/\d\d/\d\d \d\d:\d\d:\d\d \[[a-z]+\] `,           // the error log of nginx
	`\[[^]]+\] \[[^]]+\] (TCP|UDP) \d`,                     // an L4 connection in nginx
	`\[\d{4}-\d\d-\d\d [\d:.]+\]\[\d+\]\[[a-z]+\]\[\w+\] `, // a message of Envoy
}, "|") + `)`)

// connectionLinePattern matches the log line of an L4 connection in Fleetgate's default format.
var connectionLinePattern = regexp.MustCompile(`^[^"]*Z\] "[^" ]*" \S+ \S+ \d+ \d+ \d+ms -> \S+$`)

// isNonRequestLine reports whether a text line is a diagnostic message of Envoy or nginx, or logs an L4 connection. It
// looks for a message only before the first quote, because the text after a quote may come from a client.
func isNonRequestLine(line string) bool {
	head, _, _ := strings.Cut(line, `"`)
	return !strings.Contains(line, "\r") &&
		(diagnosticMessagePattern.MatchString(head) || connectionLinePattern.MatchString(line))
}
