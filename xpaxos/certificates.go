// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// speculation tells the notary when slots are final: once all active replicas of one view have committed them in that
// view. CONFIRM needs no digest, because every entry is signed by all of them.
func (x *Replica) speculation() smr.Speculation {
	return smr.Speculation{
		Term: func() (uint64, protocols.Group, uint64) {
			if x.phase == changing || x.awaits() || x.lost.partly() || x.lost.bars(x.view) && x.group.Has(x.env.Self()) {
				return x.view, nil, 0
			}
			return x.view, x.group.Members, x.committedInView()
		},
		At: func(seq uint64) (protocols.Digest, uint64, bool) {
			if s := x.at(seq); s != nil {
				return protocols.Digest{}, s.index, true
			}
			return protocols.Digest{}, x.baseIndex, true
		},
		OnStall: func() {
			if x.active() {
				x.suspect("an active replica does not confirm its commits", protocols.Nobody)
			}
		},
		RoundTrip: x.meter.Trip, Resend: x.opt.resend, Timeout: x.opt.clientMost,
	}
}

// committedInView returns the slot up to which this replica has executed entries of the current view.
func (x *Replica) committedInView() uint64 {
	for _, s := range x.log {
		if s.seq > x.committed || !s.ran || s.entry == nil || s.entry.View != x.view || s.entry.Digest != s.did {
			return s.seq - 1
		}
	}
	return x.base.Seq + uint64(len(x.log))
}
