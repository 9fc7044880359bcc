package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/rootcause"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// Status is the output of `fleetgate status`: a summary, and a list of findings.
type Status struct {
	APIVersion string    `json:"apiVersion"`
	Kind       string    `json:"kind"` // Status
	Healthy    bool      `json:"healthy"`
	Leader     string    `json:"leader"`
	Index      uint64    `json:"index"`
	Knowledge  Knowledge `json:"knowledge"`
	Replicas   Count     `json:"replicas"`
	Gateways   Count     `json:"gateways"`
	Routes     Count     `json:"routes"`
	Proxies    Count     `json:"proxies"`
	Findings   []string  `json:"findings"`
	Format     *Format   `json:"format,omitempty"`
	Notices    []string  `json:"notices,omitempty"` // worth knowing, but no problems

	Clusters     Count `json:"clusters,omitzero"`
	ListenerSets Count `json:"listenerSets,omitzero"`
	Policies     Count `json:"policies,omitzero"`

	Edge *EdgeReplica `json:"edgeReplica,omitempty"` // set if this is the local status of an edge replica
}

// Count is the number of good objects (live, programmed, accepted, up to date) out of a total.
type Count struct {
	Good  int `json:"good"`
	Total int `json:"total"`
}

// summary collects the content of a Status.
type summary struct {
	Status
	several bool            // there are several member clusters, so findings name theirs
	objects []objectFinding // until addObjects turns them into findings

	transients map[string]*transient // the findings that may end by themselves
	// pending holds the messages of the Gateways that wait for their proxies, by fleet. The listeners, routes and
	// policies of such a Gateway repeat its message, and get no finding of their own for that.
	pending map[string]string
}

// objectFinding is a finding about an object.
type objectFinding struct {
	Finding
	what      string     // the subject, with its file and the part that has the condition
	transient *transient // nil if it does not end by itself
}

// about returns a finding about an object that has only its subject. where is its file, "" = none.
func about(cluster, kind, namespace, name, where string) objectFinding {
	return objectFinding{Finding: Finding{Subject: Ref{Cluster: cluster, Kind: kind, Namespace: namespace, Name: name}},
		what: fmt.Sprintf("%s %s/%s%s", kind, namespace, name, inParentheses(where))}
}

// part narrows a finding to a part of its object.
func (o objectFinding) part(text string) objectFinding {
	o.what += text
	return o
}

// condition notes the finding that a condition of an object shows.
func (s *summary) condition(o objectFinding, c Condition, severity string) {
	o.Severity, o.Reason, o.Message = severity, cmp.Or(c.Reason, "<none>"), c.Message
	o.Code, o.Cause = c.Code, c.Cause
	if c.Reason != "Pending" && c.Reason != "" {
		o.transient = nil
	} else if o.transient == nil {
		o.transient = brief(o.Subject.Cluster + " " + o.what)
	}
	s.objects = append(s.objects, o)
}

// repeatsGateway reports whether a condition only repeats the Gateway's own message that it waits for its proxies. The
// argument gateway begins with namespace/name.
func (s *summary) repeatsGateway(cluster, gateway string, c Condition) bool {
	namespace, rest, _ := strings.Cut(gateway, "/")
	name, _, _ := strings.Cut(rest, "/")
	message, waits := s.pending[record.FleetName(cluster, namespace, name)]
	return waits && c.Reason == "Pending" && c.Message == message
}

// addObjects adds the findings about objects, each cause once, and by their kinds in the order of the console. Objects
// whose requests are still answered come last.
func (s *summary) addObjects() {
	read := func(o objectFinding) rootcause.Finding {
		return rootcause.Finding{Subject: rootcause.Object(o.Subject), Reason: o.Reason, Code: o.Code, Cause: o.Cause}
	}
	all := rootcause.Fold(s.objects, read, func(cause objectFinding, _ []objectFinding, text string) objectFinding {
		cause.Message += text
		return cause
	})
	slices.SortStableFunc(all, func(a, b objectFinding) int {
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), read(a).Rank()-read(b).Rank())
	})
	for _, o := range all {
		s.find(o.Subject.Cluster, "%s: %s: %s", o.what, o.Reason, o.Message)
		s.mayEnd(o.transient)
	}
}

