// SPDX-License-Identifier: Apache-2.0

package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	wal "github.com/hashicorp/raft-wal"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// A replica's vote depends on its Raft term and log. It does not depend on the store, which holds only committed
// entries. So if only the store is damaged, the replica downloads a copy of any other member's store, and applies its
// own log on top. This needs no leader, and the other member (the lender) may be behind. Earlier releases reject the
// two calls below, and do not set hello.Lends.

const (
	callLend     = "group/lend"
	callLendPart = "group/lend-part"
)

const (
	storeCopyPartSize = 4 << 20          // bytes
	storeCopyTimeout  = 10 * time.Minute // how long a transfer may take
)

// storeCopy describes a temporary copy of a store that a peer can download.
type storeCopy struct {
	Name string   `json:"name"` // base name of the file
	Size int64    `json:"size"`
	At   position `json:"at"`
	From int64    `json:"from,omitempty"` // offset of the requested part; set only in requests
}

// lends reports whether this replica may give a copy of its store to a peer.
func (g *Group) lends() bool { return g.Unfit() == nil && g.Irreparable() == nil }

// handleLend writes a copy of the store for a peer to download, and returns its storeCopy.
func (g *Group) handleLend(_ context.Context, borrower string, _ []byte) ([]byte, error) {
	if !g.lends() {
		return nil, errUnfit
	}
	// Remove the peer's previous copy, so that its retries cannot fill the disk.
	if former, ok := g.loans.LoadAndDelete(borrower); ok {
		_ = os.Remove(former.(string))
	}
	meta, copied, err := g.snapshots.Open(current)
	if err != nil {
		return nil, err
	}
	file := copied.(*spool).File
	g.loans.Store(borrower, file.Name())
	time.AfterFunc(storeCopyTimeout, func() { _ = os.Remove(file.Name()) }) // The peer may die before it finishes.
	if err := file.Close(); err != nil {
		return nil, err
	}
	return json.Marshal(storeCopy{Name: filepath.Base(file.Name()), Size: meta.Size, At: position{meta.Term, meta.Index}})
}

// handleLendPart returns one part of a store copy. It removes the copy after reading the last part.
func (g *Group) handleLendPart(_ context.Context, _ string, body []byte) ([]byte, error) {
	var l storeCopy
	if err := json.Unmarshal(body, &l); err != nil {
		return nil, fmt.Errorf("decoding the request for a part of the store: %w", err)
	}
	if !strings.HasPrefix(l.Name, spoolPrefix) || l.Name != filepath.Base(l.Name) {
		return nil, fmt.Errorf("%q is no copy of the store", l.Name)
	}
	f, err := os.Open(g.dir.file(l.Name))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	part, err := io.ReadAll(io.NewSectionReader(f, l.From, storeCopyPartSize))
	if err == nil && l.From+int64(len(part)) >= l.Size {
		err = os.Remove(f.Name())
	}
	return part, err
}

// storeCopyReader is an io.Reader that downloads a storeCopy part by part.
type storeCopyReader struct {
	storeCopy
	call func(name string, body []byte) ([]byte, error)
	part []byte
}

func (b *storeCopyReader) Read(p []byte) (int, error) {
	if len(b.part) == 0 && b.From < b.Size {
		request, err := json.Marshal(b.storeCopy)
		if err == nil {
			b.part, err = b.call(callLendPart, request)
		}
		if err != nil {
			return 0, err
		}
		b.From += int64(len(b.part))
	}
	if len(b.part) == 0 {
		return 0, io.EOF
	}
	n := copy(p, b.part)
	b.part = b.part[n:]
	return n, nil
}

// replaceStore replaces a damaged store with a copy from another replica, and reports whether it succeeded.
func (c Config) replaceStore(ctx context.Context, d *directory, self hello, answers []hello) bool {
	for _, from := range self.lenders(answers) {
		err := c.installStoreFrom(ctx, d, from, self.Damage.Needs)
		if err == nil {
			c.Logger.Warn("this replica's damaged store was replaced by a copy, and it keeps its log", "from", from.ID)
			return true
		}
		c.Logger.Warn("cannot fetch the store of another replica", "from", from.ID, "err", err)
	}
	return false
}

// installStoreFrom replaces this replica's store with a peer's store, which must have applied at least the given index.
// The last step removes the marker file that says the store is damaged, so after a crash the next start repeats all
// steps.
func (c Config) installStoreFrom(ctx context.Context, d *directory, from hello, needs uint64) error {
	fetched := c.StoreDir + ".fetched"
	defer func() { _ = os.RemoveAll(fetched) }()
	at, err := c.fetchStore(ctx, from, fetched)
	if err != nil {
		return err
	}
	if at.Index < needs {
		return fmt.Errorf("its store ends at index %d, and the log needs %d", at.Index, needs)
	}
	c.withLog(d, func(logs *wal.WAL) { err = raiseTerm(logs, at.Term) })
	if err != nil {
		return err
	}
	if err := errors.Join(writeJSON(d.file(receivedFile), []received{{Index: at.Index, Term: at.Term}}),
		os.MkdirAll(c.StoreDir, 0o700)); err != nil {
		return err
	}
	err = atomicfile.Rename(filepath.Join(fetched, store.FileName), filepath.Join(c.StoreDir, store.FileName))
	if err != nil {
		return err
	}
	return os.Remove(d.file(storeMarkFile))
}

// fetchStore downloads a peer's store into a directory, and verifies it.
func (c Config) fetchStore(ctx context.Context, from hello, to string) (position, error) {
	ctx, cancel := context.WithTimeout(ctx, storeCopyTimeout)
	defer cancel()
	client := c.client(membership{ClusterID: from.ClusterID, Generation: from.Generation}.name())
	defer client.Disconnect()
	b := &storeCopyReader{call: func(name string, body []byte) ([]byte, error) {
		return client.Call(ctx, peer.HostPort(from.Address), from.ID, name, body)
	}}
	answer, err := b.call(callLend, nil)
	if err != nil {
		return position{}, err
	}
	if err := errors.Join(json.Unmarshal(answer, &b.storeCopy), os.RemoveAll(to)); err != nil {
		return position{}, err
	}
	db, err := store.Open(to, store.Options{Logger: c.Logger})
	if err != nil {
		return position{}, err
	}
	return b.At, errors.Join(db.Restore(b), db.Close())
}

// raiseTerm raises the persisted Raft term to at least term. A replica's term must not be older than its last entry.
func raiseTerm(logs *wal.WAL, term uint64) error {
	if logs == nil {
		return errors.New("the log cannot be opened")
	}
	now, err := logs.GetUint64(keyCurrentTerm)
	if err != nil || now >= term {
		return err
	}
	return logs.SetUint64(keyCurrentTerm, term)
}
