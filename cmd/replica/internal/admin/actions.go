package admin

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The functions of this file word the actions of operators for the history.

func onReplica(id, note string) Action { return Action{Kind: "Replica", Name: id, Note: note} }
func onGroup(note string) Action       { return Action{Kind: "Installation", Note: note} }

func onCluster(name, note string) Action {
	return Action{Cluster: name, Kind: "Cluster", Name: name, Note: note}
}

// RecordedByTheStore describes no action: the command of a rollback adds its own entry, with the user's name.
func RecordedByTheStore(api.RollbackRequest) Action { return Action{} }

// Released describes a confirmation of held deletions.
func Released(q api.ReleaseRequest) Action {
	return onCluster(q.Cluster, "released held deletions: "+strings.Join(q.IDs, ", "))
}

// Placed describes the move of a shard.
func Placed(q api.PlaceRequest) Action {
	a := Action{Kind: "Shard", Name: fmt.Sprint(q.Shard), Note: "moved to " + q.Replica}
	if q.Replica == "" {
		a.Note = "let the leader choose its replica"
	}
	return a
}

// Drained describes the beginning or the end of a replica's maintenance.
func Drained(q api.DrainRequest) Action {
	if q.Drained {
		return onReplica(q.Replica, "drained")
	}
	return onReplica(q.Replica, "no longer drained")
}

// Transferred describes a transfer of leadership.
func Transferred(q api.TransferRequest) Action { return onReplica(q.Replica, "made the leader") }

// LogLevelSet describes a change of log levels.
func LogLevelSet(q api.LogLevelRequest) Action {
	note := "set the log level to " + q.Level
	if q.Seconds > 0 && q.Level != api.ConfiguredLevel {
		note += fmt.Sprint(" for ", time.Duration(q.Seconds)*time.Second)
	}
	if q.Replica == "" {
		return onGroup(note)
	}
	return onReplica(q.Replica, note)
}

// Finished describes the end of an upgrade.
func Finished(q api.FinishRequest) Action {
	if q.Force {
		return onGroup("finished the upgrade, with --force")
	}
	return onGroup("finished the upgrade")
}

// FleetSet describes a change of the proxies that count for a Gateway, which `fleetgate dev` makes all the time.
func FleetSet(q api.FleetRequest) Action {
	cluster, namespace, name := record.SplitName(q.Name)
	return Action{Cluster: cluster, Kind: "Fleet", Name: namespace + "/" + name, Routine: true,
		Note: "set its proxies: " + cmp.Or(strings.Join(q.Proxies, ", "), "none")}
}

// KeyRotated describes the beginning of a rotation.
func KeyRotated(q api.RotateKeyRequest) Action {
	return Action{Kind: "Key", Name: q.Name, Note: "began its rotation"}
}

// BackedUp describes a backup.
func BackedUp(q api.BackupRequest) Action {
	if q.Stale {
		return onGroup("took a backup, with --stale")
	}
	return onGroup("took a backup")
}

// Restored describes a restore.
var Restored = onGroup("restored a backup")

// Registered describes a registration, unless that is a dry run.
func Registered(q api.RegisterRequest) Action {
	if q.DryRun {
		return Action{}
	}
	return onCluster(q.Cluster, "registered")
}

// OnCluster returns a function that describes a request about a member cluster with a note.
func OnCluster(note string) func(api.ClusterRequest) Action {
	return func(q api.ClusterRequest) Action { return onCluster(q.Cluster, note) }
}

// ClusterDrained describes the drain of a member cluster, or its end.
func ClusterDrained(q api.ClusterDrainRequest) Action {
	if q.Percent == 0 {
		return onCluster(q.Cluster, "no longer drained")
	}
	return onCluster(q.Cluster, fmt.Sprintf("drained by %d%%", q.Percent))
}

// ClusterLabelled describes a change of the labels of a member cluster.
func ClusterLabelled(q api.ClusterLabelRequest) Action {
	note := strings.TrimSpace("labelled " + labels.Set(q.Set).String())
	for _, name := range q.Remove {
		note += " " + name + "-"
	}
	return onCluster(q.Cluster, note)
}

// EdgeRequested describes a request about edge replicas.
func EdgeRequested(q api.EdgeRequest) Action {
	if q.Remove {
		return onCluster(q.Cluster, "ended the use of edge replicas")
	}
	return onCluster(q.Cluster, "got the manifests of edge replicas")
}

// VoterRequested describes a request about a voter.
func VoterRequested(q api.VoterRequest) Action {
	if q.Remove {
		return onCluster(q.Cluster, "no longer allows a voter")
	}
	return onCluster(q.Cluster, "got the manifests of a voter")
}
