package store

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// commandVersion is the version of the commands that this build writes. It also reads older ones.
const commandVersion = 1

// Errors that callers handle.
var (
	ErrUnknownCommand = errors.New("this version does not support the command")
	ErrCorrupt        = errors.New("a stored value does not match its checksum")
	ErrInUse          = errors.New("the store is in use by another process")
	ErrNewer          = errors.New("the store was written by a newer version")
)

var (
	encMode = must(cbor.CoreDetEncOptions().EncMode())
	decMode = must(cbor.DecOptions{ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxArrayElements: 1 << 24}.DecMode())
	lenient = must(cbor.DecOptions{MaxArrayElements: 1 << 24}.DecMode())
	crcPoly = crc32.MakeTable(crc32.Castagnoli)
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // the options are constant, so this cannot happen
	}
	return v
}

// Hash returns the position of a namespace in the hash space: FNV-1a-64 of its name, as in the API server's own shard
// selector (KEP-5866). It must never change; golden vectors in the tests ensure that. Cluster-scoped objects hash as
// "".
func Hash(namespace string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(namespace))
	return h.Sum64()
}

// framed is the first byte of a command with a checksum. The log does not verify what it reads, so a flipped bit would
// be applied. Commands of earlier versions are plain CBOR maps, which begin with another byte.
const framed = 1

// EncodeCommand encodes a command for the log.
func EncodeCommand(c Command) ([]byte, error) {
	c.Version = commandVersion
	b, err := frame(c)
	if err != nil {
		return nil, fmt.Errorf("encoding a command: %w", err)
	}
	return append([]byte{framed}, b...), nil
}

// IsIntact reports whether an encoded command is intact. Commands of earlier versions, which have no checksum,
// count as intact.
func IsIntact(b []byte) bool { return len(b) == 0 || b[0] != framed || intact(b[1:]) }

// DecodeCommand decodes a command. It returns ErrUnknownCommand for a command that this version does not know: skipping
// it would let replicas diverge.
func DecodeCommand(b []byte) (Command, error) {
	var c Command
	if !IsIntact(b) {
		return c, corrupt("an entry of the log")
	}
	if len(b) > 0 && b[0] == framed {
		b = b[5:]
	}
	if err := decMode.Unmarshal(b, &c); err != nil {
		return c, fmt.Errorf("%w: %w", ErrUnknownCommand, err)
	}
	if c.Version < 1 || c.Version > commandVersion {
		return c, fmt.Errorf("%w: it has version %d, this build supports up to %d; install the newer version here too",
			ErrUnknownCommand, c.Version, commandVersion)
	}
	if n := c.fields(); n != 1 {
		return c, fmt.Errorf("%w: it sets %d fields instead of one", ErrUnknownCommand, n)
	}
	if !c.storable() {
		return c, fmt.Errorf("a name is empty, or longer than %d bytes: shorten it", maxName)
	}
	return c, nil
}

// maxName limits the names in a command, so that each fits into a bbolt key: the largest key has room for two.
const maxName = 16_000

// storable reports whether everything that a command writes fits into a key. A command for which this is false would
// fail after its commit: on every replica, and again at each start.
func (c Command) storable() bool {
	fits := func(name string) bool { return name != "" && len(name) <= maxName }
	long := func(k Key) bool { return len(k.Cluster)+len(k.Namespace)+len(k.Kind)+len(k.Name) > maxName }
	switch {
	case c.Put != nil:
		return !slices.ContainsFunc(c.Put.Ops, func(o Op) bool { return long(o.Key) })
	case c.Identity != nil:
		return !slices.ContainsFunc(c.Identity.Objects,
			func(o IdentityObservation) bool {
				return long(identityKey{c.Identity.Cluster, o.Kind, o.Namespace, o.Name}.asKey())
			})
	case c.Pin != nil:
		return !long(c.Pin.Key) && len(c.Pin.Fleet) <= maxName
	case c.Rewrite != nil:
		return !slices.ContainsFunc(c.Rewrite.Records, func(w Rewrite) bool { return long(w.Key) })
	case c.Rollback != nil:
		return !long(c.Rollback.Key)
	case c.Replica != nil:
		return fits(c.Replica.ID)
	case c.Fleet != nil:
		return fits(c.Fleet.Name)
	case c.Cluster != nil:
		return fits(c.Cluster.Cluster.Name)
	case c.Global != nil:
		return fits(c.Global.Name)
	case c.Drain != nil:
		return fits(c.Drain.Replica)
	}
	return true
}

func (c Command) fields() int {
	n := 0
	for _, set := range []bool{c.Put != nil, c.Table != nil, c.Replica != nil, c.Identity != nil, c.Fleet != nil,
		c.Pin != nil, c.Unpin != nil, c.Bootstrap != nil, c.Check != nil, c.RemoveCluster != nil,
		c.Cluster != nil, c.Drain != nil, c.Rollback != nil, c.Level != nil, c.Rewrite != nil, c.Action != nil,
		c.Global != nil} {
		if set {
			n++
		}
	}
	return n
}

// frame encodes a value and prepends its checksum.
func frame(v any) ([]byte, error) {
	b, err := encMode.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("encoding %T: %w", v, err)
	}
	return append(checksum(b), b...), nil
}

// unframe verifies the checksum and decodes the value. If the value is intact but has unknown fields, it decodes the
// others and returns ErrNewer.
func unframe(name string, b []byte, v any) error {
	if !intact(b) {
		return corrupt(name)
	}
	err := decMode.Unmarshal(b[4:], v)
	if _, unknown := errors.AsType[*cbor.UnknownFieldError](err); unknown && lenient.Unmarshal(b[4:], v) == nil {
		return newer(name + " has a field that this build does not know")
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %w", name, ErrCorrupt, err)
	}
	return nil
}

func corrupt(name string) error {
	return fmt.Errorf("%s: %w; this replica fetches the state from the other replicas. If there are none, restart "+
		"it, and it says whether fleetgate recover can keep its state", name,
		ErrCorrupt)
}

// encodeKey encodes a key. Each part is length-prefixed, so that a-b/c never equals a/b-c, and the records of one
// namespace of a cluster are adjacent.
func encodeKey(k Key) []byte {
	var out []byte
	for _, part := range []string{k.Cluster, k.Namespace, string(k.Kind), k.Name} {
		out = appendPart(out, part)
	}
	return out
}

func appendPart(out []byte, part string) []byte {
	return append(binary.AppendUvarint(out, uint64(len(part))), part...)
}

// firstPart returns the first part of an encoded key, or "" if it is malformed.
func firstPart(b []byte) string {
	length, n := binary.Uvarint(b)
	if n <= 0 || length > uint64(len(b)-n) {
		return ""
	}
	return string(b[n : n+int(length)])
}

// afterPart returns what follows the first part of an encoded key, or nil if that is malformed.
func afterPart(b []byte) []byte {
	length, n := binary.Uvarint(b)
	if n <= 0 || length > uint64(len(b)-n) {
		return nil
	}
	return b[n+int(length):]
}

// encode returns the key of a pin: that of its record, and the fleet.
func (p Pin) encode() []byte { return append(encodeKey(p.Key), p.Fleet...) }

// contentHash returns the short hash of a payload.
func contentHash(b []byte) string {
	s := sha256.Sum256(b)
	return fmt.Sprintf("%x", s[:8])
}
