package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newKeysCommand returns `fleetgate keys`.
func newKeysCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "keys", Short: "Show and rotate the seal key and the certificate authorities",
		Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(newKeysList(a), newKeysRotate(a))
	return cmd
}

func newKeysList(a *replicaClient) *cobra.Command {
	cmd := listing[api.Key]{kind: "KeyList", what: "keys", only: api.NoObjects, page: "/v1/keys",
		name:    func(k api.Key) string { return k.Name },
		example: "  fleetgate keys list -o wide",
		table:   func(keys []api.Key, now time.Time, s scope) *table.Table { return keysTable(keys, now, s.wide) },
	}.command(a)
	cmd.Short = "List the keys, and what a rotation waits for"
	cmd.Long = "List the keys of the group with their fingerprints, and what a rotation waits for. On Kubernetes,\n" +
		"your user needs the ClusterRole fleetgate-operate."
	return cmd
}

func keysTable(keys []api.Key, now time.Time, showAllBlockers bool) *table.Table {
	t := &table.Table{Head: []string{"NAME", "FINGERPRINT", "AGE", "EXPIRES", "ALSO ACCEPTED", "PHASE", "WAITS FOR"}}
	for _, k := range keys {
		age, expires := table.Age(now, 0), "never"
		if !k.Created.IsZero() {
			age = table.Age(now, k.Created.Unix())
		}
		if !k.Expires.IsZero() {
			expires = k.Expires.UTC().Format(time.DateOnly)
		}
		waits := rotationBlockers(k)
		if len(waits) == 0 {
			waits = []string{orNone("")}
		}
		addDetails(t, []string{k.Name, k.Fingerprint, age, expires, orNone(strings.Join(k.Others, ",")),
			orNone(k.Phase)}, waits, showAllBlockers)
	}
	return t
}

// rotationBlockers returns the components that a key rotation is waiting for. It escapes control characters, because
// some of the text comes from edge replicas and must not control the terminal.
func rotationBlockers(k api.Key) (out []string) {
	for _, who := range k.WaitsFor {
		if strings.ContainsFunc(who, func(r rune) bool { return !strconv.IsPrint(r) }) {
			who = strconv.Quote(who)
		}
		out = append(out, who)
	}
	return out
}

func newKeysRotate(a *replicaClient) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{Use: "rotate seal|peers|proxies", Short: "Replace a key while traffic flows",
		Long: "Replace the key that seals secrets, or the certificate authority of the replicas or of the proxies.\n" +
			"The group takes each step once all users of the key have confirmed the previous step, and continues\n" +
			"without this command. If the key is already being rotated, the command waits for that rotation.\n" +
			"Your user needs the ClusterRole fleetgate-operate.",
		Example:   "  fleetgate keys rotate seal",
		ValidArgs: []string{"seal", "peers", "proxies"}, Args: cobra.ExactArgs(1)}
	cmd.Flags().DurationVar(&timeout, "timeout", 30*time.Minute, "how long to wait; 0 = only start the rotation")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !slices.Contains(cmd.ValidArgs, args[0]) {
			return usageError{fmt.Errorf("there is no key %q: want seal, peers or proxies", args[0])}
		}
		old, err := a.startRotation(cmd.Context(), args[0])
		if err != nil || timeout <= 0 {
			return err
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
		defer cancel()
		return a.awaitRotation(ctx, old)
	}
	return withDryRun(&a.dryRun, cmd)
}

// fetchKey asks the replicas for the description of the installation's key with the given name.
func (a *replicaClient) fetchKey(ctx context.Context, name string) (api.Key, error) {
	var keys []api.Key
	if err := a.client().Read(ctx, "/v1/keys", &keys); err != nil {
		return api.Key{}, err
	}
	i := slices.IndexFunc(keys, func(k api.Key) bool { return k.Name == name })
	if i < 0 {
		return api.Key{}, fmt.Errorf("the replicas have no key %s", name)
	}
	return keys[i], nil
}

// startRotation starts a rotation unless one is in progress, and returns the key as it was before.
func (a *replicaClient) startRotation(ctx context.Context, name string) (api.Key, error) {
	old, err := a.fetchKey(ctx, name)
	if err != nil {
		return old, a.explain(err)
	}
	if _, err := a.change(ctx, "/v1/keys/rotate", api.RotateKeyRequest{Name: name,
		Fingerprint: old.Fingerprint}); err != nil {
		return old, err
	}
	what := "a new rotation has begun, which replaces " + old.Fingerprint
	if old.Phase != "" {
		what = "a rotation is already in progress"
	}
	_, err = fmt.Fprintf(a.out, "%s: %s; it continues if you interrupt this command\n", name, what)
	return old, err
}

// awaitRotation prints the progress of a rotation until it has ended.
func (a *replicaClient) awaitRotation(ctx context.Context, old api.Key) error {
	for shown := ""; ; {
		k, err := a.fetchKey(ctx, old.Name)
		if err == nil && k.Phase == "" && (old.Phase != "" || k.Fingerprint != old.Fingerprint) {
			_, err = fmt.Fprintf(a.out, "%s: rotated, the key is now %s\n", k.Name, k.Fingerprint)
			return err
		}
		if err != nil { // Reconnect: the token may have expired, or the admin port's CA may have been replaced.
			a.group = client.Client{}
		}
		if line := rotationProgress(k, err); line != shown && ctx.Err() == nil {
			shown = line
			_, _ = fmt.Fprintf(a.out, "%s: %s\n", old.Name, line)
		}
		select {
		case <-ctx.Done():
			return errors.New("the rotation has not ended yet, and continues: see fleetgate keys list -o wide")
		case <-time.After(time.Second):
		}
	}
}

func rotationProgress(k api.Key, err error) string {
	switch waits := rotationBlockers(k); {
	case err != nil:
		return "retrying: " + strings.Join(strings.Fields(err.Error()), " ")
	case k.Phase == "":
		return "the leader does not know of this rotation: see fleetgate keys list"
	case len(waits) == 0:
		return "phase " + k.Phase
	case len(waits) == 1:
		return fmt.Sprintf("phase %s waits for %s", k.Phase, waits[0])
	default:
		return fmt.Sprintf("phase %s waits for %s (and %d more)", k.Phase, waits[0], len(waits)-1)
	}
}
