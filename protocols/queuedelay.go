// SPDX-License-Identifier: Apache-2.0

package protocols

import "time"

// QueueEnv is implemented by the Envs of hosts that report on their send queues. An Env that wraps another Env forwards
// the call.
type QueueEnv interface {
	// QueueDelay returns the age of the oldest unsent message ahead of a new message to the peer; see [QueueDelay].
	QueueDelay(to NodeID) time.Duration
}

// QueueDelay returns the age of the oldest message that the host has queued but not yet transmitted, and that a new
// message to the peer would have to wait for. A message that was sent d ago is still queued if QueueDelay is d or more,
// and sending it again would only lengthen the queue.
//
// The result is 0 if nothing is queued, if the queue drains within about a millisecond, if there is no connection, and
// on hosts that cannot measure it. The result does not cover the rest of the network path or the receiver's queues. A
// node may postpone a message while the queue is long, but it must not wait without a bound, because a faulty peer can
// prevent the queue of messages to that peer from draining. On TCP a call costs a few system calls.
func QueueDelay(env Env, to NodeID) time.Duration {
	if e, ok := env.(QueueEnv); ok {
		return e.QueueDelay(to)
	}
	return 0
}
