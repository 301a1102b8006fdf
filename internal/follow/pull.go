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
	// The requested size of a reply adapts within these bounds, so that a reply takes about a second to arrive.
	minReplyBytes = 16 << 10
	maxReplyBytes = 256 << 10
	// retryDelay is the base delay before the next PULL after a reply that brought no progress.
	retryDelay = 50 * time.Millisecond
	// maxFallbackTime is how long a fallback peer is used before the preferred peers are tried again.
	maxFallbackTime = 10 * time.Second
)

// upstream is the peer that blocks are pulled from. One PULL is outstanding at a time.
type upstream struct {
	peer            protocols.NodeID
	chosenAt        protocols.Time
	responsive      bool // the peer has answered since it was chosen
	mustSwitch      bool // the next PULL goes to another peer
	failedPeerCount int  // number of consecutive peers that failed

	call           call
	request        *Pull
	notBefore      protocols.Time
	abandonedCalls recentCalls
	timeout        time.Duration
	replyByteLimit uint32
}

// pull sends the next PULL if one is due.
func (f *Follower) pull() {
	u, overdue := &f.upstream, f.isOverdue()
	switch {
	case u.call.isOpen(), f.stateDiscarded, f.backlog.bytes >= backlogBytesToStopPulling:
		return
	case f.lag.gossipWait > 0 && !overdue:
		f.resetFailures()
		if len(f.lag.sightings) > 0 {
			f.wakeAt(f.lag.sightings[0].seenAt.Add(f.lag.gossipWait))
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
		u.notBefore = f.env.Now().Add(tickPeriod)
		f.tryCostlierSource()
		return
	}
	u.call = f.newCall(u.peer)
	u.request = &Pull{ID: u.call.id, Epoch: u.call.epoch, After: f.receivedPosition(), Limit: u.replyByteLimit}
	u.request.Wait = u.responsive && !overdue
	if f.lag.gossipWait > 0 {
		u.request.Until = f.lastOverduePosition()
	}
	f.cfg.Send(u.peer, u.request)
}

// shouldSwitchUpstream reports whether the next PULL goes to another peer. A follower that stays behind switches even
// if its upstream delivers some data, so that a peer cannot remain the upstream by sending blocks very slowly. The
// switch happens between two requests, so no download is wasted.
func (f *Follower) shouldSwitchUpstream(overdue bool) bool {
	u, p := &f.upstream, &f.peers
	tenure := f.since(u.chosenAt)
	return u.mustSwitch || !p.has(u.peer) || slices.Contains(p.tried, u.peer) || overdue && tenure >= defaultLagGrace ||
		tenure >= maxFallbackTime && len(p.preferred) > 0 && !slices.Contains(p.preferred, u.peer)
}

// switchUpstream chooses another upstream. Once all peers have been tried, they all become candidates again.
func (f *Follower) switchUpstream() {
	u, p := &f.upstream, &f.peers
	if u.peer != protocols.Nobody && !slices.Contains(p.tried, u.peer) {
		p.tried = append(p.tried, u.peer)
	}
	next := f.chooseUpstream()
	if next == protocols.Nobody {
		p.tried = nil
		f.transfer.endPass()
		next = f.chooseUpstream()
	}
	if next != u.peer {
		if u.responsive = false; u.peer != protocols.Nobody {
			f.status.Switches++
		}
	}
	u.peer, u.chosenAt, u.mustSwitch = next, f.env.Now(), false
}

func (f *Follower) onPullReply(c call, m protocols.WireMessage) {
	u := &f.upstream
	switch m := m.(type) {
	case *Blocks:
		// Switch away from a peer that delays blocks, even if it eventually delivers them all. Otherwise its slow
		// replies could keep raising the timeout.
		u.mustSwitch = u.mustSwitch || f.isOverdue() && f.since(c.sentAt) >= defaultLagGrace
		if !f.onBlocks(c.peer, m) {
			break
		}
		u.responsive = true
		f.noteAnyReply(c.peer, m.ContactAgeMS)
		progress := len(m.Pieces) > 0 && f.receivedPosition() > u.request.After
		if progress {
			f.noteContact(c.peer, m.ContactAgeMS)
		} else if f.isOverdue() {
			break
		}
		f.resetFailures()
		if !progress {
			u.notBefore = c.sentAt.Add(retryDelay)
		} else if m.Latest != nil || !u.request.Wait {
			u.adaptToReplyTime(f.since(c.sentAt), m.Latest != nil)
		} else { // the reply time includes the peer's wait for a new block, so do not let it raise the timeout
			u.timeout = min(u.timeout, u.timeoutAfter(f.since(c.sentAt)))
		}
		return
	case *Links:
		if f.onLinks(c, m) {
			return
		}
	case *Head: // the peer no longer has the next block
		if f.onLatestCertificate(c.peer, m.Latest) {
			f.noteAnyReply(c.peer, m.ContactAgeMS)
			f.lag.duePosition = max(f.lag.duePosition, m.Latest.Applied)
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
			f.reportSuspect(from, err)
			return false
		}
	}
	f.onLatestCertificate(from, m.Latest)
	return true
}

// onLateReply handles the reply to a PULL that has timed out. Such a reply shows that the link is slower than assumed,
// so the timeout is doubled.
func (f *Follower) onLateReply(c call, m protocols.WireMessage) {
	f.upstream.timeout = min(2*f.upstream.timeout, maxTimeout)
	switch m := m.(type) {
	case *Blocks:
		f.onBlocks(c.peer, m)
	case *Links:
		f.onLinks(c, m)
	}
}

// adaptToReplyTime adjusts the PULL timeout and the maximum reply size. took is the round-trip time of the last PULL,
// and full is true if its reply had the maximum size.
func (u *upstream) adaptToReplyTime(took time.Duration, full bool) {
	u.timeout = u.timeoutAfter(took)
	switch {
	case took > minTimeout:
		u.replyByteLimit = max(u.replyByteLimit/2, minReplyBytes)
	case took < minTimeout/2 && full:
		u.replyByteLimit = min(2*u.replyByteLimit, maxReplyBytes)
	}
}

func (u *upstream) timeoutAfter(took time.Duration) time.Duration {
	return min(max(u.timeout-u.timeout/8, 2*took, minTimeout), maxTimeout)
}

func (f *Follower) tickUpstream() {
	u := &f.upstream
	if !u.call.isOpen() {
		return
	}
	timeout := u.timeout
	if u.request.Wait {
		timeout += maxPullWait
	}
	if f.since(u.call.sentAt) > timeout {
		u.abandonedCalls.add(u.call)
		u.call, u.replyByteLimit = call{}, minReplyBytes
		f.onUpstreamFailure()
	}
}

// onUpstreamFailure abandons the upstream. The delay before the next attempt grows with the number of consecutive
// failures.
func (f *Follower) onUpstreamFailure() {
	u := &f.upstream
	delay := retryDelay * time.Duration(min(u.failedPeerCount, 4)*min(u.failedPeerCount, 4))
	u.failedPeerCount, u.responsive = u.failedPeerCount+1, false
	f.peers.tried = append(f.peers.tried, u.peer)
	if f.tryCostlierSource(); f.transfer.active {
		delay = peekPeriod
	}
	u.notBefore = f.env.Now().Add(delay)
}

// tryCostlierSource falls back to more expensive sources once enough peers have failed: first a state transfer from a
// peer, and then reading from the replicas.
func (f *Follower) tryCostlierSource() {
	tries := min(preferredPeersToTry, len(f.peers.preferred))
	if f.upstream.failedPeerCount >= tries {
		f.startTransfer()
	}
	if f.upstream.failedPeerCount >= tries+len(f.peers.fallback) && f.cfg.Reader && !f.transfer.active {
		f.startReader()
	}
}

// resetFailures clears the record of failed pulls, so that all peers become candidates again. It also stops any
// fallback to reading from the replicas, unless a discarded state must still be replaced.
func (f *Follower) resetFailures() {
	u, p := &f.upstream, &f.peers
	u.failedPeerCount, u.notBefore, p.tried, f.transfer.stateHolders = 0, 0, p.tried[:0], nil
	if f.cfg.Peers != nil && !f.stateDiscarded {
		f.stopReader()
	}
}

// reportRefusal emits an event that shows the operator why a peer refused a request.
func (f *Follower) reportRefusal(from protocols.NodeID, m *Refused) {
	f.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: from, Note: m.err().Error()})
}

func (m *Refused) err() error { return fmt.Errorf("refused by the upstream: %q", m.Reason) }
