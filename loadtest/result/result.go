// SPDX-License-Identifier: Apache-2.0

// Package result defines the result of a study's run: one file, run.json, from which reports and comparisons are made.
//
// All measurements are stored as Series: one metric of one subject (fleetgate, or a peer in the same run) at one size.
// Reports group the series as needed: over time by At, over size by Size, by subject for ratios.
//
//	{
//	  "schema": "fleetgate.io/loadtest/v1",
//	  "study": "route-probe",
//	  "started": "2026-12-19T05:45:00Z", "seconds": 61.5,
//	  "command": "loadtest run route-probe --seed 7", "seed": 7,
//	  "machine": {"cpu": "AMD EPYC 7B13", "cores": 2, "memory": 25769803776, "kernel": "6.1.0", "load": 0.2},
//	  "versions": {"fleetgate": "v0.1.0", "envoy-gateway": "1.9.1", "envoy": "1.40.0"},
//	  "series": [
//	    {"subject": "fleetgate", "metric": "route-ready", "size": {"routes": 100},
//	     "values": [0.028, 0.031], "at": [2.1, 2.2]},
//	    {"subject": "envoy-gateway", "metric": "route-ready", "size": {"routes": 100},
//	     "values": [0.059], "at": [31.4]}
//	  ],
//	  "events": [{"at": 20, "label": "leader killed"}]
//	}
//
// The metrics are listed in Metrics, and values are in their units: seconds, bytes, CPU seconds per second. Readers
// ignore unknown fields, so a field can be added without a new schema version.
package result

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
)

// Schema is the version of the format. It changes when old readers would misread the new format.
const Schema = "fleetgate.io/loadtest/v1"

// File is the name of the file that contains a run.
const File = "run.json"

// Fleetgate is the subject with which peers are compared.
const Fleetgate = "fleetgate"

// Run is one run of one study.
type Run struct {
	Schema  string    `json:"schema"`
	Study   string    `json:"study"`
	About   string    `json:"about,omitempty"` // the question that the study answers, in one sentence
	Quick   bool      `json:"quick,omitempty"`
	Partial string    `json:"partial,omitempty"` // why the run ended early; "" if it is complete
	Started time.Time `json:"started"`
	Seconds float64   `json:"seconds"`
	Command string    `json:"command"` // the command line that repeats the run
	Seed    uint64    `json:"seed"`
	Steps   []string  `json:"steps,omitempty"` // each with all its fields; nil = not recorded

	Machine  Machine           `json:"machine"`
	Versions map[string]string `json:"versions"` // by subject; includes the tools

	Series []Series `json:"series"`
	Events []Event  `json:"events,omitempty"`
	Notes  []string `json:"notes,omitempty"` // what a reader must know, such as what could not be measured and why
	Trials []Trial  `json:"trials,omitempty"`
}

// Trial is one fault, or two at once, with its judgement. It has passed if it has no Failures.
type Trial struct {
	Number   int      `json:"number"` // in the schedule of the run's seed
	Faults   []Fault  `json:"faults"`
	Replicas int      `json:"replicas"`
	Edges    int      `json:"edges,omitempty"` // edge replicas; 0 = not recorded
	Lasted   float64  `json:"lasted"`          // seconds from the first injection until the faults were ended
	Healed   float64  `json:"healed"`          // seconds from then until all was well
	Wait     float64  `json:"wait"`            // seconds that the slowest change took, minus the excused time
	Requests int      `json:"requests"`
	Lost     int      `json:"lost,omitempty"` // requests without an answer, excused or not
	Failures []string `json:"failures,omitempty"`

	LostBy map[string]int `json:"lostBy,omitempty"` // Lost by cause, such as "refused" or "status 503"

	Leaders int            `json:"leaders,omitempty"` // changes of leader, from the first injection until all was well
	Moves   map[string]int `json:"moves,omitempty"`   // shards that got another owner, by cluster; nil = not counted
	Lists   map[string]int `json:"lists,omitempty"`   // full lists of a kind, by member cluster
	Cores   float64        `json:"cores,omitempty"`   // how many of the machine's were busy, with any work
}

// Fault is a fault of a Trial.
type Fault struct {
	Kind    string `json:"kind"`
	Leader  bool   `json:"leader,omitempty"`  // it was injected into the leader
	Finding string `json:"finding,omitempty"` // with which fleetgate status named it
	Drawn   string `json:"drawn,omitempty"`   // its parameters, if the seed has chosen them
}

// Machine describes the machine on which a study ran. Figures from different machines are not comparable.
type Machine struct {
	CPU    string  `json:"cpu"`
	Cores  int     `json:"cores"`
	Memory int64   `json:"memory"` // bytes
	Kernel string  `json:"kernel"`
	Load   float64 `json:"load"` // load average over the minute before the run, caused by other work
}

// Series contains the measurements of one metric of one subject at one size.
type Series struct {
	Subject string `json:"subject"` // "fleetgate", "envoy-gateway", ...
	Metric  string `json:"metric"`  // see Metrics
	// Size describes the system during the measurement, such as {"routes": 1000, "proxies": 2}. Its keys are the axes
	// of reports.
	Size   map[string]int `json:"size,omitempty"`
	Values []float64      `json:"values"`       // in the metric's unit, in the order of measurement
	At     []float64      `json:"at,omitempty"` // seconds after the run began, one for each value
}

// Event is something that happened during a run, such as a fault.
type Event struct {
	At    float64 `json:"at"` // seconds after the run began
	Label string  `json:"label"`
}

// Write writes a run to a directory, which it creates if necessary.
func Write(dir string, run *Run) error {
	run.Schema = Schema
	raw, err := json.Marshal(run)
	if err != nil {
		return fmt.Errorf("encoding the run: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, File), raw, 0o644)
}

// ErrSchema means that a file is not a run, or has another schema version.
var ErrSchema = errors.New("not a run of this version")

// Read reads the run in a directory.
func Read(dir string) (*Run, error) {
	path := filepath.Join(dir, File)
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	run := &Run{}
	if err := json.Unmarshal(raw, run); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", path, ErrSchema, err)
	}
	if run.Schema != Schema {
		return nil, fmt.Errorf("%s: %w: schema is %q, want %q", path, ErrSchema, run.Schema, Schema)
	}
	for _, s := range run.Series {
		if len(s.At) != 0 && len(s.At) != len(s.Values) {
			return nil, fmt.Errorf("%s: %w: %s of %s has %d values and %d times", path, ErrSchema, s.Metric, s.Subject,
				len(s.Values), len(s.At))
		}
	}
	return run, nil
}

// ReadAll returns the runs in a directory and below it, oldest first. It returns an error if there are none.
func ReadAll(dir string) ([]*Run, error) {
	var runs []*Run
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != File {
			return err
		}
		run, err := Read(filepath.Dir(path))
		runs = append(runs, run)
		return err
	})
	if err != nil {
		return nil, err
	}
	if len(runs) == 0 {
		return nil, fmt.Errorf("%s contains no runs: pass a directory with a %s in it or below it", dir, File)
	}
	slices.SortStableFunc(runs, func(a, b *Run) int { return a.Started.Compare(b.Started) })
	return runs, nil
}
