// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// finalityRule returns the rule for block certification (smr.Notary), which doc.go explains under "Finality". CONFIRM
// needs no digest, because all active replicas sign every entry.
func (x *Replica) finalityRule() smr.Speculation {
	rule := smr.Speculation{
		Term: func() (uint64, protocols.Group, uint64) {
			if !x.mayFinalize() {
				return x.view, nil, 0
			}
			return x.view, x.group.Members, x.lastSlotCommittedInView()
		},
		At: func(seq uint64) (protocols.Digest, uint64, bool) {
			if s := x.log.slotAt(seq); s != nil {
				return protocols.Digest{}, s.executedCount, true
			}
			return protocols.Digest{}, x.log.stableRequestCount, true
		},
		OnStall: func() {
			if x.active() {
				x.suspect("an active replica does not confirm its commits", protocols.Nobody)
			}
		},
		Barrier:   x.vouchBarrier,
		RoundTrip: x.timing.roundTripMeter.Trip, Resend: x.opt.resendInterval, Timeout: x.opt.maxClientTimeout,
	}
	if x.singleFollower() {
		rule.Persist = x.persistPeerEntries
	}
	return rule
}

// mayFinalize reports whether this replica takes part in the exchange of CONFIRM. If its own log counts towards
// finality, it must be allowed to report that log in the next view change.
func (x *Replica) mayFinalize() bool {
	switch {
	case x.phase == changingView || x.epoch.awaitsState() || x.diskLoss.recovering():
		return false
	case x.group.Has(x.env.Self()):
		return x.active()
	}
	return !x.singleFollower() || !x.diskLoss.barredFrom(x.order.after(x.view, 1))
}

// persistPeerEntries logs an entry again and holds later messages until the sync, which covers all lazy records.
func (x *Replica) persistPeerEntries(seq uint64) {
	if s := x.log.slotAt(seq); s != nil && x.opt.logEnabled {
		x.env.Log(&CommittedRecord{Entry: *s.entry, Batches: x.log.batchList(s.entry.Digest)})
	}
}

// lastSlotCommittedInView returns the slot up to which this replica has executed entries of the current view.
func (x *Replica) lastSlotCommittedInView() uint64 {
	for _, s := range x.log.slots {
		if s.seq > x.log.lastCommitted || !s.executed || s.entry == nil || s.entry.View != x.view ||
			s.entry.Digest != s.executedDigest {
			return s.seq - 1
		}
	}
	return x.log.stable.Seq + uint64(len(x.log.slots))
}
