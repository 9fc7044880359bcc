package api

import "time"

// BackupRequest is the body of POST /v1/backup.
type BackupRequest struct {
	// Stale accepts the state of a replica that cannot confirm with a leader that it is current.
	Stale bool `json:"stale,omitempty"`
}

// StoreReport describes an intact store or backup. `fleetgate store check` prints it.
type StoreReport struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"` // StoreReport

	Group     string          `json:"group"`
	Level     int             `json:"level"` // the format level
	Index     uint64          `json:"index"`
	Records   int             `json:"records"`
	History   int             `json:"history"` // number of entries
	Rollbacks int             `json:"rollbacks"`
	Clusters  []StoredCluster `json:"clusters"` // the registered ones

	// Only a backup has these.
	Created time.Time `json:"created,omitzero"`
	Version string    `json:"version,omitempty"`
	Keys    []string  `json:"keys,omitempty"` // their names
}

// StoredCluster is a registered member cluster in a store or backup.
type StoredCluster struct {
	Name    string    `json:"name"`
	Origin  string    `json:"origin,omitempty"` // the object or file that registers it, "" = a person did
	Expires time.Time `json:"expires,omitzero"` // when its credentials expire
	Paused  bool      `json:"paused,omitempty"`
}
