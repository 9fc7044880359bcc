// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// checkDirectives finds the mistakes for which Coraza would silently ignore a directive.
func checkDirectives(text []byte, isBefore bool) error {
	isTooLong := func(line []byte) bool { return len(line) >= bufio.MaxScanTokenSize }
	switch {
	case slices.ContainsFunc(bytes.Split(text, []byte("\n")), isTooLong):
		return errors.New("it has a line of 64 KiB or more: split it with backslashes")
	case bytes.ContainsRune(text, 0):
		return errors.New("it is not text: save it in UTF-8")
	case regexp.MustCompile(`(?m)^[ \t]*[^#\s].*\\\s*(^[ \t]*#.*\s*)*\z`).Match(text):
		return errors.New("its last directive ends with a backslash: complete it")
	case regexp.MustCompile(`(?im)^\s*SecRuleEngine\s+"?(Off|DetectionOnly)`).Match(text):
		return errors.New("with its SecRuleEngine, all requests would pass unlogged: set mode: Report in the policies")
	case regexp.MustCompile(fmt.Sprintf(`(?im)^\s*SecRuleRemoveById\b.*\b%d\b`, envoy.FirewallScoreRule)).Match(text):
		return fmt.Errorf("without rule %d, attacks would pass unlogged: set mode: Report in the policies",
			envoy.FirewallScoreRule)
	case isBefore && regexp.MustCompile(`(?im)^\s*SecRule(Remove|Update)`).Match(text):
		return errors.New("it removes or updates rules that are not loaded yet: move those lines to --rules-after")
	}
	for _, r := range parseRules(string(text)) {
		if err := r.checkEffect(isBefore); err != nil {
			return fmt.Errorf("rule %s %w", r.action("id"), err)
		}
	}
	return nil
}

// ownRule is a user-defined rule, together with the rules that are chained to it.
type ownRule struct {
	targets   []string // one entry for each rule of the chain, in upper case
	operators []string
	actions   []string
}

var (
	commentLine = regexp.MustCompile(`(?m)^[ \t]*#.*\n?`)
	continued   = regexp.MustCompile(`\\[ \t]*\n[ \t]*`)
	ruleLine    = regexp.MustCompile(`(?im)^[ \t]*Sec(?:Action|Rule[ \t]+(\S+)[ \t]+("(?:\\.|[^"\\\n])*"|\S+))` +
		`(?:[ \t]+(.*))?$`)
	oneAction = regexp.MustCompile(`(?:'(?:\\.|[^'\\])*'|[^,'])+`)

	responseVariable = regexp.MustCompile(`\A(?:RESPONSE_|STATUS_LINE|GEO\b)`)
	bodyVariable     = regexp.MustCompile(`\A(?:ARGS_POST|REQUEST_BODY\b|XML\b|FILES|MULTIPART_|ARGS:JSON\.)`)
	otherXPath       = regexp.MustCompile(`\AXML:(?:/?[^/*]|/\*.|//[^@]|//@[^*]|//@\*.)`)
	addsScore        = regexp.MustCompile(`(?i)\Asetvar:'?tx\.inbound_anomaly_score_pl[1-4]=\+`)
)

// parseRules returns the rules of a file. It skips what it does not understand, which Coraza then reports.
func parseRules(text string) (out []ownRule) {
	text = continued.ReplaceAllString(commentLine.ReplaceAllString(text, ""), "")
	isChained := false
	for _, line := range ruleLine.FindAllStringSubmatch(text, -1) {
		if !isChained {
			out = append(out, ownRule{})
		}
		r := &out[len(out)-1]
		r.targets = append(r.targets, strings.ToUpper(strings.Trim(line[1], `"`)))
		r.operators = append(r.operators, strings.ToLower(strings.TrimLeft(line[2], `"!`)))
		isChained = false
		for _, action := range oneAction.FindAllString(strings.Trim(line[3], "\" \t"), -1) {
			action = strings.ToLower(strings.TrimSpace(action))
			r.actions, isChained = append(r.actions, action), isChained || action == "chain"
		}
	}
	return out
}

// action returns the argument of an action, or "".
func (r ownRule) action(name string) string {
	for _, action := range r.actions {
		if value, found := strings.CutPrefix(action, name+":"); found {
			return strings.Trim(value, "' ")
		}
	}
	return ""
}

// readsOnly reports whether some rule of the chain reads only variables that match the given pattern.
func (r ownRule) readsOnly(variable *regexp.Regexp) bool {
	isOther := func(name string) bool { return !strings.HasPrefix(name, "!") && !variable.MatchString(name) }
	return slices.ContainsFunc(r.targets, func(targets string) bool {
		return !slices.ContainsFunc(strings.Split(targets, "|"), isOther)
	})
}

// checkEffect returns an error if a rule can never match, or is meant to deny requests but never can.
func (r ownRule) checkEffect(isBefore bool) error {
	phase := r.action("phase")
	isFirst, scores := phase == "1", slices.ContainsFunc(r.actions, addsScore.MatchString)
	switch {
	case slices.Contains([]string{"3", "4", "5", "response", "logging"}, phase):
		return fmt.Errorf("has phase %s, but the firewall sees no responses: use phase 1 or 2", phase)
	case slices.ContainsFunc(r.operators, func(op string) bool { return strings.HasPrefix(op, "@geolookup") }):
		return errors.New("uses @geoLookup, but the firewall knows no countries: use @ipMatchFromFile")
	case r.readsOnly(responseVariable):
		return errors.New("reads a response or a country, which the firewall does not see: remove it")
	case r.readsOnly(otherXPath):
		return errors.New("has an XPath that the firewall does not evaluate: use XML:/* or XML://@*")
	case isFirst && r.readsOnly(bodyVariable):
		return errors.New("reads the body in phase 1, before it is parsed: use phase 2")
	case slices.Contains(r.actions, "block") && !slices.ContainsFunc(r.actions, isSetvar):
		return errors.New("has block but adds no score, so it refuses nothing: use deny")
	case scores && !isBefore && !isFirst && !slices.Contains(r.actions, "deny"):
		return errors.New("adds a score after the scores are summed up: move it to --rules")
	}
	return nil
}

func isSetvar(action string) bool { return strings.HasPrefix(action, "setvar:") }
