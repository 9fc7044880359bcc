package record

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/fxamacker/cbor/v2"
)

// encMode is core deterministic CBOR (RFC 8949 4.2.1): equal values give equal bytes on every replica.
var encMode = must(cbor.EncOptions{Sort: cbor.SortCoreDeterministic, Time: cbor.TimeUnix}.EncMode())

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Marshal returns the deterministic encoding of a record's payload.
func Marshal(v any) ([]byte, error) { return encMode.Marshal(v) }

var strict = must(cbor.DecOptions{ExtraReturnErrors: cbor.ExtraDecErrorUnknownField}.DecMode())

// Unmarshal decodes the result of Marshal, and ignores the fields that v lacks.
func Unmarshal(b []byte, v any) error { return decodingError(v, cbor.Unmarshal(b, v)) }

// UnmarshalWhole is like Unmarshal, but returns ErrNewer if there is a field that v lacks. Whatever is served or
// written again must be decoded with it.
func UnmarshalWhole(b []byte, v any) error { return decodingError(v, strict.Unmarshal(b, v)) }

func decodingError(v any, err error) error {
	if _, unknown := errors.AsType[*cbor.UnknownFieldError](err); unknown {
		err = ErrNewer
	}
	if err != nil {
		return fmt.Errorf("record: %T: %w", v, err)
	}
	return nil
}

// Decode decodes a payload into the type that records of a kind have, such as *Route. It returns nil for an unknown
// kind.
func Decode(kind Kind, payload []byte) (any, error) {
	v := newValue(kind)
	if v == nil {
		return nil, nil
	}
	return v, UnmarshalWhole(payload, v)
}

func newValue(kind Kind) any {
	switch kind {
	case KindClass:
		return new(Class)
	case KindGateway:
		return new(Gateway)
	case KindNamespace:
		return new(Namespace)
	case KindRoute:
		return new(Route)
	case KindBackend:
		return new(Backend)
	case KindEndpoints:
		return new(Endpoints)
	case KindSecret:
		return new(Secret)
	case KindListenerSet:
		return new(ListenerSet)
	case KindTrust:
		return new(Trust)
	case KindPolicy:
		return new(Policy)
	case KindExport:
		return new(Export)
	case KindGlobal:
		return new(GlobalRollout)
	case KindCluster:
		return new(ClusterLabels)
	}
	return nil
}

// Hash returns the short content hash that serves as the version everywhere: 16 hex digits of SHA-256.
func Hash(b []byte) string {
	s := sha256.Sum256(b)
	return hex.EncodeToString(s[:8])
}

// Content is one version of a record.
type Content struct {
	Hash    string // Hash of Payload
	Payload []byte
	Refs    []Key // records that must exist before this content becomes live
}

// LogSize returns the approximate size of a content in the Raft log.
func (c *Content) LogSize() int {
	n := len(c.Payload)
	for _, k := range c.Refs {
		n += k.LogSize()
	}
	return n
}

// NewContent returns the version of a record that has a payload.
func NewContent(payload []byte, refs []Key) Content {
	return Content{Hash: Hash(payload), Payload: payload, Refs: refs}
}

// Equal reports whether two payloads have the same bytes.
func Equal(a, b []byte) bool { return bytes.Equal(a, b) }

// Join returns an unambiguous name: it escapes the parts, so that a/b + c never equals a + b/c.
func Join(parts ...string) string {
	out := make([]string, len(parts))
	for i, p := range parts {
		out[i] = escape.Replace(p)
	}
	return strings.Join(out, "/")
}

// escape is created only once, because creating it costs more than using it.
var escape = strings.NewReplacer("%", "%25", "/", "%2F")

// FleetName returns the name of a Gateway's fleet.
func FleetName(cluster, namespace, gateway string) string { return Join(cluster, namespace, gateway) }

// TrustDomain returns the SPIFFE trust domain of a member cluster.
func TrustDomain(cluster string) string { return cluster + ".clusters.fleetgate" }

// FleetID returns the SPIFFE ID by which the Envoys of a fleet authenticate to those of other clusters.
func FleetID(fleet string) string {
	cluster, namespace, gateway := SplitName(fleet)
	return "spiffe://" + TrustDomain(cluster) + "/gateway/" + namespace + "/" + gateway
}

// ClusterName returns the name of the Envoy cluster of a backend record.
func ClusterName(k Key) string { return Join(k.Cluster, k.Namespace) + "/" + k.Name }

// SplitName reverses Join for three parts.
func SplitName(joined string) (cluster, namespace, name string) {
	cluster, rest, _ := strings.Cut(joined, "/")
	namespace, name, found := strings.Cut(rest, "/")
	switch {
	case !found || strings.Contains(name, "/"):
		return "", "", joined
	case !strings.Contains(joined, "%"):
		return cluster, namespace, name
	}
	return unescapeName.Replace(cluster), unescapeName.Replace(namespace), unescapeName.Replace(name)
}

var unescapeName = strings.NewReplacer("%2F", "/", "%25", "%")
