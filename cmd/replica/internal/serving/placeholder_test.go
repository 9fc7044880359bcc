package serving

import (
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestUnreadCertificateHoldsUpOnlyItsGateway: its proxies may have the certificate from an earlier group.
func TestUnreadCertificateHoldsUpOnlyItsGateway(t *testing.T) {
	c, p := bootstrapped(t)
	c.Put(replicatest.GatewayWith("8080"))
	take(t, p)
	gateway, err := c.DB.Get(gatewayKey(replicatest.Cluster, "default", "gw"))
	if err != nil {
		t.Fatal(err)
	}
	secret := store.Key{Cluster: replicatest.Cluster, Namespace: "default", Kind: record.KindSecret, Name: "cert"}
	c.Propose(store.Op{Key: secret, Content: new(record.Placeholder())},
		store.Op{Key: gatewayKey(replicatest.Cluster, "default", "secure"),
			Content: new(record.NewContent(gateway.Cur.Payload, []store.Key{secret}))})
	take(t, p)
	c.FinishSweep()
	take(t, p)
	<-p.fleetCompleted("dev/default/gw")
	secure := p.fleetCompleted("dev/default/secure")
	select {
	case <-secure:
		t.Error("the fleet counts as complete, so its proxies would lose their certificate")
	default:
	}
	c.Propose(store.Op{Key: secret, Content: replicatest.EncodeContent(t, record.Secret{Problem: &record.Problem{}})})
	take(t, p)
	<-secure
}
