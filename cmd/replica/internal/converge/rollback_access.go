package converge

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/planner"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Neither a rollback nor its undo may remove access checks from a route without the operator noticing. Both therefore
// compare the checks of the configuration that is served now with those of the configuration that would be served.

const applyInsteadHint = ". What is served has not changed; apply the version that you want"

// checkServable returns an error if package assemble would refuse to serve an earlier version of a route, because that
// version's AccessPolicies differ from the newest version's or cannot be enforced. accessHash is the hash of the
// AccessPolicies that would apply to the earlier version now.
func (v *Versions) checkServable(newest *store.Content, accessHash string) error {
	switch want := record.AccessIn(payloadOf(newest)); {
	case accessHash != "" && (accessHash == record.ReasonNotEnforced || v.Store.Level() < format.Policies):
		return refusef("that version cannot be served with the route's AccessPolicy" + applyInsteadHint)
	case want != "" && want != accessHash:
		return refusef("with that version, other requests would pass the route's AccessPolicies" + applyInsteadHint)
	}
	return nil
}

// checkAccessLosses describes the access checks that requests would no longer undergo if the given earlier version of a
// route were served. If earlier is nil, as for an undo, the route's newest version is examined instead.
//
// Without force, any lost check is an error. With force, the only error is an earlier version under which requests that
// are protected now would have no AccessPolicy at all.
func (v *Versions) checkAccessLosses(ctx context.Context, key record.Key, now routeVersions, earlier *store.Content,
	force bool) ([]string, error) {
	losses, err := v.lostAccessChecks(ctx, key, now, earlier)
	if err != nil {
		return nil, fmt.Errorf("comparing the protection of both versions: %w", err)
	}
	const most = 10
	var out []string
	for _, l := range losses {
		text := fmt.Sprintf("%s would pass to %s without %s", l.Request, l.Route, l.Lost)
		if l.LosesAllPolicies && earlier != nil {
			return nil, refusef("no AccessPolicy would protect that version, and --force does not change that: %s"+
				applyInsteadHint+", or create the policy first", text)
		}
		if !slices.Contains(out, text) {
			out = append(out, text)
		}
	}
	if len(out) > most {
		out = append(out[:most], fmt.Sprintf("and %d more", len(out)-most))
	}
	if len(out) > 0 && !force {
		return nil, refusef("protection would be lost: %s. What is served has not changed; --force serves that "+
			"version nevertheless", strings.Join(out, "; "))
	}
	return out, nil
}

// lostAccessChecks returns the access checks that would be lost if the given earlier version of a route were served. If
// earlier is nil, it examines the newest version instead. It compares that version with the served configuration, and
// with each result of protectionBaselines.
func (v *Versions) lostAccessChecks(ctx context.Context, key record.Key, now routeVersions,
	earlier *store.Content) ([]planner.Loss, error) {
	forms, err := protectionBaselines(v.Store, key, now)
	if err != nil {
		return nil, err
	}
	contents := forms
	if earlier != nil {
		earlier = new(v.Shards.Foresee(key, *earlier, forms))
		contents = append(slices.Clip(forms), *earlier)
	}
	records := v.Pipeline.Assembled().Copy(key.Cluster).Around(key, contents)
	after := records.Serving(key, earlier)
	losses := func(before *assemble.State) ([]planner.Loss, error) {
		return planner.RouteLosses(ctx, before, after, key)
	}
	all, err := losses(records.Assemble(nil))
	for i := 0; i < len(forms) && err == nil; i++ {
		if served := now.served(); served != nil && served.Hash == forms[i].Hash {
			continue
		}
		var more []planner.Loss
		more, err = losses(records.Serving(key, &forms[i]))
		for _, l := range more {
			// Only the first result of protectionBaselines can cause a refusal that --force does not override. The
			// other results may include a policy that the user deleted on purpose before deleting the route.
			l.LosesAllPolicies = l.LosesAllPolicies && i == 0
			all = append(all, l)
		}
	}
	return all, err
}

// protectionBaselines returns the compiled contents of a route whose access checks a rollback must preserve.
//
// The first result is the content that is served, or that was served until the route was deleted.
//
// For a deleted route, next comes each older content that was compiled from the same version of the route and had
// additional AccessPolicies. These policies may have been deleted just before the route, as a part of the same
// deletion.
//
// The last result is the content with the fewest problems among those compiled from the same version of the route. It
// is needed because a content in which a filter is invalid does not show that filter's access check.
func protectionBaselines(db *store.Store, key record.Key, now routeVersions) (forms []store.Content, err error) {
	add := func(c *store.Content) {
		if c != nil && !slices.ContainsFunc(forms, func(f store.Content) bool { return f.Hash == c.Hash }) {
			forms = append(forms, *c)
		}
	}
	add(now.served())
	then, seen := now, map[string]bool{}
	err = walkHistory(db, key, func(p store.Past, own bool, _ *store.Content) bool {
		if own && len(forms) == 0 {
			then = then.beforeEntry(p)
			add(then.served())
		}
		if own && now.served() == nil && p.Was != nil && len(forms) > 0 &&
			objectVersion(p.Was) == objectVersion(&forms[0]) && addPolicyNames(seen, p.Was) {
			add(p.Was)
		}
		return now.served() == nil
	})
	if err != nil || len(forms) == 0 {
		return nil, err
	}
	best, err := contentWithFewestProblems(db, key, &forms[0])
	add(best)
	return forms, err
}

// addPolicyNames adds the names of a content's AccessPolicies to seen, and reports whether any name was new.
func addPolicyNames(seen map[string]bool, c *store.Content) (added bool) {
	var route struct{ Policies []record.Attached }
	_ = record.Unmarshal(c.Payload, &route) // Ignore the error: content that cannot be read is not served.
	for _, a := range route.Policies {
		if a.Enforces() && !seen[a.Policy.Name] {
			seen[a.Policy.Name], added = true, true
		}
	}
	return added
}