func (s *summary) find(cluster, format string, args ...any) {
	s.Findings = append(s.Findings, s.line(cluster, format, args...))
}

// notice adds the conditions that are notices.
func (s *summary) notice(o objectFinding, conditions []Condition) {
	for _, c := range conditions {
		if c.Notice() {
			s.Notices = append(s.Notices, s.line(o.Subject.Cluster, "%s: %s: %s", o.what, c.Reason, c.Message))
		}
	}
}

func (s *summary) line(cluster, format string, args ...any) string {
	if s.several && cluster != "" {
		format, args = "cluster %s: "+format, append([]any{cluster}, args...)
	}
	return oneLine(fmt.Sprintf(format, args...))
}

func (s *summary) providers(v View) {
	for _, f := range v.ProviderFindings {
		if f.Severity == SeverityError {
			s.find(f.Subject.Cluster, "%s", f)
		} else {
			s.Notices = append(s.Notices, s.line(f.Subject.Cluster, "%s", f))
		}
	}
}

// Summarize counts what is healthy, and describes what is not. Its findings include transient states, such as a
// rollout. Use a Watch to tell transient findings from lasting ones.
func Summarize(v View) Status { return summarize(v).Status }

func summarize(v View) *summary {
	if v.Edge != nil {
		return summarizeEdge(v)
	}
	t := v.Totals()
	s := &summary{several: len(v.Clusters) > 1, pending: map[string]string{},
		Status: Status{APIVersion: Version, Kind: "Status", Leader: v.Leader, Index: v.Index,
			Knowledge: v.Knowledge, Findings: []string{}, Clusters: t.Clusters, Replicas: t.Replicas,
			Gateways: t.Gateways, ListenerSets: t.ListenerSets, Routes: t.Routes, Policies: t.Policies,
			Proxies: t.Proxies}}
	if v.Knowledge.IsLeader { // other replicas do not know who is behind, and one without state not even the level
		s.Format = v.Format
	}
	if v.Leader == "" {
		s.find("", "the group has no leader: changes are not accepted")
		s.mayEnd(brief("leader"))
	}
	if v.Notice != "" {
		s.find("", "%s", v.Notice)
		s.mayEnd(brief("leader"))
	}
	s.failures(v)
	s.gateways(v)
	s.routes(v)
	s.addObjects()
	s.moreFailures(v)
	s.providers(v)
	for _, f := range v.HostFindings {
		if f.Severity == SeverityError {
			s.find("", "%s", f)
		} else {
			s.Notices = append(s.Notices, f.String())
		}
	}
	s.replicas(v)
	s.exports(v)
	s.proxies(v)
	s.members(v)
	s.rollouts(v)
	s.Healthy = len(s.Findings) == 0
	return s
}

func (s *summary) replicas(v View) {
	for _, m := range v.Replicas {
		if m.Trouble != "" {
			s.find("", "replica %s is behind: %s", m.ID, m.Trouble)
			s.mayEnd(brief("replica " + m.ID)) // A replica that just started has not heard from the leader yet.
		} else if !m.Live {
			s.find("", "replica %s does not answer%s", m.ID, inParentheses(since(m.LastHeard)))
		}
		if m.mayBeRestarting() {
			s.mayEnd(restart("replica " + m.ID))
		}
		if m.Role == "Nonvoter" && !m.NoVote && m.Trouble == "" && v.Knowledge.IsLeader {
			s.Notices = append(s.Notices, "replica "+m.ID+" is not ready: it has no vote until it has caught up")
		}
		if m.Drained {
			s.find("", "replica %s is drained for maintenance: undo that with fleetgate replica drain %s --undo", m.ID, m.ID)
		}
	}
}

// proxies adds the proxies that are not current or still have unscoped routes, and their crashes.
func (s *summary) proxies(v View) {
	for _, p := range v.Proxies {
		if p.Grown && p.Connected {
			s.Notices = append(s.Notices, s.line("", "proxy %s of %s is slow to apply changes until it drops its "+
				"unscoped routes: that drains its HTTP connections, within 15 minutes", p.Name(), p.Fleet))
		}
		state, why := ProxyState(p)
		if state == "Current" {
			continue
		}
		s.find("", "proxy %s of %s: %s", p.Name(), p.Fleet, why)
		switch key := state + " " + p.Fleet + " " + p.Proxy; state {
		case "Gone":
			s.mayEnd(restart(key))
		case "Behind":
			s.mayEnd(brief(key))
		}
	}
	s.crashes(v)
}

