package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/cmd/dev"
	"github.com/fleetgate/fleetgate/cmd/internal/backup"
	"github.com/fleetgate/fleetgate/cmd/replica"
)

type restoreOptions struct {
	decryption              decryptFlags
	dataDir, keysDir, state string
	keysOnly, yes, dryRun   bool
	timeout                 time.Duration
}

// newRestoreCommand returns `fleetgate restore`, which restores a backup into a new installation.
func newRestoreCommand(a *replicaClient) *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Let a new installation continue with a backup",
		Long: "Let a new installation continue with a backup (- for standard input). The whole backup is verified\n" +
			"first, and an installation that has any state is never changed.\n\n" +
			"On Kubernetes, the keys must be in place before the replicas first start: run this command\n" +
			"with --keys-only, install Fleetgate, and run it again without that flag. Elsewhere, name the empty\n" +
			"--data-dir of one replica, or a new --state for fleetgate dev.",
		Example: "  fleetgate --context home restore fleetgate.backup --passphrase-file passphrase --keys-only\n" +
			"  kubectl --context home apply --server-side -f deploy/install.yaml\n" +
			"  fleetgate --context home restore fleetgate.backup --passphrase-file passphrase",
		Args: cobra.ExactArgs(1),
	}
	fs := cmd.Flags()
	o.decryption.add(fs)
	fs.BoolVar(&o.keysOnly, "keys-only", false, "on Kubernetes: create only the namespace with the group's keys and ID")
	fs.StringVar(&o.dataDir, "data-dir", "", "outside of Kubernetes: empty data directory of the first replica")
	fs.StringVar(&o.keysDir, "keys-dir", "", "with --data-dir: directory to which the backup's key files are written")
	fs.StringVar(&o.state, "state", "", "new state directory for fleetgate dev")
	fs.BoolVar(&o.yes, "yes", false, "do not ask for confirmation")
	fs.DurationVar(&o.timeout, "timeout", 10*time.Minute, "how long to wait for the replicas")
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return o.run(cmd.Context(), a, args[0]) }
	return withDryRun(&o.dryRun, cmd)
}

func (o restoreOptions) validate(a *replicaClient) error {
	places, inCluster := 0, a.person.Context != "" || a.person.Kubeconfig != ""
	for _, given := range []bool{inCluster, o.dataDir != "", o.state != ""} {
		if given {
			places++
		}
	}
	switch {
	case places != 1:
		return errors.New("name the new installation with one of --context, --data-dir and --state")
	case o.keysOnly && !inCluster:
		return errors.New("--keys-only requires --context")
	case o.keysDir != "" && o.dataDir == "":
		return errors.New("--keys-dir requires --data-dir")
	}
	return nil
}

func (o restoreOptions) run(ctx context.Context, a *replicaClient, path string) error {
	if err := o.validate(a); err != nil {
		return usageError{err}
	}
	in := a.in
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		in = f
	}
	b, err := o.decryption.openBackup(in)
	if err != nil {
		return wrapFileError(path, err)
	}
	defer func() { _ = b.Close() }()
	if err := printStoreReport(a.out, newStoreReport(b.Summary, b.Header), a.now()); err != nil {
		return err
	}
	switch {
	case o.state != "":
		return o.restoreToStateDir(ctx, a.terminal, b)
	case o.dataDir != "":
		return o.restoreToDataDir(a.terminal, b)
	}
	return o.restoreToCluster(ctx, a, b)
}

// confirmOldInstallationGone asks the user to confirm that the old installation is gone, which a restore cannot check.
// In a dry run it does not ask, and returns errTried, which ends the command successfully.
func (o restoreOptions) confirmOldInstallationGone(t terminal) error {
	if o.dryRun {
		return t.tried("Installation: restored a backup")
	}
	return t.confirm(o.yes, "\nTwo installations must never manage the same clusters. Is the one that this backup was "+
		"taken from gone for good?")
}

func (o restoreOptions) restoreToStateDir(ctx context.Context, t terminal, b *backup.Backup) error {
	layout := dev.Layout(o.state)
	if err := replica.CheckUnused(o.state); err != nil && !replica.DataDir(layout.DataDir()).RestoreInterrupted() {
		return err
	}
	if err := o.writeFiles(t, b, layout.DataDir(), layout.KeyFile); err != nil {
		return err
	}
	// `fleetgate dev` starts all replicas at once. Write the marker file, which says that the Raft group already
	// exists, so that the other replicas wait for the restored one.
	if _, _, err := group.FileMarker(layout.Marker()).Create(ctx, b.Summary.Group); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(t.out, "\nThe backup is restored. Start fleetgate dev with this --state.")
	return nil
}

