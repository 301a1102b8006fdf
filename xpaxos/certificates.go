// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// finalityRule returns the finality rule for block certification (smr.Notary): a slot is final once all active replicas
// of one view have committed it in that view. The CONFIRM message of smr.Notary needs no digest, because all of these
// replicas sign every entry.
func (x *Replica) finalityRule() smr.Speculation {
	return smr.Speculation{
		Term: func() (uint64, protocols.Group, uint64) {
			if x.phase == changingView || x.epoch.awaitsState() || x.diskLoss.recovering() ||
				x.diskLoss.barredFrom(x.view) && x.group.Has(x.env.Self()) {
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
		Barrier: x.vouchBarrier, Persist: x.persistPeerEntries,
		RoundTrip: x.timing.roundTripMeter.Trip, Resend: x.opt.resendInterval, Timeout: x.opt.maxClientTimeout,
	}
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
