package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/backup"
	"github.com/fleetgate/fleetgate/cmd/replica"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newStoreCommand returns `fleetgate store`, whose subcommands read files instead of asking replicas.
func newStoreCommand(t terminal) *cobra.Command {
	var key decryptFlags
	var format string
	check := &cobra.Command{
		Use:   "check PATH",
		Short: "Check a data directory, a store's file or a backup, without changing it",
		Long: "Read and verify every value in the data directory of a stopped replica, in a store's file, or in a\n" +
			"backup (- for standard input), and show what it holds. Nothing is changed.\n\n" +
			"Exit codes: 0 it is intact, 2 it is damaged or no store, 1 it cannot be checked: it is in use, was\n" +
			"written by a newer version, or is encrypted with another key.",
		Example: "  fleetgate store check /var/lib/fleetgate\n" +
			"  fleetgate store check fleetgate.backup --passphrase-file passphrase",
		Args: cobra.ExactArgs(1),
	}
	key.add(check.Flags())
	addFormat(check, &format, "json, yaml")
	check.RunE = func(_ *cobra.Command, args []string) error {
		report, err := checkStoreOrBackup(t, args[0], key)
		if err != nil {
			return wrapFileError(args[0], err)
		}
		if format != "" {
			return printList(t.out, format, report, &table.Table{}, "")
		}
		_, _ = fmt.Fprintf(t.out, "%s is intact.\n\n", args[0])
		return printStoreReport(t.out, report, t.now())
	}
	cmd := &cobra.Command{Use: "store", Short: "Check stores and backups offline", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(check)
	return cmd
}

// decryptFlags holds the flags of the commands that decrypt a backup.
type decryptFlags struct{ passphraseFile, identityFile string }

func (k *decryptFlags) add(fs *pflag.FlagSet) {
	fs.StringVar(&k.passphraseFile, "passphrase-file", "", "decrypt the backup with the passphrase in this file")
	fs.StringVar(&k.identityFile, "identity-file", "", "decrypt the backup with a private key of age in this file")
}

// openBackup decrypts, unpacks and verifies a backup.
func (k decryptFlags) openBackup(in io.Reader) (*backup.Backup, error) {
	key, err := backup.NewKey(k.passphraseFile, k.identityFile)
	if err != nil {
		return nil, usageError{err}
	}
	archive, err := key.Decrypt(bufio.NewReader(in))
	if err != nil {
		return nil, err
	}
	return backup.Open(archive)
}

func checkStoreOrBackup(t terminal, path string, key decryptFlags) (api.StoreReport, error) {
	if path == "-" {
		return checkBackup(t.in, key)
	}
	f, err := os.Open(path)
	if err != nil {
		return api.StoreReport{}, err
	}
	defer func() { _ = f.Close() }()
	var summary store.Summary
	in := bufio.NewReader(f)
	switch info, statErr := f.Stat(); {
	case statErr != nil:
		err = statErr
	case info.IsDir():
		if summary, err = replica.DataDir(path).Check(); errors.Is(err, fs.ErrNotExist) {
			err = withHint(err, "name the --data-dir of a replica, or a file")
		}
	case backup.IsEncrypted(in) || key != decryptFlags{}:
		return checkBackup(in, key)
	default:
		summary, err = store.Inspect(f)
	}
	return newStoreReport(summary, backup.Header{}), err
}

func checkBackup(in io.Reader, key decryptFlags) (api.StoreReport, error) {
	b, err := key.openBackup(in)
	if err != nil {
		return api.StoreReport{}, err
	}
	return newStoreReport(b.Summary, b.Header), b.Close()
}

// findingError wraps an error so that the command exits with code 2.
type findingError struct{ error }

func (findingError) Is(target error) bool { return target == errFindings }

// wrapFileError adds a file's path to an error. It returns a findingError if the file is damaged or is not a backup.
func wrapFileError(path string, err error) error {
	switch {
	case errors.Is(err, store.ErrCorrupt), errors.Is(err, group.ErrDamaged):
		return findingError{fmt.Errorf("%s is damaged: %w", path, err)}
	case errors.Is(err, backup.ErrDamaged), errors.Is(err, backup.ErrNotBackup):
		return findingError{fmt.Errorf("%s: %w", path, err)}
	}
	return fmt.Errorf("%s: %w", path, err)
}

func newStoreReport(s store.Summary, h backup.Header) api.StoreReport {
	r := api.StoreReport{APIVersion: api.Version, Kind: "StoreReport", Group: s.Group, Level: s.Level, Index: s.Index,
		Records: s.Records, History: s.History, Rollbacks: s.Rollbacks, Clusters: []api.StoredCluster{},
		Created: h.Created, Version: h.Version, Keys: slices.Sorted(maps.Keys(h.Keys))}
	for _, c := range s.Clusters {
		stored := api.StoredCluster{Name: c.Name, Origin: c.Origin, Paused: c.Paused}
		if c.Expires > 0 {
			stored.Expires = time.Unix(c.Expires, 0).UTC()
		}
		if c.Registered() {
			r.Clusters = append(r.Clusters, stored)
		}
	}
	return r
}

func printStoreReport(w io.Writer, r api.StoreReport, now time.Time) error {
	t := &table.Table{Head: []string{"GROUP", replaceNonGraphic(orNone(r.Group))}}
	if !r.Created.IsZero() {
		t.Add([]string{"taken", fmt.Sprintf("%s, %s ago, by version %s", r.Created.Format(time.RFC3339),
			table.Age(now, r.Created.Unix()), replaceNonGraphic(r.Version))})
		t.Add([]string{"keys", orNone(strings.Join(r.Keys, ", "))})
	}
	t.Add([]string{"format level", fmt.Sprint(r.Level)})
	t.Add([]string{"index", fmt.Sprint(r.Index)})
	t.Add([]string{"records", fmt.Sprint(r.Records)})
	t.Add([]string{"history", fmt.Sprint(r.History)})
	t.Add([]string{"rollbacks", fmt.Sprint(r.Rollbacks)})
	for _, c := range r.Clusters {
		t.Add([]string{"cluster " + replaceNonGraphic(c.Name), replaceNonGraphic(describeStoredCluster(c, now))})
	}
	return t.Write(w, false)
}

// replaceNonGraphic replaces non-graphic characters, so that text from a file cannot control the terminal.
func replaceNonGraphic(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

// describeStoredCluster says whether a cluster's stored registration is still usable, and what to do if it is not.
func describeStoredCluster(c api.StoredCluster, now time.Time) string {
	text := "its credentials do not expire"
	if at := c.Expires.Format(time.RFC3339); c.Expires.After(now) {
		text = "its credentials expire at " + at
	} else if !c.Expires.IsZero() {
		text = fmt.Sprintf("its credentials expired at %s: renew them with %s", at,
			cmp.Or(c.Origin, "fleetgate cluster add CONTEXT --name "+c.Name))
	}
	if c.Paused {
		text += "; it is paused"
	}
	return text
}
