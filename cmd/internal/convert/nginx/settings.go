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

// settings are the annotations of an Ingress without their prefix, or the keys of the ConfigMap. They remember what was
// read, so that the report cannot call something converted that no code has looked at.
type settings struct {
	notes     *convert.Notes
	values    map[string]string
	inherited *settings // supplies the keys of inheritedKeys; nil for the ConfigMap
	read      map[string]bool
	judged    map[string]bool // keys whose verdict depends on their value, and is recorded
	denials   []string        // what may restrict access, and is not converted
}

func newSettings(notes *convert.Notes) *settings {
	return &settings{notes: notes, values: map[string]string{}, read: map[string]bool{}, judged: map[string]bool{}}
}

// inheritedKeys are the keys of the ConfigMap that are defaults for annotations, and that each Ingress converts.
var inheritedKeys = []string{"ssl-redirect", "force-ssl-redirect", "whitelist-source-range", "denylist-source-range",
	"proxy-next-upstream", "proxy-next-upstream-tries", "proxy-read-timeout", "proxy-send-timeout",
	"preserve-trailing-slash", "service-upstream"}

// configMap returns the settings of the ConfigMap, which may be these.
func (s *settings) configMap() *settings { return cmp.Or(s.inherited, s) }

// own reports whether a key is set here, and not inherited.
func (s *settings) own(key string) bool { return s.values[key] != "" }

// text returns the value of a key, or "".
func (s *settings) text(key string) string {
	s.read[key] = true
	if !s.own(key) && s.inherited != nil && slices.Contains(inheritedKeys, key) {
		return s.inherited.text(key)
	}
	return s.values[key]
}

// has reports whether a key is set here, even if it is empty.
func (s *settings) has(key string) bool {
	_, present := s.values[key]
	return present
}

// exemptPaths returns the beginnings of the paths that a key exempts. An empty value exempts none.
func (s *settings) exemptPaths(key string) []string {
	if !s.has(key) {
		return []string{"/.well-known/acme-challenge"}
	}
	s.judge(key, convert.Exact, "")
	return split(s.text(key))
}

// flag returns a boolean. Like ingress-nginx, it uses the default in place of an invalid value.
func (s *settings) flag(key string, otherwise bool) bool {
	text := s.text(key)
	value, err := strconv.ParseBool(text)
	if err != nil {
		s.invalid(key, "true or false")
		return otherwise
	}
	return value
}

// number is like flag, for a number that is not negative.
func (s *settings) number(key string, otherwise int) int {
	value, err := strconv.ParseUint(s.text(key), 10, 31)
	if err != nil {
		s.invalid(key, "a whole number without a unit")
		return otherwise
	}
	return int(value)
}

// checked is like text, but returns "" for a value that a route cannot have.
func (s *settings) checked(key string, valid *regexp.Regexp) string {
	value := s.text(key)
	if value != "" && !valid.MatchString(value) {
		s.lose(key, "it has characters that a route cannot have here, or variables. Correct it")
		return ""
	}
	return value
}

func (s *settings) invalid(key, want string) {
	if s.own(key) {
		s.ignore(key, fmt.Sprintf("ingress-nginx ignores %q, since it is not %s", s.values[key], want))
	}
}

func (s *settings) judge(key string, verdict convert.Verdict, message string) {
	s.judged[key] = true
	if verdict == convert.Different || verdict == convert.NotConverted {
		s.notes.RetractExact(key)
	}
	s.notes.Record(key, verdict, message)
}

func (s *settings) ignore(key, why string)  { s.judge(key, convert.NoEffect, why) }
func (s *settings) differs(key, how string) { s.judge(key, convert.Different, how) }
func (s *settings) lose(key, remedy string) { s.judge(key, convert.NotConverted, remedy) }

// deny is lose for something that may restrict access.
func (s *settings) deny(key, remedy string) {
	s.judged[key] = true
	s.notes.Restricts(key, remedy)
	if !slices.Contains(s.denials, key) {
		s.denials = append(s.denials, key)
	}
}

func (s *settings) whyDenied() string { return "Not converted: " + strings.Join(s.denials, ", ") }

// denyBy denies for the keys that a table knows to restrict access.
func (s *settings) denyBy(lookup func(key string) (entry, bool)) {
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		if e, known := lookup(key); known && e.fate == denies && !e.isHarmless(s.values[key]) {
			s.deny(key, e.note)
		}
	}
}

// reportBy records the verdict of a table for each key that has none yet. ingress-nginx is retired, so its lists are
// final: what they lack has no effect. names are those that a mistyped key may stand for.
func (s *settings) reportBy(lookup func(key string) (entry, bool), names []string, unread string) {
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		switch e, known := lookup(key); {
		case s.judged[key]:
		case !known:
			s.reportUnknown(key, names)
		case e.isHarmless(s.values[key]):
			s.ignore(key, "this value asks for nothing that Fleetgate does not do")
		case e.converted() && !s.read[key]:
			s.ignore(key, unread)
		case e.fate == exact:
			s.notes.Exact(key)
		default:
			s.notes.Record(key, verdicts[e.fate], e.note)
		}
	}
}

// reportUnknown warns of a mistyped restriction, which its author believes to be in force.
func (s *settings) reportUnknown(key string, names []string) {
	const unknown = "ingress-nginx does not know it"
	if guess := suggest.Nearest(key, names); guess != "" && mayRestrict(guess) {
		s.differs(key, unknown+", so it protects nothing there or here. Did you mean "+guess+"?")
	} else {
		s.ignore(key, unknown+", and ignores it")
	}
}

// duration writes seconds as the Gateway API does, which allows five digits for each unit.
func duration(seconds int) string {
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