// unexamined adds that a replica does not know all failures yet.
func (s *summary) unexamined(v View) {
	if v.Unexamined > 0 {
		s.find("", "unknown: whether requests fail for %d objects that have not been examined yet", v.Unexamined)
		s.mayEnd(brief("unexamined"))
	}
}

// failures notes the causes of failing requests that no condition shows. Those that are only warnings are notices.
func (s *summary) failures(v View) {
	for _, p := range v.Problems {
		if same := v.sameFinding(p); same != nil {
			f := *same
			f.Message = p.Message + inParentheses(since(p.Since))
			s.objects = append(s.objects, objectFinding{Finding: f, what: p.Where()})
		}
	}
	for _, f := range v.Failures {
		switch o := f.Subject; {
		case v.Repeats(f):
		case f.Severity == SeverityWarning:
			s.Notices = append(s.Notices, s.line(o.Cluster, "%s", f))
		default:
			what := about(o.Cluster, o.Kind, o.Namespace, o.Name, "").what
			s.objects = append(s.objects, objectFinding{Finding: f, what: what})
		}
	}
}

// moreFailures adds the number of the failures that a view leaves out.
func (s *summary) moreFailures(v View) {
	if v.MoreFailures == 0 || len(v.Failures) == 0 {
		return
	}
	if line := fmt.Sprint(v.MoreFailures, " more objects make requests fail"); v.Failures[0].Severity == SeverityWarning {
		s.Notices = append(s.Notices, line)
	} else {
		s.Findings = append(s.Findings, line)
	}
}

// Repeats reports whether Problems has the same cause as a finding. A directory of manifests reports some causes
// itself, with the file and the line.
func (v *View) Repeats(f Finding) bool {
	return f.Reason != "" && slices.ContainsFunc(v.Problems, func(p Problem) bool {
		same := v.sameFinding(p)
		return same != nil && same.Reason == f.Reason && same.Subject == f.Subject
	})
}

// sameFinding returns the Finding of a problem, also while the format level keeps replicas from sending it.
func (v *View) sameFinding(p Problem) *Finding {
	if p.Finding != nil || v.Format != nil && v.Format.Level >= format.Causes {
		return p.Finding
	}
	return releasedFinding(p)
}

// releasedFinding returns the Finding of a problem from below format.Causes, where heartbeats have only its text.
func releasedFinding(p Problem) *Finding {
	kind, name, _ := strings.Cut(p.Object, " ")
	namespace, name, _ := strings.Cut(name, "/")
	f := Finding{Severity: SeverityError, Subject: Ref{Cluster: p.Cluster, Kind: kind, Namespace: namespace, Name: name}}
	switch {
	case p.Field == "spec.gatewayClassName" && strings.HasPrefix(p.Message, "GatewayClass "):
		f.Reason = "ClassNotFound"
	case strings.HasSuffix(p.Field, "].backendRefs") && strings.HasPrefix(p.Message, "all weights are 0"):
		f.Reason = "NoBackend"
	default:
		return nil
	}
	return &f
}

// gateways checks Gateways and ListenerSets. It reports no unprogrammed Gateway of a cluster that is no longer
// configured, since no replica writes its status.
func (s *summary) gateways(v View) {
	for _, f := range v.unheardGateways() {
		o := about(f.Subject.Cluster, "Gateway", f.Subject.Namespace, f.Subject.Name, "")
		o.Finding, o.transient = f, restart("unheard "+f.Subject.Cluster+" "+o.what)
		s.objects = append(s.objects, o)
	}
	for _, g := range v.Gateways {
		o := about(g.Cluster, "Gateway", g.Namespace, g.Name, g.Where)
		if v.IsConfigured(g.Cluster) {
			for _, c := range g.problems() {
				s.condition(o, c, g.severity(c))
			}
			if g.Reason == "Pending" {
				s.pending[record.FleetName(g.Cluster, g.Namespace, g.Name)] = g.Message
			}
		}
		s.notice(o, g.Conditions)
		s.listeners(o, g.Namespace+"/"+g.Name, g.Listeners)
	}
	for _, l := range v.ListenerSets {
		o := about(l.Cluster, "ListenerSet", l.Namespace, l.Name, l.Where)
		if bad := FirstBad(l.Conditions); bad != nil && (bad.Reason != "ListenersNotValid" || !anyFails(l.Listeners)) {
			s.condition(o, *bad, bad.Severity())
		}
		s.listeners(o, l.Gateway, l.Listeners)
	}
}

