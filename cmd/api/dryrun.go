package api

import (
	"encoding/json"
	"strings"
)

// DryRun is the response to a dry run of an action. It means that the action passed its checks. Nothing was changed.
type DryRun struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`             // always "DryRun"
	Action     string `json:"action,omitempty"` // the action, as the history would describe it
	// Answer is the response that the action would return, as far as it is known in advance.
	Answer json.RawMessage `json:"answer,omitempty"`
}

// DryRunPath returns the URL path for a dry run of an action, given the action's own path. Dry runs use a separate path
// because replicas of earlier releases reject an unknown path. They would ignore a dryRun parameter or field, and
// perform the action.
func DryRunPath(action string) string { return "/v1/dry-run/" + strings.TrimPrefix(action, "/v1/") }