func (o restoreOptions) restoreToDataDir(t terminal, b *backup.Backup) error {
	if o.keysDir == "" {
		b.Keys = nil
	} else if len(b.Keys) == 0 {
		return errors.New("the backup has no keys: leave out --keys-dir, and give the replicas their former key files")
	}
	if err := replica.CheckUnused(o.dataDir); err != nil {
		return err
	}
	keyFile := func(name string) string { return filepath.Join(o.keysDir, name) }
	if err := o.writeFiles(t, b, o.dataDir, keyFile); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(t.out, "\nThe backup is restored. Start the replica with this --data-dir first, and then the "+
		"other replicas with empty directories.")
	return nil
}

func (o restoreOptions) writeFiles(t terminal, b *backup.Backup, dataDir string, keyFile func(string) string) error {
	if err := backup.CheckKeys(b.Keys, keyFile); err != nil {
		return err
	}
	if err := o.confirmOldInstallationGone(t); err != nil {
		return err
	}
	if err := backup.WriteKeys(b.Keys, keyFile); err != nil {
		return fmt.Errorf("writing the keys: %w", err)
	}
	if err := replica.DataDir(dataDir).RequestRestore(b.Store()); err != nil {
		return err
	}
	return replica.DataDir(dataDir).RecordRestore(t.login())
}

func (o restoreOptions) restoreToCluster(ctx context.Context, a *replicaClient, b *backup.Backup) error {
	if len(b.Keys) == 0 {
		return errors.New("the backup has no keys, which an installation on Kubernetes needs")
	}
	home, err := a.locate(ctx).Home()
	if err != nil {
		return usageError{err}
	}
	id := replica.Identity(b.Summary.Group, b.Keys)
	if err := home.CheckIdentity(ctx, id); errors.Is(err, installation.ErrOtherIdentity) {
		return fmt.Errorf("%w; if nothing in it is needed, delete namespace %s, and run this command before you "+
			"install Fleetgate again", err, a.person.Namespace)
	} else if err != nil {
		return err
	}
	if err := o.confirmOldInstallationGone(a.terminal); err != nil {
		return err
	}
	ctx, cancel := withOptionalTimeout(ctx, o.timeout)
	defer cancel()
	if err := home.CreateIdentity(ctx, id); err != nil {
		return err
	}
	if o.keysOnly {
		_, _ = fmt.Fprintln(a.out, "\nThe keys are in place. Install Fleetgate, and run this command without "+
			"--keys-only.")
		return nil
	}
	_, _ = fmt.Fprintln(a.err, "\nThe keys are in place. Waiting for the replicas: install Fleetgate, if you have not.")
	b.Keys = nil // Do not send the keys: the replicas read them from the Secret that was just created.
	return sendBackup(ctx, a, b)
}

// sendBackup sends a backup to the replicas once they run, and waits until they have a leader.
func sendBackup(ctx context.Context, a *replicaClient, b *backup.Backup) error {
	if err := a.retryWithNewConnection(ctx, func() error {
		answer, err := a.client().Stream(ctx, "/v1/restore", "application/x-tar", b.Archive)
		if err == nil {
			_ = answer.Close()
		}
		return err
	}); err != nil {
		return fmt.Errorf("the state was not restored: %w", err)
	}
	if err := a.retryWithNewConnection(ctx, func() error {
		v, err := a.view(ctx, api.Query{OmitLive: true})
		if err == nil && v.Leader == "" {
			return errors.New("the group has no leader")
		}
		return err
	}); err != nil {
		return fmt.Errorf("the first replica has accepted the backup, and its log says why it does not lead: %w", err)
	}
	_, _ = fmt.Fprintln(a.out, "\nThe backup is restored. Envoys keep their configuration until their cluster has "+
		"been read again: see fleetgate status.")
	return nil
}

// retryWithNewConnection calls the given function every two seconds until it succeeds, a replica refuses the request,
// or ctx ends. Each call uses a new connection, because replicas come and go while an installation starts.
func (a *replicaClient) retryWithNewConnection(ctx context.Context, try func() error) (last error) {
	for {
		a.group = client.Client{}
		err := try()
		if err == nil || errors.As(err, new(client.Refusal)) {
			return err
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; the last attempt: %v", ctx.Err(), last)
		case <-time.After(2 * time.Second):
		}
	}
}
