// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// speculation tells the notary when the history of a fast instance is final: see decision 22.
func (x *Replica) speculation() smr.Speculation {
	return smr.Speculation{
		Term: func() (uint64, protocols.Group, uint64) {
			if x.Stopped() || x.bars(x.number) || x.kindOf(x.number).Final {
				return x.number, nil, 0
			}
			return x.number, x.cfg.Replicas, x.lh.len()
		},
		At: func(position uint64) (protocols.Digest, uint64, bool) {
			if position < x.lh.start() {
				return protocols.Digest{}, 0, false
			}
			history, index := x.lh.at(position)
			return history, index, true
		},
		OnStall: func() { x.Stop(Panicked) },
		Resend:  x.opt.resend, Timeout: x.opt.clientMost,
	}
}

// finalize reports that all executed requests are final.
func (x *Replica) finalize() {
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: x.exec.Executed()})
	x.notary.Final(x.exec.Executed())
}
