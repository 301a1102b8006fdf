// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"fmt"
	"math"

	"github.com/edgebft/edgebft/protocols"
)

// loadInheritedState loads the state of another cluster (protocols.Config.Inherited): its application, client table and
// position in the history. Slot numbers restart. It reports whether it succeeded.
func (x *notary) loadInheritedState() bool {
	stored, digest, err := x.cfg.Inherited()
	if err == nil {
		err = x.exec.RestoreFrom(&State{stored: stored}, digest)
		x.exec.stateEpochRecord = nil // the other cluster's epoch does not apply here
		stored.Release()
	}
	if err != nil {
		x.env.Emit(protocols.Event{
			Kind: protocols.EventUnfit,
			Note: fmt.Sprintf("the backup's state cannot be restored: %v", err),
		})
	}
	return err == nil
}

// Export returns the current state of a stopped replica, with a certificate that only this replica has signed. Its Root
// is zero, because the state may not be final.
func (x *Executor) Export() (*Certificate, []byte, error) {
	c, auth := &Certificate{Applied: x.executedCount, Signers: []protocols.NodeID{x.env.Self()}}, x.env.Auth()
	c.State, _ = x.Digest()
	c.Signatures = [][]byte{auth.Sign(TagCertify, c.Digest(auth))}
	state, err := x.Snapshot()
	return c, state, err
}

// Revive returns an executor restored from a copy of a replica's state, which must have the given checkpoint digest. It
// needs no host, and is for verifying or reading the copy. outstanding is the protocol's Entry.Outstanding. The state
// is read once, sequentially, and the caller retains ownership.
func Revive(auth protocols.Auth, cfg *protocols.Config, outstanding int, state protocols.State, digest protocols.Digest) (*Executor, error) {
	x := NewExecutor(&hostlessEnv{auth: auth}, cfg.NewApplication, repliesPerClientForDecoding(outstanding), false, uint64(cfg.Options.Int("block")))
	if err := x.RestoreFrom(&State{stored: state}, digest); err != nil {
		return nil, err
	}
	return x, nil
}

// repliesPerClientForDecoding returns the number of cached replies per client to configure in an executor that only
// decodes snapshots. The cluster's exact setting is not needed, because the client table has just two digest formats:
// one for a single reply per client, and one for any larger number.
func repliesPerClientForDecoding(outstanding int) int {
	if outstanding > 1 {
		return math.MaxInt32
	}
	return 1
}

// hostlessEnv is the Env of an executor without a host.
type hostlessEnv struct {
	protocols.Env
	auth protocols.Auth
}

// Auth implements protocols.Env.
func (a *hostlessEnv) Auth() protocols.Auth { return a.auth }

// NewState implements protocols.StateEnv: there is no disk.
func (*hostlessEnv) NewState() protocols.State { return nil }

// Emit implements protocols.Env.
func (*hostlessEnv) Emit(protocols.Event) {}
