package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/dev"
	"github.com/fleetgate/fleetgate/cmd/internal/backup"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

type backupOptions struct {
	passphraseFile, recipientsFile string
	recipients                     []string
	keysDir, state                 string
	stale                          bool
	timeout                        time.Duration
}

// newBackupCommand returns `fleetgate backup`, which writes the state and the keys of a running installation to a file.
func newBackupCommand(a *replicaClient) *cobra.Command {
	var o backupOptions
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Write the state and the keys of a running group to an encrypted file",
		Long: "Write the state of a running group, as of one index, and its keys to an encrypted file. The file is\n" +
			"replaced only by a complete backup. If FILE is a directory, the backup in it is named by the time.\n" +
			"If it is -, the backup goes to standard output.",
		Example: "  fleetgate --context home backup fleetgate.backup --passphrase-file passphrase",
		Args:    cobra.ExactArgs(1),
	}
	fs := cmd.Flags()
	fs.StringVar(&o.passphraseFile, "passphrase-file", "", "encrypt with the passphrase in this file")
	fs.StringArrayVar(&o.recipients, "recipient", nil, "encrypt for this public key of age; may be repeated")
	fs.StringVar(&o.recipientsFile, "recipients-file", "", "encrypt for the public keys of age in this file")
	fs.StringVar(&o.keysDir, "keys-dir", "", "outside of Kubernetes: directory with the group's key files")
	fs.StringVar(&o.state, "state", "", "state directory of fleetgate dev (default: "+dev.DefaultState+", if its "+
		"replicas are asked)")
	fs.BoolVar(&o.stale, "stale", false, "accept the state of a replica that has no leader, and may lack changes")
	fs.DurationVar(&o.timeout, "timeout", 10*time.Minute, "how long the backup may take")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// Catch signals, so that the partial file is deleted.
		ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
		defer stop()
		ctx, cancel := withOptionalTimeout(ctx, o.timeout)
		defer cancel()
		return o.run(ctx, a, args[0])
	}
	return withDryRun(&a.dryRun, cmd)
}

// withOptionalTimeout is like context.WithTimeout, but a timeout of 0 means no timeout.
func withOptionalTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

func (o backupOptions) run(ctx context.Context, a *replicaClient, target string) error {
	lock, err := backup.NewEncrypter(o.passphraseFile, o.recipients, o.recipientsFile)
	if err != nil {
		return usageError{err}
	}
	file, err := backupOutputPath(a.terminal, target)
	if err != nil {
		return usageError{err}
	}
	keys, err := o.readLocalKeys(a)
	if err != nil {
		return usageError{err}
	}
	if a.dryRun {
		_, err := a.change(ctx, "/v1/backup", api.BackupRequest{Stale: o.stale})
		return err
	}
	archive, err := a.client().Stream(ctx, "/v1/backup", "application/json", func(w io.Writer) error {
		return json.NewEncoder(w).Encode(api.BackupRequest{Stale: o.stale})
	})
	if err != nil {
		return a.explain(err)
	}
	defer func() { _ = archive.Close() }()
	write := func(w io.Writer) error {
		return lock.Encrypt(w, func(w io.Writer) error { return copyBackup(w, a.err, archive, keys) })
	}
	if file == "" {
		return write(escape.Exact(a.out))
	}
	if err := atomicfile.Stream(file, 0o600, write); err != nil {
		return fmt.Errorf("no backup was written: %w", err)
	}
	_, _ = fmt.Fprintf(a.out, "The backup is in %s.\n", file)
	return nil
}

// copyBackup copies and verifies a backup archive. It adds the given keys if the archive has none.
func copyBackup(w, notices io.Writer, archive io.Reader, keys map[string][]byte) error {
	return backup.Read(archive, func(h backup.Header, store io.Reader, size int64) error {
		if len(h.Keys) == 0 {
			h.Keys = keys
		}
		if len(h.Keys) == 0 {
			_, _ = fmt.Fprintln(notices, "notice: the backup has no keys; add them with --keys-dir, or keep the "+
				"replicas' key files elsewhere")
		}
		return backup.Write(w, h, store, size)
	})
}

// backupOutputPath returns the output file for the command's argument, or "" for standard output.
func backupOutputPath(t terminal, target string) (string, error) {
	if target == "-" {
		if f, ok := escape.Exact(t.out).(*os.File); ok && isCharDevice(f) {
			return "", errors.New("a backup is binary: redirect standard output to a file or a pipe")
		}
		return "", nil
	}
	info, err := os.Stat(target)
	switch {
	case target == "":
		return "", errors.New("the name of the file is empty")
	case err == nil && info.IsDir():
		return filepath.Join(target, t.now().UTC().Format("fleetgate-20060102-150405.backup")), nil
	case err == nil && !info.Mode().IsRegular():
		return "", fmt.Errorf("%s is not a regular file: use - for standard output", target)
	case err == nil && info.Size() > 0 && !isBackup(target):
		// Do not overwrite another file, such as the passphrase file.
		return "", fmt.Errorf("%s exists, and is not a backup: choose another name, or delete it", target)
	}
	if _, err := os.Stat(filepath.Dir(target)); err != nil {
		return "", fmt.Errorf("the directory of the backup: %w", err)
	}
	return target, nil
}

func isBackup(file string) bool {
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	return backup.IsEncrypted(bufio.NewReader(f))
}

func isCharDevice(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// readLocalKeys reads the installation's key files from --keys-dir or --state. For a state directory of `fleetgate
// dev`, it also points the client at the replicas that use that directory, unless --server is set.
func (o backupOptions) readLocalKeys(a *replicaClient) (keys map[string][]byte, err error) {
	if o.keysDir != "" && o.state != "" || a.remote() && o.keysDir+o.state != "" {
		return nil, errors.New("use only one of --keys-dir, --state and a cluster, whose replicas send their keys")
	}
	if o.keysDir+o.state+a.server == "" && !a.remote() && len(dev.AdminAddresses(dev.DefaultState)) > 0 {
		o.state = dev.DefaultState
	}
	var files []string
	switch {
	case o.keysDir != "":
		files, err = backup.KeyFiles(o.keysDir)
	case o.state != "":
		replicas := dev.AdminAddresses(o.state)
		if len(replicas) == 0 {
			return nil, fmt.Errorf("%s is not a state directory of fleetgate dev", o.state)
		}
		a.server = cmp.Or(a.server, strings.Join(replicas, ","))
		files, err = dev.Layout(o.state).KeyFiles()
	default:
		return nil, nil
	}
	if err == nil {
		keys, err = backup.ReadKeys(files)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the keys in %s: %w", o.keysDir+o.state, err)
	}
	return keys, nil
}
