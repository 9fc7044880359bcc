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

// fileSpecs caches the api.SpecHash of the objects in manifests. One file may have thousands, and `fleetgate wait` asks
// about each of them.
type fileSpecs struct {
	mu    sync.Mutex
	files map[string]*specsOfFile
}

type specsOfFile struct {
	// settled is nil if the file was read so soon after a change that another change may have the same time.
	settled os.FileInfo
	sum     [sha256.Size]byte
	byKind  map[string]map[member.Ref]string // byKind has only the kinds that were asked for.
}

const (
	fileTick     = 2 * time.Second // fileTick is the coarsest resolution of times in file systems.
	maxFileSpecs = 1024            // maxFileSpecs is the number of files at which the cache is emptied.
)

// of returns the hash of an object in the file of a position (file:line), "" if it is not there.
func (f *fileSpecs) of(position string, ref member.Ref) string {
	name := position[:max(0, strings.LastIndex(position, ":"))]
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.files[name] == nil {
		if f.files == nil || len(f.files) >= maxFileSpecs {
			f.files = map[string]*specsOfFile{}
		}
		f.files[name] = &specsOfFile{}
	}
	if f.files[name].refresh(name, ref.Kind) != nil {
		return ""
	}
	return f.files[name].byKind[ref.Kind][ref]
}

// refresh brings the hashes of one kind up to date.
func (s *specsOfFile) refresh(name, kind string) error {
	now := time.Now()
	info, err := os.Stat(name)
	if err != nil || s.byKind[kind] != nil && s.unchanged(info) {
		return err
	}
	content, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	s.settled = nil
	if now.Sub(info.ModTime()) > fileTick {
		s.settled = info
	}
	if sum := sha256.Sum256(content); sum != s.sum {
		s.sum, s.byKind = sum, map[string]map[member.Ref]string{}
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

func (s *specsOfFile) unchanged(now os.FileInfo) bool {
	return s.settled != nil && os.SameFile(s.settled, now) && s.settled.Size() == now.Size() &&
		s.settled.ModTime().Equal(now.ModTime())
}
