// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// holder is implemented by an Orderer whose Pending leaves out the requests that it has proposed.
type holder interface {
	// Holds reports whether a request waits to be ordered, proposed or not.
	Holds(k protocols.RequestKey) bool
}

// watcher is implemented by an Orderer that suspects its leader after a time without progress.
type watcher interface {
	// ProgressTimeout returns that time.
	ProgressTimeout() time.Duration
}

// worker is implemented by an Orderer that can tell a long round from a stall.
type worker interface {
	// Working reports whether a decision is under way that takes long, but is not overdue.
	Working() bool
}

// holds reports whether this replica has a request that is not executed yet.
func (x *Replica) holds(k protocols.RequestKey) bool {
	if h, ok := x.orderer.(holder); ok && h.Holds(k) {
		return true
	}
	return x.orderer.Pending(k) != nil || x.ordered[k] > 0
}

// leads reports whether requests depend on this replica alone.
func (x *Replica) leads() bool { return !x.opt.NoRelay && x.orderer.Primary() == x.env.Self() }

// refuses reports whether a request that was just submitted found the queue full. Only a holder can tell.
func (x *Replica) refuses(k protocols.RequestKey) bool {
	_, known := x.orderer.(holder)
	return known && (x.opt.NoRelay || x.leads()) && !x.holds(k) && !x.Done(k)
}

// onProbe handles PROBE: a client whose request is executed gets the reply again, and any other gets
// BUSY, which says whether the queue moves.
func (x *Replica) onProbe(client protocols.NodeID, m *probe.Probe) {
	if !client.IsClient() {
		return
	}
	k := protocols.RequestKey{Client: client, Timestamp: m.Timestamp}
	_, _, done := x.exec.Lookup(k)
	if done && protocols.QueueDelay(x.env, client) == 0 { // otherwise the first reply may still be queued
		x.Repeat(k)
		return
	}
	if x.over && !done {
		x.changes.Late(client)
		return
	}
	timeout := time.Duration(math.MaxInt64)
	if w, ok := x.orderer.(watcher); ok {
		timeout = w.ProgressTimeout()
	}
	r, held := x.orderer.Pending(k), x.holds(k)
	final := held && (r == nil || r.Signed || x.opt.Trusting)
	b := x.progress.Report(x.env.Now(), m, timeout, done || held, x.leads(), final)
	if w, ok := x.orderer.(worker); ok && w.Working() {
		b.Stalled = false // the client bounds how long it is put off
	}
	x.env.Send(client, b)
}
