// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"filippo.io/age"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

// backup holds the file paths and the age recipient of one backup.
type backup struct {
	dir, file, identity, recipient string
}

// takeBackup takes a backup from the victim.
func (f *fault) takeBackup() (b backup) {
	identity, err := age.GenerateX25519Identity()
	f.must(err)
	b.dir, err = os.MkdirTemp(f.rig.dir, "backup")
	f.must(err)
	b.file, b.identity = filepath.Join(b.dir, "backup"), filepath.Join(b.dir, "identity")
	b.recipient = identity.Recipient().String()
	f.must(os.WriteFile(b.identity, []byte(identity.String()), 0o600))
	f.failOnError(judge.NotHealed, "the backup", f.runBackupCommand(b, adminAddress))
	return b
}

func (f *fault) runBackupCommand(b backup, server string) error {
	_, err := f.runFleetgate(f.ctx, f.victim, "backup", b.file, "--server", server, "--recipient", b.recipient,
		"--keys-dir", f.keys.dir)
	return err
}

func (f *fault) interruptBackup() {
	b := f.takeBackup()
	l, port, err := f.victim.Host.Listen()
	f.must(err)
	defer func() { _ = l.Close() }()
	var interrupted atomic.Bool
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go f.relayUntilArchive(c, &interrupted)
		}
	}()
	err = f.runBackupCommand(b, fmt.Sprint("127.0.0.1:", port))
	f.must(expect(interrupted.Load(), "the replica has sent no backup (%v)", err))
	f.must(f.victim.Start())
	f.failOnError(judge.WrongAnswer, "the backup", expect(err != nil, "an interrupted backup has succeeded"))
	_, err = f.runFleetgate(f.ctx, f.victim, "store", "check", b.file, "--identity-file", b.identity)
	f.failOnError(judge.WrongAnswer, "the earlier backup", err)
	files, err := os.ReadDir(b.dir)
	f.failOnError(judge.WrongAnswer, "the backup", expect(len(files) == 2, "it has left files: %v (%v)", files, err))
}

// relayUntilArchive relays a command's connection to the victim's admin port, and kills the victim while it sends the
// backup archive.
func (f *fault) relayUntilArchive(command net.Conn, interrupted *atomic.Bool) {
	defer func() { _ = command.Close() }()
	admin, err := f.victim.Host.Dial(f.ctx, "tcp", adminAddress)
	if err != nil {
		return
	}
	defer func() { _ = admin.Close() }()
	go func() { _, _ = io.Copy(admin, command) }()
	const part = 4 << 10 // more than any other response to the command, and less than an archive
	if _, err := io.CopyN(command, admin, part); err == nil {
		f.victim.Kill()
		interrupted.Store(true)
	}
}

// restoreArgs returns the command that restores a backup to a replica's empty disk.
func (b backup) restoreArgs(to *replica) []string {
	return []string{"restore", b.file, "--identity-file", b.identity, "--data-dir", to.dataDir(), "--keys-dir",
		filepath.Join(b.dir, "keys"), "--yes"}
}

// loseAllVolumes stops the replicas until the faults end, and wipes their disks.
func (t *trial) loseAllVolumes() {
	for _, p := range t.replicas {
		t.keepDown(p, syscall.SIGKILL)
	}
	t.forEachReplica(t.replicas, func(p *replica) error { return p.disk.Wipe() })
	t.logsTrimmed = true
}

// trimLogs restores the group from a backup, so that no Raft log has the first entries and a replica without state
// needs a snapshot. Normally a log is trimmed only after 128 MiB.
func (t *trial) trimLogs() {
	f := &fault{trial: t, victim: t.replicas[0]}
	b := f.takeBackup()
	t.suspendRule(judge.LateChange, t.envoys()...)
	t.loseAllVolumes()
	_, err := t.runFleetgate(t.ctx, f.victim, b.restoreArgs(f.victim)...)
	t.failOnError(judge.NotHealed, "the restore", err)
	t.must(f.victim.Start())
	t.awaitReady(f.victim)
	t.endFaults()
	// Changes may be late here, since this only prepares a trial. The fault kind "restore" tests their timing.
	t.suspendRule(judge.LateChange, t.envoys()...)
	t.awaitReady(t.replicas...)
	t.endFaults()
	t.awaitHealthy()
	t.judge.ResetCounts()
}

func (f *fault) restore() {
	b, first := f.takeBackup(), f.victim
	f.changeSettings(judge.Settings...)
	pause(f.ctx, time.Second)
	f.loseAllVolumes()
	args := b.restoreArgs(first)
	command := &machine.Process{Host: first.Host, Args: append([]string{f.program}, args...), InterceptSyncs: true,
		Log: filepath.Join(b.dir, "restore.log")}
	f.actDuringFsync(command, first, 1, func() error { command.Stop(syscall.SIGKILL); return nil })
	_, err := f.runFleetgate(f.ctx, first, args...)
	f.failOnError(judge.NotHealed, "the second restore", err)
	for range 2 {
		f.actDuringFsync(first.Process, first, 1+f.random.IntN(4), first.disk.Shutdown)
		f.must(first.disk.Remount())
	}
	f.must(first.Start())
	f.awaitReady(first)
}

// actDuringFsync starts a process, calls act while the process is blocked in its nth fsync on a replica's disk, and
// then kills the process.
func (t *trial) actDuringFsync(p *machine.Process, on *replica, n int, act func() error) {
	var calls atomic.Int64
	acted := make(chan error, 1)
	p.OnSync(func(path string) syscall.Errno {
		if strings.HasPrefix(path, on.dataDir()+"/") && calls.Add(1) == int64(n) {
			acted <- act()
		}
		return 0
	})
	defer p.OnSync(nil)
	defer p.Kill()
	t.must(p.Start())
	t.confirmEffect("an fsync", func() error { return expect(len(acted) > 0, "there were %d of %d", calls.Load(), n) })
	t.must(<-acted)
}
