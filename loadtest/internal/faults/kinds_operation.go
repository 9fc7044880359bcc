// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"bytes"
	"os"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cmd/api"
)

func operationKinds() []*kind {
	const rotation = "a rotation of the seal key"
	return []*kind{
		kindDuring("rotation", rotation, (*fault).beginRotation, powerCut),
		kindDuring("rotation", rotation, (*fault).beginRotation, partition),
		{name: "backup-killed", description: "a replica is killed while it sends a backup", target: targetGroup, weight: 1,
			manualFix: "take the backup again; the earlier one is kept", inject: (*fault).interruptBackup},
		{name: "restore",
			description: "all volumes are lost; `restore` is killed, and the power fails during the first start",
			target:      targetGroup, weight: 1, exemptions: []exemption{lateWithoutQuorum},
			manualFix: "`fleetgate restore`, again if it was killed", inject: (*fault).restore},
	}
}

// kindDuring returns a variant of base that injects the fault in the middle of an operation. The operation is finished
// after the group has recovered.
func kindDuring(name, operation string, begin func(*fault) (finish func()), base *kind) *kind {
	k := *base
	k.name, k.description = name+"-"+base.name, "during "+operation+", "+base.description
	k.target, k.weight = targetGroup, 1
	k.inject = func(f *fault) {
		f.afterRecovery = append(f.afterRecovery, begin(f))
		base.inject(f)
	}
	return &k
}

// beginRotation starts to rotate the seal key, as the manual describes for keys in files. It returns when the leader is
// about to re-encrypt the store.
func (f *fault) beginRotation() (finish func()) {
	old, err := os.ReadFile(f.keys.sealFile())
	f.must(err)
	next := append(bytes.TrimSpace(seal.Generate()), '\n')
	key, err := seal.Parse(next)
	f.must(err)
	write := func(lines ...[]byte) { f.must(atomicfile.Write(f.keys.sealFile(), slices.Concat(lines...), 0o600)) }
	write(old, next)
	f.awaitSealKey(func(k api.Key) bool { return slices.Contains(k.Others, key.Fingerprint()) })
	write(next, old)
	pause(f.ctx, time.Duration(f.random.IntN(5000))*time.Millisecond) // replicas read the file every five seconds
	return func() {
		f.awaitSealKey(func(k api.Key) bool { return k.Fingerprint == key.Fingerprint() })
		write(next)
		f.awaitSealKey(func(k api.Key) bool { return len(k.Others) == 0 })
	}
}

func (t *trial) awaitSealKey(matches func(api.Key) bool) {
	t.await("the rotation", func() error {
		var all []api.Key
		err := t.nonVictims()[0].callAdmin(t.ctx, "/v1/keys", nil, &all)
		return expect(slices.ContainsFunc(all, func(k api.Key) bool {
			return k.Name == "seal" && matches(k) && len(k.WaitsFor) == 0
		}), "the keys are %+v (%v)", all, err)
	})
}
