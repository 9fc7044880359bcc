package store

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/fixtures"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestMessagesOfReleases: at the level of a release, everything in the log and the store has exactly its fields.
func TestMessagesOfReleases(t *testing.T) {
	for name, v := range map[string]any{"command": new(Command), "record": new(Record), "past": new(Past),
		"meta": new(metaValue), "sequence": new(seqValue), "identity": new(identityValue)} {
		fixtures.Stored(t, name, v, encMode.Marshal)
	}
	for _, kind := range []record.Kind{record.KindClass, record.KindGateway, record.KindNamespace, record.KindRoute,
		record.KindBackend, record.KindEndpoints, record.KindSecret, record.KindListenerSet, record.KindTrust,
		record.KindPolicy, record.KindExport, record.KindGlobal, record.KindCluster} {
		v, _ := record.Decode(kind, nil)
		fixtures.Stored(t, "payload-"+string(kind), v, record.Marshal)
	}
	fixtures.Message(t, "result", new(Result), fixtures.JSON)
}
