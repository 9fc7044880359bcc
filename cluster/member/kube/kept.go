package kube

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/event"
)

// key identifies an object within a kind.
type key struct{ namespace, name string }

func keyOf(o member.Object) key { return key{o.GetNamespace(), o.GetName()} }

// kept holds the delivered objects of a kind. It does no I/O: its methods change only its maps and the budget.
type kept struct {
	objects map[key]*member.Compact
	// gone holds the objects that the server no longer shows, but whose deletion is in doubt. Expected objects (see
	// Source.Expect) that this process has never seen are only in gone.
	gone map[key]doubt
	// asked holds the entries of gone that an in-flight request is verifying. An object is removed when newer
	// information about it arrives, so that the response does not apply to it.
	asked map[key]doubt
	// undelivered holds the objects whose status this replica has written and stored, but not yet given to the
	// compiler.
	undelivered map[key]bool

	budget *kubeclient.Budget // of the cluster

	tallies map[string]*tally // by place.namespace
	narrow  bool              // see setNarrow
}

// doubt is the reason why a deletion is not delivered.
type doubt int

const (
	unconfirmed doubt = iota // not checked yet whether the kind itself is being removed
	unlisted                 // missing from a list, which may be incomplete
	vanished                 // its CRD is deleted or being deleted
	tooMany                  // too many objects were missing from a relist
	// An operator has confirmed the deletion, although the kind itself is missing.
	released
)

func newKept(b *kubeclient.Budget) *kept {
	return &kept{objects: map[key]*member.Compact{}, gone: map[key]doubt{}, asked: map[key]doubt{},
		undelivered: map[key]bool{}, budget: b, tallies: map[string]*tally{}}
}

// upsert stores an object and reports whether it differs from the version that was delivered. If the cluster's budget
// is exhausted it returns an error, and the previous version stays.
func (k *kept) upsert(o member.Object) (changed bool, err error) { return k.take(o, false) }

// take is upsert for an object that may come from a list. With the same resourceVersion, such an object counts as
// changed if it reveals something. An event of a watch never counts so, because it may bring a status that this replica
// wrote and has stored already. An object in undelivered always counts as changed.
func (k *kept) take(o member.Object, listed bool) (changed bool, err error) {
	id := keyOf(o)
	old := k.objects[id]
	_, doubted := k.gone[id]
	delete(k.asked, id)
	if old != nil {
		delete(k.gone, id)
		same := old.ResourceVersion == o.GetResourceVersion() && old.UID == o.GetUID()
		if same && !k.undelivered[id] && (!listed || !reveals(o, old)) {
			return doubted, nil
		}
	}
	size := kubeclient.SizeOf(o)
	if err := k.budget.Exchange(k.sizeOf(id), size); err != nil {
		return false, err
	}
	delete(k.gone, id)
	delete(k.undelivered, id)
	k.store(o, size)
	t := k.tallyOf(id)
	t.newest = max(t.newest, revisionOf(o.GetResourceVersion()))
	return true, nil
}

// reveals reports whether a CRD shows fields of an object that it hid when the same version was read before. One that
// it hides now may restrict access, so it stays.
func reveals(o member.Object, old *member.Compact) bool {
	was, is := unreadableOf(old), member.Event{Object: o}.Unreadable()
	if was != "" || is != "" {
		return was != "" && was != is
	}
	return kubeclient.SizeOf(o) > old.Size
}

// unreadableOf returns why a kept object is only a stand-in, or "" if it is none.
func unreadableOf(o *member.Compact) string { return member.Event{Packed: o}.Unreadable() }

// store packs an object for which size is charged to the budget.
func (k *kept) store(o member.Object, size int) {
	packed := event.Pack(o)
	packed.Size = size
	id := keyOf(o)
	k.subtract(id)
	k.objects[id] = packed
	k.tallyOf(id).sum += hashOf(id, packed.ResourceVersion)
}

// subtract removes the kept version of an object, if any, from the checksum of its tally.
func (k *kept) subtract(id key) {
	if o := k.objects[id]; o != nil {
		k.tallyOf(id).sum -= hashOf(id, o.ResourceVersion)
	}
}

// sizeOf returns what is charged to the budget for an object, 0 = it is not kept.
func (k *kept) sizeOf(id key) int {
	if o := k.objects[id]; o != nil {
		return o.Size
	}
	return 0
}

