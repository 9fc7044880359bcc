package shard

import (
	"maps"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// EndpointUpdate is an endpoints record that bypasses the log: without a quorum, frozen endpoints would send traffic to
// dead pods. The update with the greatest (Epoch, Seq) is the newest of its key; the epoch fences former owners as it
// does in the log.
type EndpointUpdate struct {
	Key   store.Key `json:"key"`
	Epoch uint64    `json:"epoch"`
	Seq   uint64    `json:"seq"`
	// After is the sequence number of the owner's latest proposal at the time of the update. Later proposals carry the
	// same content for this key, or newer content.
	After   uint64 `json:"after"`
	Payload []byte `json:"payload"`
	// Marks says what the endpoints were compiled from. The next owner must reach them, like the shard's watermarks.
	Marks record.Marks `json:"marks,omitempty"`
}

// Newer reports whether a is newer than b.
func (a EndpointUpdate) Newer(b EndpointUpdate) bool {
	return a.Epoch > b.Epoch || a.Epoch == b.Epoch && a.Seq > b.Seq
}

// resendEvery is the minimum interval between two log entries with the endpoints of one key. It is also the interval at
// which updates that the log has not committed yet are sent again, since a replica may have missed them.
const resendEvery = time.Second

// fastPath tracks the endpoints that a controller sends ahead of the log.
type fastPath struct {
	send   func([]EndpointUpdate) // nil = endpoints travel only through the log
	seq    uint64
	due    map[store.Key]bool           // to be considered by publish
	sent   map[store.Key]*store.Content // sent ahead, not committed yet
	sentAt time.Time
	logged map[store.Key]time.Time // when the log last committed the key
}

func newFastPath() fastPath {
	return fastPath{due: map[store.Key]bool{}, sent: map[store.Key]*store.Content{}, logged: map[store.Key]time.Time{}}
}

func isEndpoints(op store.Op) bool { return op.Key.Kind == record.KindEndpoints }

// changed records that an operation is waiting to be proposed, so that publish considers it.
func (o *fastPath) changed(op store.Op) {
	if o.send != nil && isEndpoints(op) {
		o.due[op.Key] = true
	}
}

// publish sends pending endpoints ahead of the log, and each content at most once per resendEvery. New keys wait for
// the log, because no proxy uses them yet.
func (o *fastPath) publish(now time.Time, pending *pending, known func(store.Key) bool) {
	if now.Sub(o.sentAt) >= resendEvery {
		for k := range o.sent {
			o.due[k] = true
		}
		clear(o.sent)
	}
	var out []EndpointUpdate
	for k := range o.due {
		op := pending.ops[k]
		if op.Content == nil || o.sent[k] == op.Content || !known(k) {
			continue
		}
		if len(o.sent) == 0 {
			o.sentAt = now
		}
		o.sent[k] = op.Content
		o.seq++
		out = append(out, EndpointUpdate{Key: k, Seq: o.seq, Payload: op.Content.Payload})
	}
	clear(o.due)
	if len(out) > 0 {
		o.send(out)
	}
}

// delays reports whether an operation must wait because the log committed its key less than resendEvery ago.
func (o *fastPath) delays(now time.Time, op store.Op) bool {
	at, ok := o.logged[op.Key]
	return ok && op.Content != nil && now.Sub(at) < resendEvery
}

// committed records that the log committed an operation. Its record exists now, so newer content may be sent ahead.
func (o *fastPath) committed(now time.Time, op store.Op) {
	if o.send == nil || !isEndpoints(op) {
		return
	}
	if op.Content == nil {
		delete(o.logged, op.Key)
	} else {
		o.logged[op.Key] = now
	}
	if o.sent[op.Key] == op.Content {
		delete(o.sent, op.Key)
	}
	o.due[op.Key] = true
}

// next returns the time until the next delayed operation may be proposed, or until updates must be sent again,
// whichever comes first. 0 means that nothing is due.
func (o *fastPath) next(now time.Time, pending *pending) time.Duration {
	maps.DeleteFunc(o.logged, func(_ store.Key, at time.Time) bool { return now.Sub(at) >= resendEvery })
	var wait time.Duration
	sooner := func(at time.Time) {
		if d := max(at.Add(resendEvery).Sub(now), time.Millisecond); wait == 0 || d < wait {
			wait = d
		}
	}
	if len(o.sent) > 0 {
		sooner(o.sentAt)
	}
	for k, at := range o.logged {
		if _, waits := pending.ops[k]; waits {
			sooner(at)
		}
	}
	return wait
}
