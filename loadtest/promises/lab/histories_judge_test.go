// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// A request is one of the things that the client asks each address for.
type request struct {
	https bool
	path  int
	write bool
}

// writeRequest shows whether a site has its AccessPolicy. It is not among allRequests, because it need not work.
var writeRequest = request{path: apiPath, write: true}

func (q request) String() string {
	return when(q.write, "DELETE ") + "http" + when(q.https, "s") + " " + paths[q.path]
}

func allRequests() (all []request) {
	for path := range paths {
		all = append(all, request{path: path}, request{https: true, path: path})
	}
	return all
}

func sentRequests() []request { return append(allRequests(), writeRequest) }

// An outcome is what becomes of a request at one address.
type outcome string

const (
	served         outcome = "served"
	deadAddress    outcome = "no connection"
	badCertificate outcome = "an expired certificate"
	noRoute        outcome = "no route"
	denied         outcome = "403"
	serverError    outcome = "500"
	unavailable    outcome = "503"
	noResponse     outcome = "no response"
	wrongServer    outcome = "the stranger answers"
	failedProbe    outcome = "a trouble that the probe meets" // only in the result of view.known
)

var troubleOutcomes = map[trouble]outcome{wrongPort: unavailable, answers500: serverError, hangs: noResponse,
	deadFirewall: unavailable}

// expected returns the outcome that a request has at a place once its Envoy has caught up.
func (w world) expected(host, place int, q request) outcome {
	s, path := w.sites[host][place], q.path
	if !s.paths.has(path) {
		path = rootPath
	}
	switch {
	case w.dead[clusterOf(place)] || w.isRemoved(place):
		return deadAddress
	case q.https && s.expired:
		return badCertificate
	case !s.paths.has(path):
		return noRoute
	case q.write && s.readOnly:
		return denied
	case s.noPods[serviceOf(path)]:
		return unavailable
	case s.trouble != "":
		return troubleOutcomes[s.trouble]
	case place == strangersPlace:
		return wrongServer
	}
	return served
}

// A faultKind names a rule of the judge, with the circumstance in which it was broken.
type faultKind string

const (
	worseThanFixed      faultKind = "after one fault, clients do worse than with fixed records"
	harmByDrain         faultKind = "a drain has withdrawn an address that clients needed"
	harmByWithdrawal    faultKind = "an address that clients needed was withdrawn"
	harmByEntry         faultKind = "an address has entered at which requests fail"
	harmByRemoval       faultKind = "a cluster was removed while clients were sent to it"
	enteredOpen         faultKind = "an address has entered without the check that all published ones have"
	strangerPublished   faultKind = "a stranger's address is published"
	silentAboutDead     faultKind = "clients are sent to a dead cluster, and status does not name the hostname"
	silentAboutFailure  faultKind = "requests fail, and status does not name the hostname and the cause"
	stuckApex           faultKind = "the apex does not follow its DNSEndpoint"
	stuckBehindLongName faultKind = "a hostname does not follow its DNSEndpoint while another is too long"
	stuckRecord         faultKind = "a hostname does not follow its DNSEndpoint"
	stuckInside         faultKind = "an address stays although another can replace it"
	stuckOutside        faultKind = "an address stays out although it serves everything"
)

type fault struct {
	kind    faultKind
	detail  string
	history string
}

func (f fault) String() string { return fmt.Sprintf("%s: %s\n%s", f.kind, f.detail, f.history) }

// A view is what the client has seen of one hostname in one world.
type view struct {
	world
	host      int
	addresses [placeCount]string
	outcomes  [placeCount]map[request]outcome
	// unnoticed marks the places whose trouble Fleetgate need not have noticed, because it is new or there is no probe.
	unnoticed [placeCount]bool
}

// replacingTrouble returns a view in which the requests that only a place's trouble fails have another outcome.
func (v view) replacingTrouble(place int, o outcome) view {
	if v.sites[v.host][place].trouble == "" {
		return v
	}
	mended := v.world
	mended.sites[v.host][place].trouble = ""
	v.outcomes[place] = maps.Clone(v.outcomes[place])
	for _, q := range allRequests() {
		if mended.expected(v.host, place, q) == served {
			v.outcomes[place][q] = o
		}
	}
	return v
}

// known returns what Fleetgate knows at rest. Only a probe tells it of a trouble.
func (v view) known() view {
	o := served
	if hasProbe(v.host) {
		o = failedProbe
	}
	for place := range placeCount {
		v = v.replacingTrouble(place, o)
	}
	return v
}

// outcome returns what has become of a request at an address. No other address than those of the places answers.
func (v view) outcome(address string, q request) outcome {
	if place := slices.Index(v.addresses[:], address); place >= 0 {
		return v.outcomes[place][q]
	}
	return deadAddress
}

func (v view) serving(answer []string, q request) (n int) {
	for _, address := range answer {
		if v.outcome(address, q) == served {
			n++
		}
	}
	return n
}