// drop removes an object, and frees its share of the budget.
func (k *kept) drop(id key) {
	_ = k.budget.Exchange(k.sizeOf(id), 0) // A release cannot fail.
	k.subtract(id)
	delete(k.objects, id)
	delete(k.asked, id)
	delete(k.gone, id)
}

// markMissing records a delete event.
func (k *kept) markMissing(id key) {
	if _, had := k.objects[id]; had {
		k.gone[id] = unconfirmed
	}
}

// expect marks an expected object as missing from a list, unless the list contained it. It reports whether it did so.
func (k *kept) expect(id key) bool {
	if _, there := k.objects[id]; there {
		return false
	}
	k.gone[id] = unlisted
	return true
}

// replace applies a complete list of the objects whose keys are covered. It returns the new and changed objects, and
// records the missing ones as gone; held reports whether an operator must confirm that many deletions.
func (k *kept) replace(list []member.Object, covers func(key) bool, held func(lost, known int) bool) (
	changed []member.Object, err error) {
	there := make(map[key]bool, len(list))
	for _, o := range list {
		there[keyOf(o)] = true
		differs, full := k.take(o, true)
		if differs {
			changed = append(changed, o)
		}
		err = cmp.Or(err, full)
	}
	var lost []key
	known := 0
	for id := range k.objects {
		if !covers(id) {
			continue
		}
		known++
		if !there[id] {
			lost = append(lost, id)
		}
	}
	hold := held(len(lost), known)
	for id := range k.gone {
		if _, seen := k.objects[id]; !seen && covers(id) && !there[id] {
			lost = append(lost, id)
		}
	}
	for _, id := range lost {
		if k.asked[id] == unlisted {
			delete(k.asked, id)
		}
		switch why, doubted := k.gone[id]; {
		case (!doubted || why == vanished) && hold:
			k.gone[id] = tooMany
		case !doubted || why == vanished: // the kind is served again, so its list counts once confirmed
			k.gone[id] = unlisted
		}
	}
	return changed, err
}

// doubted returns the objects whose deletion is in doubt for the given reason, in order.
func (k *kept) doubted(why doubt) []key {
	var out []key
	for id, d := range k.gone {
		if d == why {
			out = append(out, id)
		}
	}
	slices.SortFunc(out, func(a, b key) int {
		return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.name, b.name))
	})
	return out
}

// markAsked records that a request about some deletions begins.
func (k *kept) markAsked(ids []key, why doubt) {
	for _, id := range ids {
		k.asked[id] = why
	}
}

// takeAsked ends the request about the deletions that are in doubt for the reason why. It returns the deletions to
// which the response applies.
func (k *kept) takeAsked(why doubt) []key {
	ids := slices.DeleteFunc(k.doubted(why), func(id key) bool {
		asked, ok := k.asked[id]
		return !ok || asked != why
	})
	maps.DeleteFunc(k.asked, func(_ key, asked doubt) bool { return asked == why })
	return ids
}

// confirmUnlisted records that objects that were missing from a list really do not exist.
func (k *kept) confirmUnlisted(ids []key) {
	for _, id := range ids {
		if k.gone[id] == unlisted { // not if it has come back
			k.gone[id] = unconfirmed
		}
	}
}

// release removes the objects whose deletion an operator has confirmed, and returns their keys.
func (k *kept) release() []key {
	ids := k.doubted(released)
	for _, id := range ids {
		k.drop(id)
	}
	return ids
}

// resolve decides some unconfirmed deletions. If the kind is still defined, it removes the objects and returns their
// keys. Otherwise it keeps them, because they disappeared with their kind.
func (k *kept) resolve(ids []key, defined bool) []key {
	for _, id := range ids {
		if defined {
			k.drop(id)
		} else {
			k.gone[id] = vanished
		}
	}
	if !defined {
		return nil
	}
	return ids
}

// suspicious reports whether a relist lacks so many of the known objects that a fault is more likely than an intended
// deletion. Holding back an intended deletion costs one confirmation, but applying a faulty list costs the cluster all
// its traffic.
func (k *kind) suspicious(lost, known int) bool {
	return k.fewestHeld > 0 && lost >= k.fewestHeld && lost*2 > known
}

// hasDoubts reports whether any deletion is waiting for the API server to confirm it.
func (k *kept) hasDoubts() bool { return len(k.doubted(unconfirmed))+len(k.doubted(unlisted)) > 0 }
