// SPDX-License-Identifier: Apache-2.0

package xpaxos

import "github.com/edgebft/edgebft/protocols"

// maxDeferred bounds the messages in a deferredQueue.
const maxDeferred = 1024

// deferredQueue holds the messages of views that this replica has not reached or started, in order of arrival.
//
// Invariant: no sender exceeds an equal share of maxDeferred, so a Byzantine replica cannot crowd out other senders.
type deferredQueue struct {
	messages  []deferredMessage
	perSender []int // the number of queued messages, indexed by replica
}

// deferredMessage is a message that arrived before the replica could handle it.
type deferredMessage struct {
	envelope protocols.Envelope
	message  protocols.Message
	verdicts protocols.Verdicts
}

// add queues a message, or drops it if its sender has used up its share.
func (q *deferredQueue) add(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if q.perSender[e.From] < maxDeferred/len(q.perSender) {
		q.perSender[e.From]++
		q.messages = append(q.messages, deferredMessage{*e, m, v})
	}
}

// takeAll empties the queue and returns its messages.
func (q *deferredQueue) takeAll() []deferredMessage {
	messages := q.messages
	q.messages = nil
	clear(q.perSender)
	return messages
}

// acceptOrDefer reports whether a message of the given view can be handled now. If the view is over, the sender gets
// the SUSPECT chain. The message is deferred if it belongs to a later view, if needsNewView is set and the view change
// is incomplete, or if this replica will be active in the view once it has recovered from disk loss.
func (x *Replica) acceptOrDefer(
	e *protocols.Envelope, m protocols.Message, v protocols.Verdicts, view uint64, needsNewView bool,
) bool {
	x.detector.noteView(e.From, view)
	switch {
	case view < x.view:
		x.sendSuspectChainIfBehind(e.From, view)
		return false
	case view > x.view || x.diskLoss.joinsViewAfterRecovery(view) && x.group.Has(x.env.Self()) ||
		needsNewView && x.phase == changingView && x.active():
		x.deferred.add(e, m, v)
		if view > x.view {
			x.catchUp.statusMessagesDue = max(x.catchUp.statusMessagesDue, 1)
		}
		return false
	}
	return true
}

// handleDeferred retries all deferred messages.
func (x *Replica) handleDeferred() {
	held := x.deferred.takeAll()
	for i := range held {
		x.handle(&held[i].envelope, held[i].message, held[i].verdicts)
	}
}