// harm judges a change of the records. A request that worked at all addresses must still do so, and a request that
// worked at some must still work somewhere.
func (v view) harm(from, to []string) []fault {
	for _, q := range allRequests() {
		before, after := v.serving(from, q), v.serving(to, q)
		detail := fmt.Sprintf("%v worked at %d of %v, and works at %d of %v", q, before, from, after, to)
		leftForDrain := func(address string) bool {
			return v.isDrained(address) && v.outcome(address, q) == served
		}
		switch {
		case before == 0:
		case after == 0 && slices.ContainsFunc(from, leftForDrain):
			return []fault{{kind: harmByDrain, detail: detail}}
		case after == 0:
			return []fault{{kind: harmByWithdrawal, detail: detail}}
		case before == len(from) && after < len(to) && slices.Contains(to, v.addresses[strangersPlace]):
			return []fault{{kind: strangerPublished, detail: detail}}
		case before == len(from) && after < len(to):
			return []fault{{kind: harmByEntry, detail: detail}}
		}
	}
	return nil
}

// believed returns the view without the unnoticed troubles.
func (v view) believed() view {
	for place, is := range v.unnoticed {
		if is {
			v = v.replacingTrouble(place, served)
		}
	}
	return v
}

// avoidableHarm returns the harm of a change, if the change would be harmful even without the unnoticed troubles.
func (v view) avoidableHarm(from, to []string) []fault {
	if v.believed().harm(from, to) == nil {
		return nil
	}
	return v.harm(from, to)
}

// againstFixed checks the DNS answer after one step, if all addresses served alike before the step. No request may then
// succeed less often than it would with the earlier answer.
func (v view) againstFixed(earlier view, fixed, answer []string) (faults []fault) {
	for _, q := range allRequests() {
		isWorse := func(v view) bool { return v.serving(answer, q)*len(fixed) < v.serving(fixed, q)*len(answer) }
		switch n := earlier.serving(fixed, q); {
		case n == 0:
		case n < len(fixed):
			return nil
		case isWorse(v) && isWorse(v.believed()):
			faults = []fault{{kind: worseThanFixed, detail: fmt.Sprintf("%v with %v in place of %v", q, answer, fixed)}}
		}
	}
	return faults
}

// opening checks a change of the records. A write that all addresses denied must still reach no application, unless all
// those addresses are drained, because the test forces its drains.
func (v view) opening(from, to []string) []fault {
	deniesNothing := func(address string) bool { return v.outcome(address, writeRequest) != denied }
	isUndrained := func(address string) bool { return !v.isDrained(address) }
	if !slices.ContainsFunc(from, isUndrained) || slices.ContainsFunc(from, deniesNothing) {
		return nil
	}
	for _, address := range to {
		if got := v.outcome(address, writeRequest); got != denied && got != noRoute && got != deadAddress {
			return []fault{{kind: enteredOpen, detail: fmt.Sprintf("%v deny %v, and %s has %q", from, writeRequest,
				address, got)}}
		}
	}
	return nil
}

func (v view) isDrained(address string) bool {
	place := slices.Index(v.addresses[:], address)
	return place >= 0 && v.drained[clusterOf(place)]
}

// usesPlace reports whether an answer sends clients to a place that serves some of their requests.
func (v view) usesPlace(answer []string, place int) bool {
	return slices.Contains(answer, v.addresses[place]) &&
		slices.ContainsFunc(allRequests(), func(q request) bool { return v.outcomes[place][q] == served })
}

// healthy reports whether a place has routes, and serves all of them.
func (v view) healthy(place int) bool {
	routes := v.sites[v.host][place].paths
	return routes != 0 && !slices.ContainsFunc(allRequests(), func(q request) bool {
		return routes.has(q.path) && v.outcomes[place][q] != served
	})
}

// unfollowed judges whether the name server has what the DNSEndpoint says.
func (v view) unfollowed(answer, wanted []string) []fault {
	kind := stuckRecord
	switch {
	case slices.Equal(answer, wanted):
		return nil
	case v.host == apexHost && !v.longName:
		kind = stuckApex
	case v.host == lateHost && v.longName && !v.deployed[apexHost]:
		kind = stuckBehindLongName
	}
	return []fault{{kind: kind, detail: fmt.Sprintf("it resolves to %v, not to %v", answer, wanted)}}
}

// inReserve reports whether a cluster may stay out of DNS for as long as others serve.
func (v view) inReserve(c int) bool {
	return v.drained[c] || v.sites[v.host][c].recovers && !v.recovered
}

// replaces reports whether a published cluster can take all clients of another one, which is drained or fails.
func (v view) replaces(c, other int) bool {
	ours, theirs := v.sites[v.host][c], v.sites[v.host][other]
	failsProbe := hasProbe(v.host) && theirs.trouble != ""
	return v.healthy(c) && ours.paths.covers(theirs.paths) &&
		(failsProbe || !v.inReserve(c) && !ours.lacksCheckOf(theirs))
}

