package view

import (
	"crypto/sha256"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/directory"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// specHashCache caches the api.SpecHash of the objects in manifest files. One file may contain thousands of objects,
// and `fleetgate wait` asks about each of them.
type specHashCache struct {
	mu    sync.Mutex
	files map[string]*fileSpecHashes
}

type fileSpecHashes struct {
	// stableInfo is the file's metadata at the last read. It is nil if that read came so soon after a write that a
	// second write could leave the modification time unchanged; the file must then be read again.
	stableInfo  os.FileInfo
	contentHash [sha256.Size]byte
	byKind      map[string]map[member.Ref]string // contains only the kinds that were requested
}

const (
	modTimeResolution = 2 * time.Second // the coarsest timestamp resolution of any file system
	maxCachedFiles    = 1024            // the number of files at which the cache is emptied
)

// lookup returns the hash of an object's spec. The first argument is the object's position, in the form file:line.
// lookup returns "" if that file does not contain the object.
func (f *specHashCache) lookup(position string, ref member.Ref) string {
	name := position[:max(0, strings.LastIndex(position, ":"))]
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.files[name] == nil {
		if f.files == nil || len(f.files) >= maxCachedFiles {
			f.files = map[string]*fileSpecHashes{}
		}
		f.files[name] = &fileSpecHashes{}
	}
	if f.files[name].refresh(name, ref.Kind) != nil {
		return ""
	}
	return f.files[name].byKind[ref.Kind][ref]
}

// refresh brings the spec hashes of the objects of one kind up to date with the named file.
func (s *fileSpecHashes) refresh(name, kind string) error {
	now := time.Now()
	info, err := os.Stat(name)
	if err != nil || s.byKind[kind] != nil && s.isUnchanged(info) {
		return err
	}
	content, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	s.stableInfo = nil
	if now.Sub(info.ModTime()) > modTimeResolution {
		s.stableInfo = info
	}
	if sum := sha256.Sum256(content); sum != s.contentHash {
		s.contentHash, s.byKind = sum, map[string]map[member.Ref]string{}
	}
	if s.byKind[kind] == nil {
		objects, _ := directory.Decode(map[string][]byte{name: content}, kind)
		s.byKind[kind] = make(map[member.Ref]string, len(objects))
		for _, o := range objects {
			ref := member.Ref{Kind: o.GetObjectKind().GroupVersionKind().Kind, Namespace: o.GetNamespace(), Name: o.GetName()}
			s.byKind[kind][ref] = api.SpecHash(o)
		}
	}
	return nil
}

func (s *fileSpecHashes) isUnchanged(now os.FileInfo) bool {
	return s.stableInfo != nil && os.SameFile(s.stableInfo, now) && s.stableInfo.Size() == now.Size() &&
		s.stableInfo.ModTime().Equal(now.ModTime())
}
