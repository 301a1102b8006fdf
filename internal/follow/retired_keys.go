// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// After the Machine has rejected a certified block, the follower asks its peers whether that block's epoch has ended.
// inquiryTimeoutTicks is the number of ticks to wait for an answer after the last peer was asked.
const inquiryTimeoutTicks = 3

var errDiscarded = errors.New("the state may have been forged with retired keys; it was discarded and is being fetched again")

// rootMismatch records a certified block that the Machine has rejected. Normally the follower must then stop
// permanently. However, the block may have been forged with the keys of retired validators. The follower therefore
// first asks whether the block's epoch has ended. It asks all its peers or, if it has none, the replicas.
type rootMismatch struct {
	certificate  *smr.Certificate
	err          error
	unaskedPeers protocols.Group
	ticksWaited  int // ticks since the last peer was asked for new epochs
}

// Confirmed returns an error if the state could have been forged with the keys of retired validators. Such a state must
// not be read. The follower may still replay the blocks of past epochs. The first state root that current validators
// have certified then shows whether all those blocks were authentic.
func (f *Follower) Confirmed() error {
	switch {
	case f.stateDiscarded:
		return errDiscarded
	case f.mismatch != nil:
		return f.mismatch.err
	case f.stateCert.Applied == 0:
		return nil
	}
	return f.trail.Current(f.stateCert)
}

// onMismatch handles a certified block whose execution did not produce the certified root.
func (f *Follower) onMismatch(c *smr.Certificate, err error) {
	switch {
	case f.mayBeForged(c):
		f.discardState(fmt.Errorf("block %d does not follow from state %d", c.Applied, f.stateCert.Applied))
	case f.cfg.Reconfigurable:
		f.suspend()
		f.upstream.call = call{}
		f.mismatch = &rootMismatch{certificate: c, err: err, unaskedPeers: slices.Concat(f.peers.fallback, f.peers.preferred)}
	default:
		f.stopOnDivergence(c, err)
	}
}

// mayBeForged reports whether retired keys could have signed the state, or any piece of the next block.
func (f *Follower) mayBeForged(next *smr.Certificate) bool {
	return f.stateCert.Applied > 0 && f.trail.Current(f.stateCert) != nil || f.trail.Current(next) != nil ||
		f.stateCert.Applied < f.forgeableUpTo
}

func (f *Follower) tickMismatch() {
	m := f.mismatch
	if m == nil {
		return
	}
	if f.cfg.Peers == nil {
		for _, replica := range f.trail.Record().Group() {
			f.outerEnv.Sub(epoch.Path).Send(replica, f.trail.Ask())
		}
	}
	n := min(len(m.unaskedPeers), len(f.peers.peeks)/2)
	for _, peer := range m.unaskedPeers[:n] {
		f.peek(peer)
	}
	if m.unaskedPeers = m.unaskedPeers[n:]; n > 0 {
		return
	}
	if m.ticksWaited++; m.ticksWaited == inquiryTimeoutTicks {
		f.mismatch = nil
		f.stopOnDivergence(m.certificate, m.err)
	}
}

// recheckAfterEpoch discards the state or the buffered pieces if new epoch links show that they were forged. Its
// argument is the follower's epoch before those links arrived.
func (f *Follower) recheckAfterEpoch(ended uint64) {
	end := f.links[ended].Applied
	if f.mismatch != nil { // the rejected block's pieces may have different signers, so any piece may be forged
		f.forgeableUpTo = max(f.forgeableUpTo, end)
	}
	switch {
	case f.stateCert.Epoch < f.epoch() && f.stateCert.Applied > f.links[f.stateCert.Epoch].Applied:
		f.discardState(fmt.Errorf("state %d lies beyond the end of epoch %d", f.stateCert.Applied, f.stateCert.Epoch))
	case f.mismatch != nil && f.mayBeForged(f.mismatch.certificate):
		f.onMismatch(f.mismatch.certificate, f.mismatch.err)
	case f.status.Head > max(end, f.stateCert.Applied):
		f.dropUnapplied()
	case len(f.nextBlock.requests) > 0 || len(f.nextBlock.waitingPieces) > 0 || len(f.backlog.blocks) > 0:
		f.forgeableUpTo = end // the buffered pieces may be signed by validators that have just retired
	}
}

// dropUnapplied drops all certificates and pieces that have not been applied to the state.
func (f *Follower) dropUnapplied() {
	f.nextBlock, f.backlog, f.lag = blockAssembly{}, backlog{}, lagTracker{gossipWait: f.lag.gossipWait}
	f.status.Head = f.stateCert.Applied
}

// discardState resets a possibly forged state to the genesis. A follower with a Machine then ignores blocks until it
// has adopted a state that current validators certified, so the same forged blocks cannot be applied again. The sender
// is not reported as a suspect, because it may be a correct peer that was itself deceived.
func (f *Follower) discardState(cause error) {
	f.suspend()
	f.stopped, f.mismatch, f.upstream.call = false, nil, call{}
	f.stateCert, f.store = new(smr.Certificate), pieceStore{}
	f.server.snapshot.release()
	f.dropUnapplied()
	f.status.Discarded++
	f.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: fmt.Sprintf("%v: %v", cause, errDiscarded)})
	if m := f.cfg.Machine; m != nil {
		f.stateDiscarded = true
		if err := m.Adopt(f.stateCert, f.cfg.Config(f.cfg.Founding).NewApplication()); err != nil {
			f.stopOnDivergence(f.stateCert, err)
		}
	}
	if f.cfg.Reader || f.cfg.Peers == nil {
		f.startReader()
	}
}

// tickDiscardedState asks the peers in turn for a state to replace the discarded state. It does nothing if the follower
// is already fetching a state from the replicas.
func (f *Follower) tickDiscardedState() {
	if t := &f.transfer; f.stateDiscarded && f.reader == nil {
		t.endPass()
		peers := slices.Concat(f.peers.preferred, f.peers.fallback)
		for _, i := range f.env.Rand().Perm(len(peers)) {
			t.addHolder(peers[i])
		}
		f.startTransfer()
	}
}

// admitState returns an error if the follower must not adopt the state that c certifies. After discarding a possibly
// forged state, the follower accepts only a state that current validators have certified. c must already have been
// verified.
func (f *Follower) admitState(c *smr.Certificate) error {
	if f.stateDiscarded {
		return f.trail.Current(c)
	}
	return nil
}
