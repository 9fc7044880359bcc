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

// The functions in this file describe operators' actions for the history.

func replicaAction(id, note string) Action  { return Action{Kind: "Replica", Name: id, Note: note} }
func installationAction(note string) Action { return Action{Kind: "Installation", Note: note} }

func clusterAction(name, note string) Action {
	return Action{Cluster: name, Kind: "Cluster", Name: name, Note: note}
}

// DescribeRollback returns an empty Action, because the store's rollback command adds its own history entry with the
// user's name.
func DescribeRollback(api.RollbackRequest) Action { return Action{} }

// DescribeDeletionRelease describes the confirmation of deletions that were held back.
func DescribeDeletionRelease(q api.ReleaseRequest) Action {
	return clusterAction(q.Cluster, "released held deletions: "+strings.Join(q.IDs, ", "))
}

// DescribeShardPlacement describes the move of a shard.
func DescribeShardPlacement(q api.PlaceRequest) Action {
	a := Action{Kind: "Shard", Name: fmt.Sprint(q.Shard), Note: "moved to " + q.Replica}
	if q.Replica == "" {
		a.Note = "let the leader choose its replica"
	}
	return a
}

// DescribeReplicaDrain describes the start or the end of a replica's drain.
func DescribeReplicaDrain(q api.DrainRequest) Action {
	if q.Drained {
		return replicaAction(q.Replica, "drained")
	}
	return replicaAction(q.Replica, "no longer drained")
}

// DescribeLeaderTransfer describes a transfer of leadership.
func DescribeLeaderTransfer(q api.TransferRequest) Action {
	return replicaAction(q.Replica, "made the leader")
}

// DescribeLogLevel describes a change of log levels.
func DescribeLogLevel(q api.LogLevelRequest) Action {
	note := "set the log level to " + q.Level
	if q.Seconds > 0 && q.Level != api.ConfiguredLevel {
		note += fmt.Sprint(" for ", time.Duration(q.Seconds)*time.Second)
	}
	if q.Replica == "" {
		return installationAction(note)
	}
	return replicaAction(q.Replica, note)
}

// DescribeUpgradeFinish describes the end of an upgrade.
func DescribeUpgradeFinish(q api.FinishRequest) Action {
	if q.Force {
		return installationAction("finished the upgrade, with --force")
	}
	return installationAction("finished the upgrade")
}

// DescribeFleetChange describes a change to the list of a Gateway's proxies. It sets Action.Routine, so that the
// frequent changes by `fleetgate dev` do not fill the history.
func DescribeFleetChange(q api.FleetRequest) Action {
	cluster, namespace, name := record.SplitName(q.Name)
	return Action{Cluster: cluster, Kind: "Fleet", Name: namespace + "/" + name, Routine: true,
		Note: "set its proxies: " + cmp.Or(strings.Join(q.Proxies, ", "), "none")}
}

// DescribeKeyRotation describes the start of a key rotation.
func DescribeKeyRotation(q api.RotateKeyRequest) Action {
	return Action{Kind: "Key", Name: q.Name, Note: "began its rotation"}
}

// DescribeBackup describes a backup.
func DescribeBackup(q api.BackupRequest) Action {
	if q.Stale {
		return installationAction("took a backup, with --stale")
	}
	return installationAction("took a backup")
}

// RestoreAction describes the restore of a backup.
var RestoreAction = installationAction("restored a backup")

// DescribeRegistration describes the registration of a member cluster. It returns an empty Action for a dry run.
func DescribeRegistration(q api.RegisterRequest) Action {
	if q.DryRun {
		return Action{}
	}
	return clusterAction(q.Cluster, "registered")
}

// DescribeClusterAction returns a function that turns a request about a member cluster into an Action with the given
// note.
func DescribeClusterAction(note string) func(api.ClusterRequest) Action {
	return func(q api.ClusterRequest) Action { return clusterAction(q.Cluster, note) }
}

// DescribeClusterResumption describes the end of a pause, or the acceptance of a recreated cluster.
func DescribeClusterResumption(q api.ClusterResumeRequest) Action {
	if q.UID != "" {
		return clusterAction(q.Cluster, "resumed with UID "+q.UID)
	}
	return clusterAction(q.Cluster, "resumed")
}

// DescribeClusterRemoval describes the removal of a member cluster.
func DescribeClusterRemoval(q api.ClusterRemoveRequest) Action {
	if q.Force {
		return clusterAction(q.Cluster, "removed by force")
	}
	return clusterAction(q.Cluster, "removed")
}

// DescribeClusterDrain describes the drain of a member cluster, or its end.
func DescribeClusterDrain(q api.ClusterDrainRequest) Action {
	if q.Percent == 0 {
		return clusterAction(q.Cluster, "no longer drained")
	}
	return clusterAction(q.Cluster, fmt.Sprintf("drained by %d%%", q.Percent))
}

// DescribeClusterLabels describes a change of the labels of a member cluster.
func DescribeClusterLabels(q api.ClusterLabelRequest) Action {
	note := strings.TrimSpace("labelled " + labels.Set(q.Set).String())
	for _, name := range q.Remove {
		note += " " + name + "-"
	}
	return clusterAction(q.Cluster, note)
}

// DescribeEdgeRequest describes a request for the manifests of a member cluster's edge replicas, or a request to stop
// using them.
func DescribeEdgeRequest(q api.EdgeRequest) Action {
	if q.Remove {
		return clusterAction(q.Cluster, "ended the use of edge replicas")
	}
	return clusterAction(q.Cluster, "got the manifests of edge replicas")
}

// DescribeVoterRequest describes a request for the manifests of a Raft voter in a member cluster, or a request to
// disallow that voter.
func DescribeVoterRequest(q api.VoterRequest) Action {
	if q.Remove {
		return clusterAction(q.Cluster, "no longer allows a voter")
	}
	return clusterAction(q.Cluster, "got the manifests of a voter")
}
