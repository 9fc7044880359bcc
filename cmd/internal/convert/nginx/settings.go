package nginx

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/suggest"
	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// settings holds the annotations of an Ingress without their prefix, or the keys of the ConfigMap. It tracks which keys
// the converter has read, so that an unread key is never reported as converted.
type settings struct {
	notes  *convert.Notes
	values map[string]string
	// the ConfigMap's settings, which supply defaults for some annotations; nil for the ConfigMap itself
	inherited *settings
	wasRead   map[string]bool
	// hasVerdict holds the keys whose outcome is already in the conversion report. reportByTable skips them.
	hasVerdict map[string]bool
	deniedKeys []string // unconverted keys and fields that may restrict access
}

func newSettings(notes *convert.Notes) *settings {
	return &settings{notes: notes, values: map[string]string{}, wasRead: map[string]bool{},
		hasVerdict: map[string]bool{}}
}

// inheritedKeys lists the ConfigMap keys whose values an Ingress inherits if it lacks the annotation of the same name.
// They are converted for each Ingress.
var inheritedKeys = []string{"ssl-redirect", "force-ssl-redirect", "whitelist-source-range", "denylist-source-range",
	"proxy-next-upstream", "proxy-next-upstream-tries", "proxy-read-timeout", "proxy-send-timeout",
	"preserve-trailing-slash", "service-upstream"}

// configMap returns the settings of the ConfigMap, which may be the receiver itself.
func (s *settings) configMap() *settings { return cmp.Or(s.inherited, s) }

// isSet reports whether a key has a non-empty value. Values inherited from the ConfigMap do not count.
func (s *settings) isSet(key string) bool { return s.values[key] != "" }

// text returns the value of a key, or "".
func (s *settings) text(key string) string {
	s.wasRead[key] = true
	if !s.isSet(key) && s.inherited != nil && slices.Contains(inheritedKeys, key) {
		return s.inherited.text(key)
	}
	return s.values[key]
}

// hasKey reports whether a key is present, even with an empty value. Keys inherited from the ConfigMap do not count.
func (s *settings) hasKey(key string) bool {
	_, present := s.values[key]
	return present
}

// exemptPaths returns the path prefixes in a ConfigMap key such as no-auth-locations. A missing key means the default
// of ingress-nginx, the ACME challenge path. An empty value means no paths.
func (s *settings) exemptPaths(key string) []string {
	if !s.hasKey(key) {
		return []string{"/.well-known/acme-challenge"}
	}
	s.recordVerdict(key, convert.Exact, "")
	return splitList(s.text(key))
}

// boolean returns the value of a key as a bool. Like ingress-nginx, it uses the default in place of an invalid value.
func (s *settings) boolean(key string, defaultValue bool) bool {
	text := s.text(key)
	value, err := strconv.ParseBool(text)
	if err != nil {
		s.markInvalid(key, "true or false")
		return defaultValue
	}
	return value
}

// number returns the value of a key as a non-negative integer. Like ingress-nginx, it uses the default in place of an
// invalid value.
func (s *settings) number(key string, defaultValue int) int {
	value, err := strconv.ParseUint(s.text(key), 10, 31)
	if err != nil {
		s.markInvalid(key, "a whole number without a unit")
		return defaultValue
	}
	return int(value)
}

// validText returns the value of a key. If the value does not match the regular expression, it reports the key as not
// converted and returns "".
func (s *settings) validText(key string, valid *regexp.Regexp) string {
	value := s.text(key)
	if value != "" && !valid.MatchString(value) {
		s.markLost(key, "it has characters that a route cannot have here, or variables. Correct it")
		return ""
	}
	return value
}

func (s *settings) markInvalid(key, want string) {
	if s.isSet(key) {
		s.markNoEffect(key, fmt.Sprintf("ingress-nginx ignores %q, since it is not %s", s.values[key], want))
	}
}

func (s *settings) recordVerdict(key string, verdict convert.Verdict, message string) {
	s.hasVerdict[key] = true
	if verdict == convert.Different || verdict == convert.NotConverted {
		s.notes.RetractExact(key)
	}
	s.notes.Record(key, verdict, message)
}

func (s *settings) markNoEffect(key, why string)  { s.recordVerdict(key, convert.NoEffect, why) }
func (s *settings) markDifferent(key, how string) { s.recordVerdict(key, convert.Different, how) }
func (s *settings) markLost(key, remedy string)   { s.recordVerdict(key, convert.NotConverted, remedy) }

// deny reports that a key which may restrict access is not converted. The Ingress, or the whole Gateway for a ConfigMap
// key, then denies all requests.
func (s *settings) deny(key, remedy string) {
	s.hasVerdict[key] = true
	s.notes.LostRestriction(key, remedy)
	if !slices.Contains(s.deniedKeys, key) {
		s.deniedKeys = append(s.deniedKeys, key)
	}
}

func (s *settings) whyDenied() string { return "Not converted: " + strings.Join(s.deniedKeys, ", ") }

// denyByTable calls deny for each key whose supportEntry is supportDenied, meaning that it may restrict access and
// cannot be converted. It skips a key whose value is harmless.
func (s *settings) denyByTable(lookup func(key string) (supportEntry, bool)) {
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		if e, known := lookup(key); known && e.support == supportDenied && !s.hasVerdict[key] &&
			!e.isHarmlessValue(s.values[key]) {
			s.deny(key, e.note)
		}
	}
}

// reportByTable reports each key that is not yet in the conversion report, using the supportEntry that lookup returns.
//
// A key without an entry is compared with names to detect a misspelling. The last argument is the message for a
// convertible key that the converter never read.
func (s *settings) reportByTable(lookup func(key string) (supportEntry, bool), names []string,
	unreadKeyMessage string) {
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		switch e, known := lookup(key); {
		case s.hasVerdict[key]:
		case !known:
			s.reportUnknown(key, names)
		case e.isHarmlessValue(s.values[key]):
			s.markNoEffect(key, "this value asks for nothing that Fleetgate does not do")
		case e.isConverted() && !s.wasRead[key]:
			s.markNoEffect(key, unreadKeyMessage)
		case e.support == supportExact:
			s.notes.Exact(key)
		default:
			s.notes.Record(key, verdictBySupport[e.support], e.note)
		}
	}
}

// reportUnknown reports a key that ingress-nginx does not know. If the key looks like a misspelled access restriction,
// the report suggests the right name, because the key's author believes the restriction to be in force.
func (s *settings) reportUnknown(key string, names []string) {
	const unknown = "ingress-nginx does not know it"
	if guess := suggest.Nearest(key, names); guess != "" && mayRestrictAccess(guess) {
		s.markDifferent(key, unknown+", so it protects nothing there or here. Did you mean "+guess+"?")
	} else {
		s.markDifferent(key, unknown+", so it is left out. If your build reads it, express it with filters and "+
			"policies")
	}
}

// formatDuration formats seconds as a Gateway API duration, which allows five digits for each unit.
func formatDuration(seconds int) string {
	if seconds < 120 {
		return strconv.Itoa(seconds) + "s"
	}
	text := (time.Duration(min(seconds, 99_999*3600)) * time.Second).String()
	if seconds%60 == 0 {
		text = strings.TrimSuffix(text, "0s")
	}
	if seconds%3600 == 0 {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
