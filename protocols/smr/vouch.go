// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
)

// preparer is an Orderer that reports the highest slot which other replicas may have committed with its vote.
type preparer interface{ LastPrepared() uint64 }

// Barrier returns a function that reports whether the replica has executed all slots that are delivered by now. If the
// orderer has the method LastPrepared() uint64, these include the slots up to that one, and the orderer receives a
// local message so that it can limit the wait. It may ignore that message.
func (x *Replica) Barrier() (settled func() bool) {
	p, ok := x.orderer.(preparer)
	if !ok {
		return x.barrierAt(x.lastDeliveredSlot)
	}
	x.orderer.Receive(&protocols.Envelope{Local: true}, &vouch.Waiting{}, protocols.Verdicts{})
	return x.barrierAt(max(x.lastDeliveredSlot, p.LastPrepared()))
}

func (x *Replica) barrierAt(slot uint64) func() bool {
	return func() bool {
		if x.queue.len() > 0 {
			return x.queue.batches[x.queue.head].slot > slot
		}
		return x.lastDeliveredSlot >= slot
	}
}

// admitChallenge reports whether a node's CHALLENGE will be answered.
func (x *notary) admitChallenge(from protocols.NodeID) bool {
	return x.opt.Block > 0 && x.cfg.Readers.Index(from) >= 0 && x.challenges.Admit(x.env.Now(), from)
}

// answerChallenges sends VOUCH for the challenges that have settled. A replica whose epoch has ended cannot tell how far
// the next one has advanced.
func (x *notary) answerChallenges() {
	if x.challenges.Len() == 0 || x.epochEnded || x.exec.Ended() {
		return
	}
	position, epoch := x.exec.Executed(), uint64(0)
	if x.noOps.end == position { // surplus no-ops change nothing, and no block may ever contain them
		position = x.noOps.after
	}
	if x.reconfig != nil {
		epoch = x.reconfig.Epoch
	}
	auth := x.env.Auth()
	x.challenges.Release(func(reader protocols.NodeID, nonce protocols.Digest) {
		signature := auth.Sign(TagCertify, vouch.Statement(auth, epoch, position, nonce))
		x.env.Send(reader, &vouch.Vouch{Nonce: nonce, Position: position, Signature: signature})
	})
}

// onChallenge handles CHALLENGE. Flush answers it.
func (n *Notary) onChallenge(from protocols.NodeID, m *vouch.Challenge) {
	if !n.admitChallenge(from) {
		return
	}
	settled := func() bool { return true }
	if n.protocol.Barrier != nil {
		settled = n.protocol.Barrier()
	}
	n.challenges.Add(from, m.Nonce, settled)
}