// unheardGateways returns a finding for each programmed Gateway for which the leader knows no proxy. Such a Gateway
// keeps its status from before a restart or an election, because its proxies may still run.
func (v View) unheardGateways() (out []Finding) {
	heard := map[string]bool{}
	for _, p := range v.Proxies {
		heard[p.Fleet] = true
	}
	for _, g := range v.Gateways {
		if v.Knowledge.IsLeader && g.Programmed == "True" && v.IsConfigured(g.Cluster) &&
			!heard[record.FleetName(g.Cluster, g.Namespace, g.Name)] {
			ref := Ref{Cluster: g.Cluster, Kind: "Gateway", Namespace: g.Namespace, Name: g.Name}
			out = append(out, Finding{Severity: SeverityError, Subject: ref, Graph: &ref, Reason: "Pending",
				Message: "none of its Envoys is connected, so its status may be out of date: check that they run, " +
					"and can reach a replica"})
		}
	}
	return out
}

// severity returns the severity of a problem of a Gateway. Proxies that lag are harmless only if some are current.
func (g Gateway) severity(c Condition) string {
	return errorIf(c.Type != record.ConditionDNS && (c.Reason != "Pending" || g.Acked == 0))
}

// anyFails reports whether a condition of a listener says why it is not served.
func anyFails(listeners []Listener) bool {
	return slices.ContainsFunc(listeners, func(l Listener) bool {
		bad := FirstBad(l.Conditions)
		return bad != nil && bad.Reason != "Pending" && bad.Reason != "Invalid"
	})
}

// problems returns the conditions that say what is wrong with a Gateway as a whole. It leaves out those that only refer
// to another one, or to those of the listeners.
func (g Gateway) problems() (out []Condition) {
	for _, c := range g.Conditions {
		if slices.Contains([]string{"Accepted", "ResolvedRefs", "DefaultGateway", record.ConditionDNS}, c.Type) &&
			c.Status == "False" && c.Reason != "ListenersNotValid" && c.Reason != "ListenersNotResolved" {
			out = append(out, c)
		}
	}
	if g.Programmed != "True" && (g.Reason != "Invalid" || len(out) == 0 && !anyFails(g.Listeners)) {
		out = append(out, Condition{Reason: g.Reason, Message: g.Message})
	}
	return out
}

func (s *summary) listeners(o objectFinding, gateway string, listeners []Listener) {
	for _, l := range listeners {
		if bad := FirstBad(l.Conditions); bad != nil && !s.repeatsGateway(o.Subject.Cluster, gateway, *bad) {
			s.condition(o.part(": listener "+l.Name), *bad, bad.Severity())
		}
		s.notice(o.part(": listener "+l.Name), l.Conditions)
	}
}

// routes checks routes and policies.
func (s *summary) routes(v View) {
	for _, r := range v.Routes {
		s.parents(about(r.Cluster, r.Kind, r.Namespace, r.Name, r.Where), r.Parents)
	}
	for _, p := range v.Policies {
		o := about(p.Cluster, p.Kind, p.Namespace, p.Name, p.Where)
		if p.Soaking {
			o.transient = &transient{progress: true}
		}
		s.parents(o, p.Ancestors)
		for i := 0; p.Kind == "XBackend" && i < len(p.Ancestors); i++ {
			s.notice(o, p.Ancestors[i].Conditions)
		}
	}
}

