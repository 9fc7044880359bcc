package api

import "time"

// BackupRequest is the body of POST /v1/backup.
type BackupRequest struct {
	// Stale allows a backup from a replica that cannot confirm with a leader that its state is current.
	Stale bool `json:"stale,omitempty"`
}

// StoreReport describes an intact store or backup. `fleetgate store check` prints it.
type StoreReport struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"` // always "StoreReport"

	Group     string          `json:"group"`
	Level     int             `json:"level"` // the format level
	Index     uint64          `json:"index"`
	Records   int             `json:"records"`
	History   int             `json:"history"` // number of history entries
	Rollbacks int             `json:"rollbacks"`
	Clusters  []StoredCluster `json:"clusters"` // the registered member clusters

	// The remaining fields are set only for a backup.
	Created time.Time `json:"created,omitzero"`
	Version string    `json:"version,omitempty"`
	Keys    []string  `json:"keys,omitempty"` // names of the group's cryptographic keys that the backup holds
}

// StoredCluster is a registered member cluster in a store or backup.
type StoredCluster struct {
	Name    string    `json:"name"`
	Origin  string    `json:"origin,omitempty"` // the object or file that registered it; empty if a user did
	Expires time.Time `json:"expires,omitzero"` // when its credentials expire
	Paused  bool      `json:"paused,omitempty"`
}
