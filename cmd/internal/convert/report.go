package convert

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// Verdict says what became of a field.
type Verdict string

// The verdicts. The last two make a conversion incomplete.
const (
	Exact        Verdict = "exact"
	Different    Verdict = "different"
	NoEffect     Verdict = "no effect" // there is nothing to convert
	NotConverted Verdict = "not converted"
	Denied       Verdict = "denied" // requests get 403 until a person has looked
)

// ReviewAnnotation marks an AccessPolicy that denies all requests, and says why.
const ReviewAnnotation = "fleetgate.io/review"

// Finding is the verdict on one annotation or field.
type Finding struct {
	Object  string  `json:"object"`
	Source  string  `json:"source,omitempty"` // FILE:LINE
	Field   string  `json:"field,omitempty"`  // "" = the whole object
	Verdict Verdict `json:"verdict"`
	Message string  `json:"message,omitempty"` // how it differs, or what to do
	Denies  bool    `json:"denies,omitempty"`  // it is a reason for the verdict Denied on its object

	urgent   bool // the overview shows it before all other differences
	allHosts bool // it denies a whole Gateway
	usual    bool // every conversion has it, so a short overview only names it
}

func (f Finding) isLoss() bool { return f.Verdict == NotConverted || f.Verdict == Denied }

// text returns the field and the message on one line.
func (f Finding) text() string {
	return escape.Line(strings.TrimSuffix(strings.TrimPrefix(f.Field+": "+f.Message, ": "), ": "))
}

// Result is the outcome of a conversion.
type Result struct {
	Manifests []byte    // YAML
	Findings  []Finding // the findings of one object are adjacent

	notes []*Notes
	byKey map[string]*Notes
	added []output
}

// output is an object of the output.
type output struct {
	*unstructured.Unstructured
	from *Notes
}

// Notes collects the findings about one object of the input, and what it becomes.
type Notes struct {
	result         *Result
	object, source string
	kind           string // of the object, "" = it is no object
	findings       []Finding
}

// About returns the notes about an object.
func (r *Result) About(o Object) *Notes {
	n := r.AboutText(o.String())
	n.source, n.kind = o.Source, o.GetKind()
	return n
}

// AboutText returns the notes about something that is no object, such as defaults.
func (r *Result) AboutText(subject string) *Notes {
	if r.byKey == nil {
		r.byKey = map[string]*Notes{}
	}
	if r.byKey[subject] == nil {
		r.byKey[subject] = &Notes{result: r, object: subject}
		r.notes = append(r.notes, r.byKey[subject])
	}
	return r.byKey[subject]
}

// Add appends an object to the output.
func (n *Notes) Add(u *unstructured.Unstructured) {
	n.result.added = append(n.result.added, output{u, n})
}

// Record adds a finding, unless it is known.
func (n *Notes) Record(field string, verdict Verdict, message string) {
	n.record(Finding{Field: field, Verdict: verdict, Message: message})
}

func (n *Notes) record(f Finding) {
	f.Object, f.Source = n.object, n.source
	if !slices.Contains(n.findings, f) {
		n.findings = append(n.findings, f)
	}
}

// Exact records that a field has the same effect after the conversion.
func (n *Notes) Exact(field string) { n.Record(field, Exact, "") }

// RetractExact removes what Exact has recorded, for a field whose difference shows only later.
func (n *Notes) RetractExact(field string) {
	n.findings = slices.DeleteFunc(n.findings, func(f Finding) bool {
		return f.Field == field && f.Verdict == Exact && f.Message == ""
	})
}

// Different records that a field is converted, and how its effect differs.
func (n *Notes) Different(field, how string) { n.Record(field, Different, how) }

// Warn is Different for what changes who is served.
func (n *Notes) Warn(field, how string) {
	n.record(Finding{Field: field, Verdict: Different, Message: how, urgent: true})
}

// Usual is Different for a default, which differs in every conversion.
func (n *Notes) Usual(field, how string) {
	n.record(Finding{Field: field, Verdict: Different, Message: how, usual: true})
}

// NoEffect records why a field needs no conversion.
func (n *Notes) NoEffect(field, why string) { n.Record(field, NoEffect, why) }

// NotConverted records that a field is lost, and what the user can do.
func (n *Notes) NotConverted(field, remedy string) { n.Record(field, NotConverted, remedy) }

// Restricts is NotConverted for a field that is a reason to call Deny.
func (n *Notes) Restricts(field, remedy string) {
	n.record(Finding{Field: field, Verdict: NotConverted, Message: remedy, Denies: true})
}

// Deny adds an AccessPolicy that refuses all requests. Without targets, it applies to the rules that name it.
func (n *Notes) Deny(namespace, name, why string, targets ...Map) {
	n.Record("", Denied, n.addDenial(namespace, name, why, targets)+orPublic)
}

// DenyGateway is Deny for all hosts. hasChecks means that the policy takes the place of checks that must come back.
func (n *Notes) DenyGateway(namespace, name, why string, hasChecks bool, gateway Map) {
	advice := orPublic
	if hasChecks {
		advice = ". Do not write public: true, which would drop the addresses and values that the Gateway refuses"
	}
	message := n.addDenial(namespace, name, why, []Map{gateway}) + advice
	n.record(Finding{Verdict: Denied, Message: message, allHosts: true})
}

const orPublic = ", or with public: true"

// addDenial adds the policy, and returns what the report says about it.
func (n *Notes) addDenial(namespace, name, why string, targets []Map) string {
	spec := Map{"addresses": Map{"deny": []string{"0.0.0.0/0", "::/0"}}}
	if len(targets) > 0 {
		spec["targetRefs"] = targets
	}
	policy := New(Fleetgate, "AccessPolicy", namespace, name, spec)
	policy.SetAnnotations(map[string]string{ReviewAnnotation: why})
	n.Add(policy)
	return fmt.Sprintf("%s. %s denies all requests until you replace its spec with the checks that you need", why,
		nameOf(policy))
}

// Complete reports whether everything was converted.
func (r *Result) Complete() bool {
	return !slices.ContainsFunc(r.Findings, Finding.isLoss)
}

// Summary counts the manifests and the verdicts.
func (r *Result) Summary() string {
	counts := map[Verdict]int{}
	for _, f := range r.Findings {
		counts[f.Verdict]++
	}
	var parts []string
	for _, v := range []Verdict{Exact, Different, NoEffect, NotConverted, Denied} {
		parts = append(parts, fmt.Sprintf("%s: %d", v, counts[v]))
	}
	return fmt.Sprintf("Manifests: %d; %s.", len(r.added), strings.Join(parts, ", "))
}

// WriteReport writes all findings as text, one a line, object by object.
func (r *Result) WriteReport(to io.Writer) error {
	var line strings.Builder
	w, object := bufio.NewWriterSize(escape.Exact(to), 1<<16), ""
	for _, f := range r.Findings {
		line.Reset()
		if f.Object != object {
			object = f.Object
			line.WriteString(escape.Line(strings.TrimSuffix(f.Object+" ("+f.Source+")", " ()")) + "\n")
		}
		fmt.Fprintf(&line, "  %-13s  %s\n", f.Verdict, f.text())
		if _, err := w.WriteString(line.String()); err != nil {
			return err
		}
	}
	return w.Flush()
}