// parents adds one finding for each problem of an object, with all parents at which it has that problem.
func (s *summary) parents(o objectFinding, parents []Parent) {
	var problems []Condition
	at := map[Condition][]string{}
	for _, p := range parents {
		if bad := Cause(p.Conditions); bad != nil && !s.repeatsGateway(o.Subject.Cluster, p.Parent, *bad) {
			if at[*bad] == nil {
				problems = append(problems, *bad)
			}
			at[*bad] = append(at[*bad], p.Name())
		}
	}
	itself := fmt.Sprintf(" at %s %s/%s", o.Subject.Kind, o.Subject.Namespace, o.Subject.Name)
	for _, c := range problems {
		where := " at " + strings.Join(at[c], ", ")
		if where == itself { // A global policy is its own ancestor.
			where = ""
		}
		s.condition(o.part(where), c, c.Severity())
	}
}

// exports reports ServiceExports with a problem.
func (s *summary) exports(v View) {
	for _, e := range v.Exports {
		if bad := FirstBad(e.Conditions); bad != nil {
			s.find(e.Cluster, "ServiceExport %s/%s%s: %s: %s", e.Namespace, e.Name, inParentheses(e.Where), bad.Reason,
				bad.Message)
		}
	}
}

// members adds what replicas report of member clusters, and what is unknown.
func (s *summary) members(v View) {
	for _, u := range v.Knowledge.Unknown {
		s.find("", "unknown: %s", u)
		s.mayEnd(restart(u))
	}
	s.unexamined(v)
	for _, h := range v.Held {
		s.find("",
			"member cluster %s: %d objects were deleted, but have been kept and served since %s: %s",
			h.Cluster, h.Count, clock(h.Since), h.Reason)
	}
	for _, c := range v.Clusters {
		s.member(c)
	}
	for _, p := range v.otherProblems() {
		if v.sameFinding(p) == nil { // it is among the failures
			s.problem(v.namingReplicas(p))
		}
	}
}

func (s *summary) problem(p Problem) {
	cluster := p.Cluster
	if p.ofWholeCluster() { // the file already names the cluster
		cluster = ""
	}
	s.find(cluster, "%s: %s%s", p.Where(), p.Message, inParentheses(since(p.Since)))
	if p.ofWholeCluster() && !p.Since.IsZero() { // An API server refuses a kind for a moment after its CRD has changed.
		s.mayEnd(brief(p.Where()).since(p.Since, s.Knowledge.Time))
	}
}

// ofWholeCluster reports whether a problem has its cluster in place of a file. That value of File is a released
// format, which replicas must keep.
func (p Problem) ofWholeCluster() bool { return p.File == "cluster "+p.Cluster }

