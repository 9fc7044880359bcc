package xds

import "cmp"

// Report describes the state of one proxy, as its replica knows it. There is a new Report for every change of Acked or
// Rejected: the first at once, then at most ten a second for each proxy.
type Report struct {
	Fleet     string      `json:"fleet"`
	Proxy     string      `json:"proxy"`         // identity from the certificate: pod uid
	Pod       string      `json:"pod,omitempty"` // the name that the proxy gives itself; only for people to read
	Replica   string      `json:"replica"`
	Connected bool        `json:"connected"`
	Acked     uint64      `json:"acked"` // highest index up to which everything due is ACKed
	Waiting   []Exception `json:"waiting,omitempty"`
	Rejected  []Rejection `json:"rejected,omitempty"`
	SinceUnix int64       `json:"since"`
	Level     int         `json:"level,omitempty"` // format level of the release that wrote its bootstrap; 0 = the oldest
	// Node and Zone are where the proxy says that it runs, "" = unknown. They are only for people to read.
	Node string `json:"node,omitempty"`
	Zone string `json:"zone,omitempty"`
	// Envoy is the version that the proxy says it is, such as "1.40.2"; "" = unknown.
	Envoy string `json:"envoy,omitempty"`
	// Crashes are those of the Envoys that ran in its pod before this one; nil = there were none.
	Crashes *Crashes `json:"crashes,omitempty"`
	// Grown means that the proxy has unscoped routes beside scoped ones, and waits for its turn to drop them.
	Grown bool `json:"grown,omitempty"`
}

// Name returns what people know the proxy by.
func (r Report) Name() string { return cmp.Or(r.Pod, r.Proxy) }

// Exception is a resource that is due, but is held back or not yet answered.
type Exception struct {
	Type  string `json:"type"`
	Name  string `json:"name"`
	Index uint64 `json:"index"`
	Why   string `json:"why"`
}

// Rejection is a resource version that this proxy NACKed, isolated as far as possible.
type Rejection struct {
	Type    string            `json:"type"`
	Name    string            `json:"name"`
	Version string            `json:"version"`
	Message string            `json:"message"`
	Parts   map[string]string `json:"parts,omitempty"` // the suspects: part id -> content hash; one entry = found
}
