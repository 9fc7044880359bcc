// Package member describes a member cluster: a Source streams the cluster's objects as events, and writes their status
// back. A Source reads an API server (package kube) or, on a laptop, a directory of manifests (package directory); the
// compiler cannot tell which.
package member

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Object and Event are what a Source delivers. Compact is the form in which it keeps an object, and Ref identifies one.
type (
	Object  = event.Object
	Compact = event.Compact
	Event   = event.Event
	Ref     = event.Ref
)

// Source streams the objects of a member cluster.
type Source interface {
	// Name returns the name of the member cluster.
	Name() string
	// Run delivers all objects, then changes, until ctx ends. It calls sink from one goroutine, with all events of a
	// scan in one call. synced is true from the first call that completes the view of every kind; unknown objects do
	// not count as absent. Run returns only when ctx ends, or on an error that retrying cannot fix.
	Run(ctx context.Context, sink func(events []Event, synced bool)) error
	// WriteStatus replaces the status of an object if its resourceVersion is still the given one ("" = any). The caller
	// must preserve the entries of other writers. It returns the new resourceVersion, ErrConflict if the object
	// changed, or ErrNotFound if it no longer exists.
	WriteStatus(ctx context.Context, s Status) (resourceVersion string, err error)
	// ReadStatus returns the object's current status as JSON ("null" if there is none) and its resourceVersion.
	ReadStatus(ctx context.Context, kind, namespace, name string) (status []byte, resourceVersion string, err error)
	// Problems returns the faults of the source that no object's status can report, such as a broken file or an
	// unreadable directory.
	Problems() []Problem
}

// Prover is a Source that can prove that its view is current. A view never goes back, unless the cluster itself does.
type Prover interface {
	// CatchUp returns nil once the sink of Run has received every change that the cluster had when CatchUp was called.
	// It does not wait for urgent.
	CatchUp(ctx context.Context, urgent <-chan struct{}) error
	// Connected reports whether changes currently reach the Source. If they do not, Problems has the reason.
	Connected() bool
}

// Marking is a Source whose view can be compared with that of another one, without a request to the cluster.
type Marking interface {
	// RunMarked is Run with the marks of the view that results from each call of sink. It also calls sink if only they
	// have changed. Objects that are read by name have none: the answer to a request is as new as the request.
	RunMarked(ctx context.Context, sink func(events []Event, synced bool, marks record.Marks)) error
	// Relist is Prover.CatchUp for one place. It also returns nil if the sink knows that its objects are unknown.
	Relist(ctx context.Context, place record.Place) error
}

// OnDemandSource is a Source that does not read all objects: it reads Secrets and ConfigMaps only when another object
// refers to them.
type OnDemandSource interface {
	// Want replaces the set of objects to read. Each of them causes an event as soon as the cluster answers, with a nil
	// Object if it does not exist. If its existence cannot be determined, there is no event (unknown is not absent), or
	// one with Denied set. Want never blocks.
	Want(refs []Ref)
}

// Requester is an OnDemandSource whose set of objects can change in steps, at a cost that does not depend on its size.
type Requester interface {
	OnDemandSource
	// Request removes objects from the set, and then adds others. It never blocks.
	Request(added, dropped []Ref)
}

// DeletionHolder is a Source that holds back suspicious deletions: those that look like a fault of the cluster wait for
// an operator.
type DeletionHolder interface {
	// Held lists the deletions that are held back.
	Held() []Held
	// ReleaseHeld applies the held deletions for whose objects chosen returns true. It returns the number of deleted
	// objects.
	ReleaseHeld(chosen func(objects []string) bool) int
}

// Held is a set of deletions that wait for an operator.
type Held struct {
	Objects []string // as Ref.String returns them
	Reason  string
}

// Finalizing is a Source that can set finalizers on its objects.
type Finalizing interface {
	// Finalizer adds a finalizer to an object if present is true, and removes it otherwise. It is idempotent.
	Finalizer(ctx context.Context, kind, namespace, name, finalizer string, present bool) error
}

// Notifier is a Source that can notify users about an object in addition to its status. API servers do so with Events.
type Notifier interface {
	// Notify publishes a notice about an object. It never blocks; a notice that cannot be delivered for minutes is
	// dropped.
	Notify(n Notice)
}

// Notice is a message about an object, for users who describe it with kubectl.
type Notice struct {
	APIVersion                 string // of an object that the source does not read; "" = it does
	Kind, Namespace, Name, UID string
	Part                       string // of the object, such as spec.listeners{https}; "" = the whole object
	Warning                    bool   // true = a fault, false = its recovery
	Reason                     string // one word in CamelCase
	Text                       string
}

// Errors of WriteStatus and ReadStatus.
var (
	ErrConflict = errors.New("the object has been modified: read its status again, and retry")
	ErrNotFound = errors.New("the object no longer exists")
	// ErrUnavailable means that no status in the cluster can be read or written at the moment, regardless of the object.
	ErrUnavailable = errors.New("the cluster does not answer")
	// ErrHidden means that a status cannot be written until somebody has repaired the object or its CRD.
	ErrHidden = errors.New("the write would drop a field that the CRD of an earlier release hides")
)

// Status is one status write.
type Status struct {
	Kind, Namespace, Name string
	UID                   string
	ResourceVersion       string
	Status                []byte // JSON of the status stanza
}

// Problem is a fault in a manifest or a directory, with its position and remedy.
type Problem struct {
	File     string `json:"file"`
	Document int    `json:"document,omitempty"` // 1-based, 0 = the whole file
	Line     int    `json:"line,omitempty"`     // 1-based
	Object   string `json:"object,omitempty"`   // Kind namespace/name
	Field    string `json:"field,omitempty"`
	Message  string `json:"message"` // ends with the remedy
	// Contained means that the source has read everything but this object, so the cluster is healthy.
	Contained bool `json:"-"`
	// Reason is that of the finding that replicas have about the same mistake, "" = they have none. Subject is then the
	// object, and Class is the GatewayClass that it lacks, if any.
	Reason  string `json:"-"`
	Subject Ref    `json:"-"`
	Class   string `json:"-"`
}

// String formats the problem like a compiler error, with file:line first, so that editors and terminals can jump there.
func (p Problem) String() string {
	var b strings.Builder
	b.WriteString(p.File)
	if p.Line > 0 {
		fmt.Fprintf(&b, ":%d", p.Line)
	}
	if p.Document > 0 {
		fmt.Fprintf(&b, " (document %d)", p.Document)
	}
	for _, part := range []string{p.Object, p.Field, p.Message} {
		if part == "" {
			continue
		}
		if b.Len() > 0 {
			b.WriteString(": ")
		}
		b.WriteString(part)
	}
	return b.String()
}
