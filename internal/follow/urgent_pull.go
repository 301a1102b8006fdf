// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// urgentPullTimeout is how long the follower waits for the reply to an urgent PULL before it asks the next source.
const urgentPullTimeout = 500 * time.Millisecond

// urgentPull tracks the PULLs that fetch blocks directly from the peers next to the validators (Config.Sources) while a
// read is waiting for a fresher state. Gossip would need several rounds to deliver those blocks. A Byzantine validator
// can inflate the target position, so a failed PULL is not held against any peer.
type urgentPull struct {
	challenge   *challenge // the latest urgent challenge with a proof, or nil
	sourceIndex int        // index in Config.Sources
	call        call
	notBefore   protocols.Time
}

func (f *Follower) pullUrgently() {
	u := &f.urgentPull
	if c := u.challenge; c == nil || f.lag.gossipWait == 0 || f.cfg.Sources == nil || c.bestProofPosition <= f.receivedPosition() ||
		f.since(c.createdAt) >= proofTimeout {
		u.challenge = nil
		return
	}
	if sources := f.cfg.Sources(); len(sources) > 0 && f.backlog.bytes < backlogBytesToStopPulling &&
		f.env.Now() >= u.notBefore {
		if u.notBefore > 0 { // the last PULL returned no blocks, so try the next source
			u.sourceIndex++
		}
		u.call = f.newCall(sources[(int(f.env.Self())+u.sourceIndex)%len(sources)])
		u.notBefore = f.env.Now().Add(urgentPullTimeout)
		f.peers.peeks.add(u.call)
		f.cfg.Send(u.call.peer, &Pull{
			ID: u.call.id, Epoch: u.call.epoch, After: f.receivedPosition(), Limit: f.upstream.replyByteLimit, Wait: true,
		})
	}
	if f.env.Now() < u.notBefore {
		f.wakeAt(u.notBefore)
	}
}

// onUrgentBlocks handles the reply to an urgent PULL.
func (f *Follower) onUrgentBlocks(c call, m *Blocks) {
	before := f.receivedPosition()
	if f.onBlocks(c.peer, m) && f.receivedPosition() > before && c.sentAt == f.urgentPull.call.sentAt {
		f.urgentPull.notBefore = 0
	}
}
