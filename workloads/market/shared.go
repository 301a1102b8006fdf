// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/protocols"
)

// NewShared returns a constructor of applications for the replicas of a simulation. The applications share their work:
// an operation that several replicas apply in the same state is executed only once. All the applications begin in the
// given state, of which NewShared takes ownership. They must all be used from one goroutine.
//
// Each application behaves like a State, including its signature checks and snapshots. Only Root differs: it is derived
// from the sum of the digests of all rows, each computed with h. Equal roots still mean equal states, but Merkle proofs
// do not verify against these roots.
func NewShared(first *State, h protocols.Hasher) func() protocols.Application {
	return newSharedExecution(first, h, maxReplicaLagOps).newReplica
}

// maxReplicaLagOps is the number of operations by which a replica may lag and still reuse the results of other
// replicas.
const maxReplicaLagOps = 1 << 14

// sharedReplica is one replica's position in a sharedExecution. It holds no rows.
type sharedReplica struct {
	exec *sharedExecution
	// unreleasedNodes has the states from the last released version to the current version.
	unreleasedNodes []*historyNode
}

func (x *sharedExecution) newReplica() protocols.Application {
	return &sharedReplica{x, []*historyNode{x.initialNode}}
}

func (r *sharedReplica) current() *historyNode { return r.unreleasedNodes[len(r.unreleasedNodes)-1] }

// Checks implements protocols.Application.
func (r *sharedReplica) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	return r.exec.checks(dst, r.current(), op)
}

// Apply implements protocols.Application.
func (r *sharedReplica) Apply(op []byte, verify protocols.Verify) []byte {
	n := r.exec.apply(r.current(), op, verify)
	r.unreleasedNodes = append(r.unreleasedNodes, n)
	return n.result
}

// Query implements protocols.Application.
func (r *sharedReplica) Query(q []byte) []byte {
	if bytes.Equal(q, NewQuery(QueryClock)) {
		return r.exec.queryClock(r.current(), q)
	}
	return r.exec.checkOut(r.current()).Query(q)
}

// queryClock answers q, the query of the clock, in the state of node n. A portal reads the clock after every tick while
// it lags behind the replicas, so a rollback of the working copy would execute all bundles in flight twice.
func (x *sharedExecution) queryClock(n *historyNode, q []byte) []byte {
	w := x.copyForChecks(n)
	defer rewindRow(w.clock, 0, n.version)()
	answer := w.Query(q)
	header := answerHeader{status: answer[0], version: n.version}
	out := codec{isEncoding: true}
	header.encodeOrDecode(&out)
	copy(answer, out.b)
	return answer
}

// Audit implements protocols.Auditor.
func (r *sharedReplica) Audit() error { return r.exec.checkOut(r.current()).Audit() }

// MeasureState is like [State.MeasureState], for the replica's current state.
func (r *sharedReplica) MeasureState() usage.Report {
	return r.exec.checkOut(r.current()).MeasureState()
}

// CoalescesBlocks is like [State.CoalescesBlocks], for the replica's current state.
func (r *sharedReplica) CoalescesBlocks() bool {
	return r.current().signingContext.rules >= batchVerificationVersion
}

// LastTick is like [State.LastTick], for the replica's current state.
func (r *sharedReplica) LastTick() LastTick { return r.current().lastTick }

// Version implements protocols.Application.
func (r *sharedReplica) Version() uint64 { return r.current().version }

// Root implements protocols.Application.
func (r *sharedReplica) Root() protocols.Digest { return r.current().rows.digest() }

// Rollback implements protocols.Application.
func (r *sharedReplica) Rollback(v uint64) error {
	floor := r.unreleasedNodes[0].version
	if err := checkRollback(v, floor, r.Version()); err != nil {
		return err
	}
	r.unreleasedNodes = slices.Delete(r.unreleasedNodes, int(v-floor)+1, len(r.unreleasedNodes))
	return nil
}

// Release implements protocols.Application.
func (r *sharedReplica) Release(v uint64) {
	if floor := r.unreleasedNodes[0].version; v > floor {
		r.unreleasedNodes = slices.Delete(r.unreleasedNodes, 0, int(min(v, r.Version())-floor))
	}
}

// deferringWriter is a writer that accepts a function to encode a snapshot later, instead of the snapshot's bytes. The
// writers of smr.Executor implement this interface.
type deferringWriter interface {
	WriteDeferred(size int, write func(io.Writer) error, zeros func(n int) []byte) error
}

// Snapshot implements protocols.Application. If w allows it, the state is encoded only when the snapshot is read.
func (r *sharedReplica) Snapshot(w io.Writer) error {
	x, n := r.exec, r.current()
	write := func(w io.Writer) error { return x.writeSnapshot(w, n) }
	if d, ok := w.(deferringWriter); ok {
		return d.WriteDeferred(n.snapshotSize(), write, x.zeroBytes)
	}
	return write(w)
}

// Restore implements protocols.Application. The snapshot is decoded and verified as by State.Restore.
func (r *sharedReplica) Restore(from io.Reader) error {
	s := newState(r.exec.initialNode.base.config)
	if err := s.Restore(from); err != nil {
		return err
	}
	r.unreleasedNodes = []*historyNode{r.exec.newBaseNode(s)}
	return nil
}

// writeSnapshot encodes a state. It caches the last encoding, because several replicas may serve the same checkpoint.
func (x *sharedExecution) writeSnapshot(w io.Writer, n *historyNode) error {
	if x.snapshot == nil || x.snapshotID != n.stateID {
		b := bytes.NewBuffer(make([]byte, 0, n.snapshotSize()))
		if err := x.checkOut(n).Snapshot(b); err != nil {
			return fmt.Errorf("shared execution: %w", err)
		}
		x.snapshot, x.snapshotID = b.Bytes(), n.stateID
	}
	_, err := w.Write(x.snapshot)
	return err
}

// zeroBytes returns n zero bytes, which are read-only.
func (x *sharedExecution) zeroBytes(n int) []byte {
	if n > len(x.zeros) {
		x.zeros = make([]byte, n+n/2)
	}
	return x.zeros[:n:n]
}