// otherProblems returns the problems of a view, except the reasons for which clusters are not read. The finding about
// such a cluster has its reason.
func (v *View) otherProblems() []Problem {
	unread, disconnected := map[[2]string]bool{}, map[[2]string]bool{}
	for _, c := range v.Clusters {
		for _, r := range c.Readers() {
			if key := [2]string{c.Name, r.Reason}; !r.Synced {
				unread[key] = true
			} else if r.Disconnected {
				disconnected[key] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(v.Problems), func(p Problem) bool {
		key := [2]string{p.Cluster, p.Message}
		return unread[key] || disconnected[key] && p.ofWholeCluster() // a reason names no file
	})
}

func (s *summary) member(c MemberCluster) {
	if !c.Configured {
		s.find("", "member cluster %s is no longer in the configuration of any replica, but its Gateways are still "+
			"served: configure it again, or remove it with fleetgate cluster remove %s", c.Name, c.Name)
		return
	}
	if c.Drain != nil { // no finding, so that status can tell whether the cluster is ready to be taken back
		s.Notices = append(s.Notices, s.line("", "member cluster %s is %s: end that with fleetgate cluster drain %[1]s "+
			"--undo", c.Name, c.Drain))
	}
	if c.Incomplete {
		s.find("", "member cluster %s has not been compiled completely since this group was created: until then, its "+
			"proxies keep their configuration, new ones wait, and no status is written", c.Name)
	}
	if c.Refused != "" {
		s.find("", "member cluster %s is not registered as declared: %s", c.Name, c.Refused)
	}
	if c.Paused && c.Registration == nil {
		s.registration(c.Name, Registration{Paused: true})
	}
	if c.Registration != nil {
		s.registration(c.Name, *c.Registration)
		if c.Registration.Edge && c.Edges == 0 {
			s.find("", "no edge replica of member cluster %s is connected to the group: its proxies get no changes. See "+
				"the logs of StatefulSet fleetgate-edge there; if it was deleted: fleetgate cluster edge %s --remove",
				c.Name, c.Name)
			s.mayEnd(brief("edges of " + c.Name))
		}
		s.needsHome(c.Name, *c.Registration)
	}
	for _, r := range alike(c.Readers()) {
		if r.Synced && r.Disconnected {
			s.find("", "member cluster %s is not being read by %s since %s%s", c.Name, r.Replica, clock(r.Since),
				inParentheses(r.Reason))
		}
		if !r.Synced {
			s.find("",
				"member cluster %s has not been read completely by %s since %s: it keeps its last good configuration%s",
				c.Name, r.Replica, clock(r.Since), inParentheses(r.Reason))
		}
		if r.Disconnected || !r.Synced {
			s.mayEnd(r.transient(c.Name, s.Knowledge.Time))
		}
	}
	for _, id := range c.MissingOn {
		s.find("", "member cluster %s is not in the configuration of %s: give every replica the same --cluster", c.Name,
			id)
		s.mayEnd(brief(c.Name + " missing on " + id))
	}
}

// alike merges the replicas that report the same of a member cluster, so that its outage is one finding. Each result
// names all of them, and has the earliest of their times.
func alike(replicas []ClusterReplica) (out []ClusterReplica) {
	for _, r := range replicas {
		i := slices.IndexFunc(out, func(o ClusterReplica) bool {
			return o.Synced == r.Synced && o.Disconnected == r.Disconnected && o.Reason == r.Reason
		})
		if i < 0 {
			out = append(out, r)
			continue
		}
		out[i].Replica += ", " + r.Replica
		if r.Since.Before(out[i].Since) {
			out[i].Since = r.Since
		}
	}
	return out
}

// registration reports a registered cluster that is being removed, is paused, or needs new credentials soon.
func (s *summary) registration(cluster string, r Registration) {
	now := s.Knowledge.Time
	switch left := r.Expires.Sub(now); {
	case r.Removing:
		s.find("", "member cluster %s is being removed", cluster)
	case r.Paused:
		s.find("", "member cluster %s is paused, so its changes are not applied: resume it with fleetgate cluster resume %s",
			cluster, cluster)
	case !r.Expires.IsZero() && left < r.Expires.Sub(r.Issued)/5:
		s.find("", "the credentials of member cluster %s expire at %s: renew them with fleetgate cluster add CONTEXT "+
			"--name %s", cluster, clock(r.Expires), cluster)
	}
}

// IsConfigured reports whether any replica has a member cluster in its configuration. It is also true for a cluster
// that the view does not list.
func (v *View) IsConfigured(cluster string) bool {
	return !slices.ContainsFunc(v.Clusters, func(c MemberCluster) bool { return c.Name == cluster && !c.Configured })
}

// clock formats a time as the logs do, so that users can find it there.
func clock(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func since(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return "since " + clock(t)
}

// inParentheses returns " (s)", or "" if s is empty.
func inParentheses(s string) string {
	if s == "" {
		return ""
	}
	return " (" + s + ")"
}

// Where returns the location of a problem in the format of editors: file:line.
func (p Problem) Where() string {
	s := p.File
	if p.Line > 0 {
		s = fmt.Sprintf("%s:%d", s, p.Line)
	} else if p.Document > 0 {
		s = fmt.Sprintf("%s, document %d", s, p.Document)
	}
	for _, more := range []string{p.Object, p.Field} {
		if more != "" {
			s = strings.TrimPrefix(s+", "+more, ", ")
		}
	}
	return s
}

// ProxyState returns whether a proxy is current, behind, rejecting something or gone, and why.
func ProxyState(p xds.Report) (state, why string) {
	switch {
	case !p.Connected:
		return "Gone", "not connected"
	case len(p.Rejected) > 0:
		return "Rejected", oneLine(p.Rejected[0].Type + " " + p.Rejected[0].Name + ": " + p.Rejected[0].Message)
	case len(p.Waiting) > 0:
		return "Behind", oneLine(p.Waiting[0].Type + " " + p.Waiting[0].Name + ": " + p.Waiting[0].Why)
	default:
		return "Current", ""
	}
}

// oneLine replaces line breaks, since a finding is one line.
func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }
