// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// The timeout of a request doubles when a reply comes too late, and decays when replies are quick.
	minTimeout = 2 * time.Second
	maxTimeout = 64 * time.Second
	// The size of a reply adapts so that it takes about a second.
	minReplyBytes = 16 << 10
	maxReplyBytes = 256 << 10
	// retryDelay is the unit of the delay after a reply without progress.
	retryDelay = 50 * time.Millisecond
	// maxFallbackTime is how long a fallback peer is used before the preferred peers are tried again.
	maxFallbackTime = 10 * time.Second
)

// upstream is the peer that blocks are pulled from. One PULL is outstanding at a time.
type upstream struct {
	peer       protocols.NodeID
	chosen     protocols.Time
	responsive bool // the peer has answered since it was chosen
	leave      bool // the next PULL goes to another peer
	failures   int  // number of consecutive peers that failed

	call      call
	request   *Pull
	notBefore protocols.Time
	abandoned recentCalls
	timeout   time.Duration
	limit     uint32
}

// pull sends the next PULL if one is due.
func (f *Follower) pull() {
	u, overdue := &f.upstream, f.overdue()
	switch {
	case u.call.open(), f.discarded, f.backlog.bytes >= pullBacklog:
		return
	case f.lag.gossipWait > 0 && !overdue:
		f.resetFailures()
		if len(f.lag.sightings) > 0 {
			f.wakeAt(f.lag.sightings[0].seen.Add(f.lag.gossipWait))
		}
		return
	case f.env.Now() < u.notBefore:
		f.wakeAt(u.notBefore)
		return
	}
	if f.shouldSwitchUpstream(overdue) {
		f.switchUpstream()
	}
	if u.peer == protocols.Nobody {
		u.notBefore = f.env.Now().Add(tick)
		f.escalate()
		return
	}
	u.call = f.newCall(u.peer)
	u.request = &Pull{ID: u.call.id, Epoch: u.call.epoch, After: f.position(), Limit: u.limit}
	u.request.Wait = u.responsive && !overdue
	if f.lag.gossipWait > 0 {
		u.request.Until = f.lastOverdue()
	}
	f.cfg.Send(u.peer, u.request)
}

// shouldSwitchUpstream reports whether the next PULL goes to another peer. A follower that stays behind switches even
// if its upstream delivers some data, so a peer cannot retain it by trickling blocks. Switching between two requests
// wastes no download.
func (f *Follower) shouldSwitchUpstream(overdue bool) bool {
	u, p := &f.upstream, &f.peers
	tenure := f.since(u.chosen)
	return u.leave || !p.has(u.peer) || slices.Contains(p.tried, u.peer) || overdue && tenure >= defaultLagGrace ||
		tenure >= maxFallbackTime && len(p.preferred) > 0 && !slices.Contains(p.preferred, u.peer)
}

// switchUpstream chooses another upstream. When all peers have been tried, a new pass begins.
func (f *Follower) switchUpstream() {
	u, p := &f.upstream, &f.peers
	if u.peer != protocols.Nobody && !slices.Contains(p.tried, u.peer) {
		p.tried = append(p.tried, u.peer)
	}
	next := f.choose()
	if next == protocols.Nobody {
		p.tried = nil
		f.transfer.endPass()
		next = f.choose()
	}
	if next != u.peer {
		if u.responsive = false; u.peer != protocols.Nobody {
			f.status.Switches++
		}
	}
	u.peer, u.chosen, u.leave = next, f.env.Now(), false
}

