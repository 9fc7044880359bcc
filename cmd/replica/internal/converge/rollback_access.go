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

// Neither a rollback nor its undo may remove a route's protection unnoticed. Both compare the configuration that is
// served before and after the change.

const applyInsteadHint = ". What is served has not changed; apply the version that you want"

// checkServable returns an error if package assemble would refuse to serve an earlier content of a route, because its
// AccessPolicies differ from the newest content's. access identifies the AccessPolicies that the earlier content would
// have now.
func (v *Versions) checkServable(newest *store.Content, access string) error {
	switch want := record.AccessIn(payloadOf(newest)); {
	case access != "" && (access == record.ReasonNotEnforced || v.Store.Level() < format.Policies):
		return refusef("that version cannot be served with the route's AccessPolicy" + applyInsteadHint)
	case want != "" && want != access:
		return refusef("with that version, other requests would pass the route's AccessPolicies" + applyInsteadHint)
	}
	return nil
}

// checkProtection returns the access checks that requests would lose if an earlier content of a route were served. If
// earlier is nil, it examines the newest content instead. It returns an error if any check would be lost, unless force
// is set. Even with force, it refuses an earlier content that would leave currently protected requests without any
// AccessPolicy.
func (v *Versions) checkProtection(ctx context.Context, key record.Key, now routeVersions, earlier *store.Content,
	force bool) ([]string, error) {
	losses, err := v.protectionLosses(ctx, key, now, earlier)
	if err != nil {
		return nil, fmt.Errorf("comparing the protection of both versions: %w", err)
	}
	const most = 10
	var out []string
	for _, l := range losses {
		text := fmt.Sprintf("%s would pass to %s without %s", l.Request, l.Route, l.Lost)
		if l.Unguarded && earlier != nil {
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

// protectionLosses returns the access checks that a version of a route lacks, compared with the served configuration
// and with each result of protectionBaselines.
func (v *Versions) protectionLosses(ctx context.Context, key record.Key, now routeVersions,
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
			// A policy that was deleted before the route may have been deleted on purpose.
			l.Unguarded = l.Unguarded && i == 0
			all = append(all, l)
		}
	}
	return all, err
}

// protectionBaselines returns the contents that show how a route is protected, in this order:
//   - The content that is served, or that was served until the route was deleted.
//   - For a deleted route, each content of that version with additional AccessPolicies, because these policies may have
//     been deleted just before the route.
//   - The content of that version with the fewest problems, because an invalid filter hides its own check.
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
	best, err := healthiestContent(db, key, &forms[0])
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
