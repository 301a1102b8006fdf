// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/protocols"
)

// row is the Backup instances that serve one quota, and what a replica has measured in them.
type row struct {
	part, parts uint64 // requests in one instance, and instances

	last   uint64         // the last Backup that was seen to be part of a row
	trial  uint64         // the Backup that only serves to measure Aardvark, and begins no row
	length uint64         // of the history, when it last grew there
	grown  protocols.Time // when that was
	// What Aardvark has committed in the row, and in how much time. Switches and pauses do not count.
	requests uint64
	time     time.Duration
}

func newRow(o protocols.Options) *row {
	quota, most := uint64(o.Int("quota")), backup.DefaultQuota.Cap
	parts := (quota + most - 1) / most
	return &row{part: (quota + parts - 1) / parts, parts: parts}
}

// between reports whether the present instance comes after one part of a row and before another. Where a row ends
// follows from the ABORTs and not from a count of this replica's own, which may have missed its beginning.
func (r *row) between(x *abstract.Replica) bool { return uint64(x.Streak())%r.parts != 0 }

// note measures the present instance, which is a Backup. A longer pause than idle is the clients'.
func (r *row) note(x *abstract.Replica, idle time.Duration) {
	now := x.Env().Now()
	switch {
	case r.last == x.Number():
		if pause := now.Sub(r.grown); x.Length() > r.length && pause < idle {
			r.requests, r.time = r.requests+x.Length()-r.length, r.time+pause
		}
	case x.Reasoned(abstract.LowLoad):
		return
	case !r.between(x):
		r.requests, r.time = 0, 0
	}
	if r.last != x.Number() || x.Length() != r.length {
		r.last, r.length, r.grown = x.Number(), x.Length(), now
	}
}

// rate is Aardvark's throughput in the last row, if it was measured.
func (r *row) rate() (perKilosecond uint64, ok bool) {
	return rateOf(r.requests, r.time), r.time >= time.Microsecond
}

// rateOf is a throughput in requests per 1,000 s: an integer that is exact enough for a light load.
func rateOf(requests uint64, d time.Duration) uint64 {
	return requests * 1e9 / uint64(max(d.Microseconds(), 1))
}

// fast is Quorum or Chain at a replica.
type fast struct {
	abstract.Instance
	x   *abstract.Replica
	row *row
}

// Begin implements abstract.Instance. Inside a row the instance is complete without a request. It takes all
// replicas to commit one, so that it is enough if one correct replica knows of the row.
func (f *fast) Begin(recovered bool) {
	f.Instance.Begin(recovered)
	if r := f.row; r.last > 0 && r.last != r.trial && f.x.Number()-r.last < 3 && r.between(f.x) {
		f.x.Stop(abstract.Complete)
	}
}

// Monitored makes a replica defer a client's PANICs for longer while Chain drains a backlog; see decision 11.
func (*fast) Monitored() bool { return true }

// NeedsRetransmission passes on the optional method of Chain.
func (f *fast) NeedsRetransmission(k protocols.RequestKey) bool {
	inner, ok := f.Instance.(interface {
		NeedsRetransmission(protocols.RequestKey) bool
	})
	return ok && inner.NeedsRetransmission(k)
}
