// SPDX-License-Identifier: Apache-2.0

package protocols

import (
	"io"
	"time"
)

// NativeHost provides host services, in addition to the Env, to the replicas of a protocol that declares [Native]. To
// its clients a native replica is an ordinary Node: its handlers receive requests, subject to admission and quotas, and
// send replies. It also has its own goroutines, which may call these methods at any time.
type NativeHost interface {
	// Tell delivers m to the lane whose Env provided this host, as a local message (Envelope.FromLane -1), in call order.
	// The queue of these messages is unbounded, so the caller must limit how many it sends.
	Tell(m Message)
	// Dial opens a stream to another replica. Accept returns the next incoming stream, or io.EOF when the host stops.
	// Both ends are authenticated by TLS, and network faults apply as to all connections. A stream is a net.Conn.
	Dial(to NodeID, timeout time.Duration) (io.ReadWriteCloser, error)
	Accept() (io.ReadWriteCloser, error)
	// Dir returns the replica's data directory, which is lost if the replica loses its disk; "" means that everything is
	// kept in memory. Sync reports whether writes must be synced.
	Dir() string
	Sync() bool
	// OnStop registers f to be called once when the host stops. The host waits for f; lanes may already have stopped.
	OnStop(f func())
	// Fail reports a fatal error of the replica.
	Fail(err error)
	// Warn writes a line to the log of the process.
	Warn(text string)
}

// NativeLog is an optional interface of a NativeHost. It lets the host's peers track the durable length of a native
// replica's log, as they do for the host's own log.
type NativeLog interface {
	// Damaged reports that the replica's stored data is corrupt.
	Damaged()
	// The replica calls Found during Start to describe the log from which it resumes. The parameter createdIn is the
	// incarnation that created the log; a log that replaces a lost log has a higher number. The parameter position is the
	// log's durable position.
	//
	// If peers have recorded a later position, the host fails and the replica restarts as after a disk loss.
	Found(createdIn, position uint64)
	// Reached reports the current durable position of the log. Positions never decrease, even if entries at the end of
	// the log are removed.
	Reached(position uint64)
}

// NativeEnv is implemented by the Envs of hosts that run native protocols.
type NativeEnv interface {
	Native() NativeHost
}

// NativeOf returns the NativeHost of the Env passed to Start. It returns nil in the simulator and for an Env that an
// adversary decorates.
func NativeOf(env Env) NativeHost {
	if e, ok := env.(NativeEnv); ok {
		return e.Native()
	}
	return nil
}