// misplaced checks a DNS answer at rest. It demands only what is certain: a healthy cluster that has all routes and
// checks of another can replace it, and one that has the routes and checks of all published clusters can join them.
func (v view) misplaced(answer []string) (faults []fault) {
	if slices.Contains(answer, v.addresses[strangersPlace]) {
		return []fault{{kind: strangerPublished, detail: fmt.Sprint("it resolves to ", answer)}}
	}
	sites := v.sites[v.host]
	published := func(place int) bool { return slices.Contains(answer, v.addresses[place]) }
	good := func(place int) bool { return v.healthy(place) && !v.drained[place] }
	clusters := []int{0, 1, 2}
	var routes pathSet
	for _, c := range clusters {
		if published(c) {
			routes |= sites[c].paths
		}
	}
	needed := slices.ContainsFunc(allRequests(), func(q request) bool {
		return routes.has(q.path) && v.serving(answer, q) == 0
	})
	for _, c := range clusters {
		replaces := func(other int) bool { return published(other) && v.replaces(other, c) }
		hasMoreChecks := func(other int) bool { return published(other) && sites[c].lacksCheckOf(sites[other]) }
		detail := fmt.Sprintf("%s, with the answer %v", placeName(c), answer)
		switch {
		case published(c) && !good(c) && slices.ContainsFunc(clusters, replaces):
			faults = append(faults, fault{kind: stuckInside, detail: detail})
		case !published(c) && v.healthy(c) && sites[c].paths.covers(routes) && (!v.inReserve(c) || needed) &&
			!slices.ContainsFunc(clusters, hasMoreChecks):
			faults = append(faults, fault{kind: stuckOutside, detail: detail})
		}
	}
	return faults
}

// unexplained judges the lines of `fleetgate status` at rest. For each address at which requests fail, they must name
// the hostname and one of the causes. A request counts if that cluster has a route for it, or if it works elsewhere.
func (v view) unexplained(answer []string, hostname string, status []string) []fault {
	for _, address := range answer {
		place := slices.Index(v.addresses[:], address)
		var causes []outcome
		for _, q := range allRequests() {
			meant := place >= 0 && v.sites[v.host][place].paths.has(q.path) || v.serving(v.addresses[:], q) > 0
			if got := v.outcome(address, q); meant && got != served && !slices.Contains(causes, got) {
				causes = append(causes, got)
			}
		}
		if causes == nil || slices.ContainsFunc(causes, func(o outcome) bool { return explains(status, hostname, o) }) {
			continue
		}
		kind, said := silentAboutFailure, linesAbout(status, hostname)
		if place >= 0 && v.dead[clusterOf(place)] && len(said) == 0 {
			kind = silentAboutDead
		}
		return []fault{{kind: kind, detail: fmt.Sprintf("%s has %q; status says %q", address, causes, said)}}
	}
	return nil
}

// causeWords has the words by which `fleetgate status` names the cause of an outcome.
var causeWords = map[outcome]string{deadAddress: "AddressDead", badCertificate: "CertificateExpired",
	noRoute: "has no route for", unavailable: "NoEndpoints", failedProbe: "ProbeFailing"}

// explains reports whether a line of `fleetgate status` names both a hostname and the cause of an outcome.
func explains(status []string, hostname string, o outcome) bool {
	words, known := causeWords[o]
	return known && strings.Contains(strings.Join(linesAbout(status, hostname), "\n"), words)
}

// linesAbout returns the lines that have a hostname as a whole word.
func linesAbout(status []string, hostname string) []string {
	return slices.DeleteFunc(slices.Clone(status), func(line string) bool {
		return !slices.ContainsFunc(strings.Fields(line), func(word string) bool {
			return strings.Trim(word, `.,:;()"`) == hostname
		})
	})
}

// shortenedList matches a finding that is about more hostnames than it names.
var shortenedList = regexp.MustCompile(`Likewise: .* and \d+ more$`)

// countedIn returns the findings of `fleetgate host show`, each prefixed with the hostname, if a line of status has
// counted some hostnames without naming them.
func (l hostLab) countedIn(status []string, hostname string) (lines []string) {
	if !slices.ContainsFunc(status, shortenedList.MatchString) {
		return nil
	}
	out, _ := l.fleetgate("host", "show", hostname)
	for line := range strings.Lines(out) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "error: ") || strings.HasPrefix(line, "warning: ") {
			lines = append(lines, hostname+" "+line)
		}
	}
	return lines
}

// statusLines returns the findings and notices of `fleetgate status`, or its error.
func (l hostLab) statusLines() []string {
	out, _ := l.fleetgate("status", "-o", "json")
	var status api.Status
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&status); err != nil {
		return []string{out}
	}
	return append(status.Findings, status.Notices...)
}