func (f *Follower) onPullReply(c call, m protocols.WireMessage) {
	u := &f.upstream
	switch m := m.(type) {
	case *Blocks:
		// Leave a peer that delays blocks even if it then delivers them all. Otherwise it could keep raising the timeout.
		u.leave = u.leave || f.overdue() && f.since(c.sent) >= defaultLagGrace
		if !f.onBlocks(c.peer, m) {
			break
		}
		u.responsive = true
		f.noteAnswer(c.peer, m.ContactAgeMS)
		progress := len(m.Pieces) > 0 && f.position() > u.request.After
		if progress {
			f.noteContact(c.peer, m.ContactAgeMS)
		} else if f.overdue() {
			break
		}
		f.resetFailures()
		if !progress {
			u.notBefore = c.sent.Add(retryDelay)
		} else if m.Latest != nil || !u.request.Wait {
			u.adapt(f.since(c.sent), m.Latest != nil)
		} else { // the time includes the wait for a block, so it can only shorten the timeout
			u.timeout = min(u.timeout, u.timeoutAfter(f.since(c.sent)))
		}
		return
	case *Links:
		if f.onLinks(c, m) {
			return
		}
	case *Head: // the peer no longer has the next block
		if f.onLatest(c.peer, m.Latest) {
			f.noteAnswer(c.peer, m.ContactAgeMS)
			f.lag.due = max(f.lag.due, m.Latest.Applied)
			if m.HasState {
				f.transfer.addHolder(c.peer)
			}
		}
	case *Refused:
		f.reportRefusal(c.peer, m)
	}
	f.onUpstreamFailure()
}

// onBlocks adds the pieces of a reply, and reports whether all were valid.
func (f *Follower) onBlocks(from protocols.NodeID, m *Blocks) bool {
	for _, piece := range m.Pieces {
		if err := f.addEncoded(piece.Bytes, &f.status.Pulled); err != nil {
			f.suspect(from, err)
			return false
		}
	}
	f.onLatest(from, m.Latest)
	return true
}

// onLateReply handles the reply to a PULL that timed out. The link is slower than assumed.
func (f *Follower) onLateReply(c call, m protocols.WireMessage) {
	f.upstream.timeout = min(2*f.upstream.timeout, maxTimeout)
	switch m := m.(type) {
	case *Blocks:
		f.onBlocks(c.peer, m)
	case *Links:
		f.onLinks(c, m)
	}
}

// adapt adjusts the timeout and the size of replies to the time that a reply took. full is true if the size limited it.
func (u *upstream) adapt(took time.Duration, full bool) {
	u.timeout = u.timeoutAfter(took)
	switch {
	case took > minTimeout:
		u.limit = max(u.limit/2, minReplyBytes)
	case took < minTimeout/2 && full:
		u.limit = min(2*u.limit, maxReplyBytes)
	}
}

func (u *upstream) timeoutAfter(took time.Duration) time.Duration {
	return min(max(u.timeout-u.timeout/8, 2*took, minTimeout), maxTimeout)
}

func (f *Follower) tickUpstream() {
	u := &f.upstream
	if !u.call.open() {
		return
	}
	timeout := u.timeout
	if u.request.Wait {
		timeout += maxPark
	}
	if f.since(u.call.sent) > timeout {
		u.abandoned.add(u.call)
		u.call, u.limit = call{}, minReplyBytes
		f.onUpstreamFailure()
	}
}

// onUpstreamFailure abandons the upstream. The delay before the next attempt grows with the number of consecutive
// failures.
func (f *Follower) onUpstreamFailure() {
	u := &f.upstream
	delay := retryDelay * time.Duration(min(u.failures, 4)*min(u.failures, 4))
	u.failures, u.responsive = u.failures+1, false
	f.peers.tried = append(f.peers.tried, u.peer)
	if f.escalate(); f.transfer.active {
		delay = peekPeriod
	}
	u.notBefore = f.env.Now().Add(delay)
}

// escalate turns to the costlier sources once enough peers have failed: a peer's state, and then the replicas.
func (f *Follower) escalate() {
	tries := min(preferredTries, len(f.peers.preferred))
	if f.upstream.failures >= tries {
		f.startTransfer()
	}
	if f.upstream.failures >= tries+len(f.peers.fallback) && f.cfg.Reader && !f.transfer.active {
		f.startReader()
	}
}

// resetFailures ends a series of failures.
func (f *Follower) resetFailures() {
	u, p := &f.upstream, &f.peers
	u.failures, u.notBefore, p.tried, f.transfer.holders = 0, 0, p.tried[:0], nil
	if f.cfg.Peers != nil && !f.discarded {
		f.stopReader()
	}
}

// reportRefusal emits a peer's refusal for the operator.
func (f *Follower) reportRefusal(from protocols.NodeID, m *Refused) {
	f.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: from, Note: m.err().Error()})
}

func (m *Refused) err() error { return fmt.Errorf("refused by the upstream: %q", m.Reason) }
