// SPDX-License-Identifier: Apache-2.0

package group

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// corrections lists, for each library in the version that was checked, what this package corrects from outside. The
// corrections rely on behaviour that the libraries do not promise.
var corrections = map[string][]string{
	"github.com/hashicorp/raft v1.7.3": {
		"guard.emptyIfDeposed: a deposed leader sends entries and a commit index that it read after its term",
		"guard.dispatchHeartbeat: heartbeats change the term and the role beside the main loop",
		"lastCovered: a follower commits up to the end of its own log",
		"voterIDFor: a candidate that became a voter unseen gets no vote",
		"errNoMember: an error with certain words counts as a granted pre-vote",
		"stream.transport: pipelined entries deadlock, so only one request may be in flight",
		"notifier: the commit index is sent only every CommitTimeout, and a failure pauses entries for up to 10 s",
		"confirmations.note: Raft sends a follower its next entries only after the answer to the last ones",
		"Group.verifyLeader: VerifyLeader counts members without a vote",
		"maxVerifying: Shutdown waits forever once the queue of verifications is full",
		"Group.outcome: futures are never answered after a shutdown; it sets their ShutdownCh by reflection",
		"Group.transferTo: a transfer of leadership to a silent follower never ends",
		"setLease: the lease cannot be reloaded; it sets the field conf by reflection",
		"Group.checkLeader: a shorter timeout makes a follower check its leader at once",
		"Group.resetTerm: the first term is written before the first entry, under keyCurrentTerm",
		"lastOf: only Stats has the term of the last entry",
		"watchdog.persist: a failed write of a term or a vote panics",
		"watchedLogs.GetLog: the term of a snapshot's last entry is looked up in the log",
		"watchedLogs.conflict: the last index stays after a truncation whose next write fails",
		"watchedLogs.refuse: a leader uses new members although their entry was not written",
		"errOvertaken: the last index stays after a snapshot has emptied the log",
	},
	"github.com/hashicorp/raft-wal v0.4.2": {
		"segments: how the files of the log are recovered and read",
		"logmeta.Store: it replaces the library's file of terms, votes and segments, in the same format",
		"watchedLogs.failed: after a failed rotation or truncation, the memory differs from the disk",
		"openLog: a failed Open leaves that file locked",
	},
}

func TestCorrectionsFitTheVersionsOfRaft(t *testing.T) {
	modules, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	for checked, all := range corrections {
		path, _, _ := strings.Cut(checked, " ")
		used := regexp.MustCompile(regexp.QuoteMeta(path)+` .*`).FindAllString(string(modules), -1)
		if len(used) != 1 || used[0] != checked {
			t.Errorf("go.mod has %q instead of %s. Check each correction against the new source, run the histories "+
				"of cluster/sim with more seeds, and then change the version here:\n%s", used, checked,
				strings.Join(all, "\n"))
		}
	}
}
