package api

import (
	"encoding/json"
	"strings"
)

// DryRun is the response to an action that was only tried. The action has passed its checks, and nothing was changed.
type DryRun struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`             // DryRun
	Action     string `json:"action,omitempty"` // as the history would describe it
	// Answer is what the action would answer, as far as that is known beforehand.
	Answer json.RawMessage `json:"answer,omitempty"`
}

// DryRunPath returns the path at which an action is only tried. Replicas of earlier releases lack that path, whereas
// they would ignore the parameter or the field dryRun, and act.
func DryRunPath(action string) string { return "/v1/dry-run/" + strings.TrimPrefix(action, "/v1/") }
