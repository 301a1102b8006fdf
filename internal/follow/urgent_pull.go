// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// urgentPullTimeout is how long an urgent PULL may stay unanswered before the next source gets one.
const urgentPullTimeout = 500 * time.Millisecond

// urgentPull is the state for fetching blocks directly from the source agents while a read waits for them, because
// gossip needs several rounds. A Byzantine validator can inflate the target position, so no peer is blamed for a
// failure.
type urgentPull struct {
	challenge *challenge // the latest urgent challenge with a proof, or nil
	source    int        // index in Config.Sources
	call      call
	notBefore protocols.Time
}

func (f *Follower) pullUrgently() {
	u := &f.urgentPull
	if c := u.challenge; c == nil || f.lag.gossipWait == 0 || f.cfg.Sources == nil || c.position <= f.position() ||
		f.since(c.created) >= proofTimeout {
		u.challenge = nil
		return
	}
	if sources := f.cfg.Sources(); len(sources) > 0 && f.backlog.bytes < pullBacklog && f.env.Now() >= u.notBefore {
		if u.notBefore > 0 { // the last request brought nothing
			u.source++
		}
		u.call = f.newCall(sources[(int(f.env.Self())+u.source)%len(sources)])
		u.notBefore = f.env.Now().Add(urgentPullTimeout)
		f.peers.peeks.add(u.call)
		f.cfg.Send(u.call.peer, &Pull{
			ID: u.call.id, Epoch: u.call.epoch, After: f.position(), Limit: f.upstream.limit, Wait: true,
		})
	}
	if f.env.Now() < u.notBefore {
		f.wakeAt(u.notBefore)
	}
}

// onUrgentBlocks handles the reply to an urgent PULL.
func (f *Follower) onUrgentBlocks(c call, m *Blocks) {
	before := f.position()
	if f.onBlocks(c.peer, m) && f.position() > before && c.sent == f.urgentPull.call.sent {
		f.urgentPull.notBefore = 0
	}
}
