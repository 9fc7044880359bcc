package api

// RollbackRequest is the body of POST /v1/rollback. It makes the proxies run an earlier version of a route, until the
// route changes.
type RollbackRequest struct {
	Cluster   string `json:"cluster"`
	Namespace string `json:"namespace"`
	Kind      string `json:"kind"` // HTTPRoute, GRPCRoute, TLSRoute, TCPRoute, UDPRoute
	Name      string `json:"name"`
	// To is an index of the history: the version as of that index is served. 0 = the version before the newest change.
	To      uint64 `json:"to,omitempty"`
	Seconds int64  `json:"seconds,omitempty"` // after which it ends, 0 = when the route changes
	Reason  string `json:"reason,omitempty"`  // for other operators, in the status
	Undo    bool   `json:"undo,omitempty"`    // serve the newest version again; the fields above must be empty
	// Force serves the version even if requests would then fail that do not fail now, or would lose protection.
	Force bool `json:"force,omitempty"`
	// By is who asks, for the history. It counts only where the token does not name a person.
	By string `json:"by,omitempty"`
}

// MaxReason is the limit of RollbackRequest.Reason, in bytes.
const MaxReason = 500

// RollbackAnswer is the response to a RollbackRequest.
type RollbackAnswer struct {
	Serves string `json:"serves"` // which version is served, and until when, in words
	// Index is that of the change in the log, 0 = nothing was changed.
	Index      uint64 `json:"index,omitempty"`
	RolledBack bool   `json:"rolledBack,omitempty"` // false = the route is served as its cluster has it
	// Problems say why requests fail with the version that is now served.
	Problems []string `json:"problems,omitempty"`
	// Losses are the checks that requests no longer have to pass, which only Force allows.
	Losses []string `json:"losses,omitempty"`
	// Differences are those from the version that is served now: only of POST /v1/rollback/preview.
	Differences []string `json:"differences,omitempty"`
}
