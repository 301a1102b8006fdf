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

// inquiryTicks is how long a follower waits for later links after it has asked its last peer.
const inquiryTicks = 3

var errDiscarded = errors.New("the state may have been forged with retired keys; it was discarded and is being fetched again")

// mismatch is a certified block that the Machine has rejected. Before the follower stops for good, it asks all its
// peers, or else the replicas, whether the block's epoch has ended.
type mismatch struct {
	certificate *smr.Certificate
	err         error
	unasked     protocols.Group
	ticks       int // since the last peer was asked
}

// Confirmed returns an error if retired keys could have forged the state. Such a state must not be read. Replaying the
// blocks of past epochs is safe, because the first root that current validators certify confirms or refutes them all.
func (f *Follower) Confirmed() error {
	switch {
	case f.discarded:
		return errDiscarded
	case f.mismatch != nil:
		return f.mismatch.err
	case f.at.Applied == 0:
		return nil
	}
	return f.trail.Current(f.at)
}

// onMismatch handles a certified block that does not lead from the state to its root.
func (f *Follower) onMismatch(c *smr.Certificate, err error) {
	switch {
	case f.forgeable(c):
		f.discard(fmt.Errorf("block %d does not follow from state %d", c.Applied, f.at.Applied))
	case f.cfg.Reconfigurable:
		f.halt()
		f.upstream.call = call{}
		f.mismatch = &mismatch{certificate: c, err: err, unasked: slices.Concat(f.peers.fallback, f.peers.preferred)}
	default:
		f.stop(c, err)
	}
}

// forgeable reports whether retired keys could have signed the state, or any piece of the next block.
func (f *Follower) forgeable(next *smr.Certificate) bool {
	return f.at.Applied > 0 && f.trail.Current(f.at) != nil || f.trail.Current(next) != nil || f.at.Applied < f.retiredUntil
}

func (f *Follower) tickMismatch() {
	m := f.mismatch
	if m == nil {
		return
	}
	if f.cfg.Peers == nil {
		for _, replica := range f.trail.Record().Group() {
			f.outer.Sub(epoch.Path).Send(replica, f.trail.Ask())
		}
	}
	n := min(len(m.unasked), len(f.peers.peeks)/2)
	for _, peer := range m.unasked[:n] {
		f.peek(peer)
	}
	if m.unasked = m.unasked[n:]; n > 0 {
		return
	}
	if m.ticks++; m.ticks == inquiryTicks {
		f.mismatch = nil
		f.stop(m.certificate, m.err)
	}
}

// recheck drops the state or pieces that newly learned links prove false. ended is the epoch that was the latest until
// now.
func (f *Follower) recheck(ended uint64) {
	end := f.links[ended].Applied
	if f.mismatch != nil { // an earlier piece of the rejected block may have had other signers than its last one
		f.retiredUntil = max(f.retiredUntil, end)
	}
	switch {
	case f.at.Epoch < f.epoch() && f.at.Applied > f.links[f.at.Epoch].Applied:
		f.discard(fmt.Errorf("state %d lies beyond the end of epoch %d", f.at.Applied, f.at.Epoch))
	case f.mismatch != nil && f.forgeable(f.mismatch.certificate):
		f.onMismatch(f.mismatch.certificate, f.mismatch.err)
	case f.status.Head > max(end, f.at.Applied):
		f.dropUnapplied()
	case len(f.next.requests) > 0 || len(f.next.waiting) > 0 || len(f.backlog.blocks) > 0:
		f.retiredUntil = end // their signers may have retired since they were verified
	}
}

// dropUnapplied drops all certificates and pieces beyond the state.
func (f *Follower) dropUnapplied() {
	f.next, f.backlog, f.lag = assembly{}, backlog{}, lag{gossipWait: f.lag.gossipWait}
	f.status.Head = f.at.Applied
}

// discard returns to the genesis. A follower with a Machine then ignores blocks until it has adopted a state that
// current validators certified, so the forgery cannot be repeated. The sender is not reported as a suspect, because it
// may be a correct peer that was itself deceived.
func (f *Follower) discard(cause error) {
	f.halt()
	f.stopped, f.mismatch, f.upstream.call = false, nil, call{}
	f.at, f.store = new(smr.Certificate), store{}
	f.server.snapshot.release()
	f.dropUnapplied()
	f.status.Discarded++
	f.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: fmt.Sprintf("%v: %v", cause, errDiscarded)})
	if m := f.cfg.Machine; m != nil {
		f.discarded = true
		if err := m.Adopt(f.at, f.cfg.Config(f.cfg.Founding).NewApplication()); err != nil {
			f.stop(f.at, err)
		}
	}
	if f.cfg.Reader || f.cfg.Peers == nil {
		f.startReader()
	}
}

// tickDiscarded asks the peers in turn for a state. A follower that reads from the replicas gets it from them instead.
func (f *Follower) tickDiscarded() {
	if t := &f.transfer; f.discarded && f.reader == nil {
		t.endPass()
		peers := slices.Concat(f.peers.preferred, f.peers.fallback)
		for _, i := range f.env.Rand().Perm(len(peers)) {
			t.addHolder(peers[i])
		}
		f.startTransfer()
	}
}

// admitState returns an error if a state with a valid certificate must not be adopted.
func (f *Follower) admitState(c *smr.Certificate) error {
	if f.discarded {
		return f.trail.Current(c)
	}
	return nil
}
