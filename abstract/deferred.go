// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// deferredInput holds the messages that wait for an instance to start, or for room in the history or the pipeline. Both
// queues are bounded. They drop messages when full, which is as safe as a loss in the network.
type deferredInput struct {
	requests requestQueue      // REQs from clients
	messages []deferredMessage // messages from replicas, at most maxDeferredMessages
}

const maxDeferredMessages = 4096

func (d *deferredInput) len() int { return len(d.messages) + d.requests.len() }

// deferredMessage is a received message that the replica cannot handle yet.
type deferredMessage struct {
	envelope protocols.Envelope
	message  protocols.Message
	verdicts protocols.Verdicts
}

// add queues a message for retryDeferred, or drops it if the queue is full.
func (d *deferredInput) add(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if _, ok := m.(*Req); ok {
		d.requests.add(deferredMessage{*e, m, v})
	} else if len(d.messages) < maxDeferredMessages {
		d.messages = append(d.messages, deferredMessage{*e, m, v})
	}
}

// retryDeferred resumes the Backup and handles the deferred messages and requests again.
func (x *Replica) retryDeferred() {
	if x.backupKindIndex >= 0 {
		x.instances[x.backupKindIndex].Resume()
	}
	held := x.deferred.messages
	x.deferred.messages = nil
	for i := range held {
		x.receive(&held[i].envelope, held[i].message, held[i].verdicts)
	}
	requests := &x.deferred.requests
	// The count bounds the loop, because a request may be deferred again.
	for n := requests.len(); n > 0 && requests.len() > 0 && (x.current.stopped || !x.mustDeferRequests()); n-- {
		a := requests.take()
		x.onReq(&a.envelope, a.message.(*Req))
		x.executeVerified()
	}
}

// mustDeferRequests reports whether the history or the pipeline is too full to accept a client request.
func (x *Replica) mustDeferRequests() bool {
	return x.Full() || x.pipeline.requestCount >= maxPendingRequests
}

// Full reports whether the history is too long to accept another client request. It counts requests that are not yet
// stable, and those retained for replicas that have not seen them become stable.
func (x *Replica) Full() bool { return x.historyReachesLimit(1) }

// historyReachesLimit reports whether the local history of a fast instance has reached the given multiple of its bound.
// Requests that a peer has already ordered are accepted up to twice the bound, to allow for batches in flight. Beyond
// that the replica stalls until a client aborts the instance.
func (x *Replica) historyReachesLimit(times uint64) bool {
	limit := times * x.opt.historyMax
	return !x.inBackup() && (x.Length()-x.Stable() >= limit || x.Length()-x.history.start() >= 4*limit ||
		x.bundlesReachLimit(x.Stable(), times) || x.bundlesReachLimit(x.history.start(), 4*times))
}
