// SPDX-License-Identifier: Apache-2.0

package protocols

import "time"

// QueueEnv is implemented by the Envs of hosts that report on their send queues. A wrapping Env forwards it.
type QueueEnv interface {
	// QueueDelay returns the age of the oldest unsent message ahead of a new message to the peer; see [QueueDelay].
	QueueDelay(to NodeID) time.Duration
}

// QueueDelay returns the age of the oldest message that the host still has to put on the wire before a new message to a
// peer can follow. A message that was sent d ago is still queued if QueueDelay is d or more, and sending it again would
// only lengthen the queue.
//
// It is 0 if nothing is queued, if the queue drains within about a millisecond, if there is no connection, and on hosts
// that cannot measure it. It says nothing about the rest of the path or the receiver's queues. A faulty peer can keep
// its own queue from draining, so a node may delay a message for this reason, but must not wait without a bound for
// that peer. On TCP a call costs a few system calls.
func QueueDelay(env Env, to NodeID) time.Duration {
	if e, ok := env.(QueueEnv); ok {
		return e.QueueDelay(to)
	}
	return 0
}
