// SPDX-License-Identifier: Apache-2.0

package profile

import (
	"math"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/protocols"
)

// Cost is the price of an operation in picoseconds: A + B per byte, or a table
// of (size, cost) interpolated linearly, with the last slope extrapolated.
type Cost struct {
	A, B  int64
	Table [][2]int64
}

// At returns the unscaled cost of an operation on size bytes. Sizes are capped at 1 GiB.
func (c *Cost) At(size int) int64 {
	size = min(max(size, 0), maxBytes)
	if len(c.Table) == 0 {
		return c.A + c.B*int64(size)
	}
	return c.interpolate(int64(size))
}

func (c *Cost) interpolate(size int64) int64 {
	t := c.Table
	if size <= t[0][0] || len(t) == 1 {
		return t[0][1]
	}
	i := 1
	for i < len(t)-1 && t[i][0] < size {
		i++
	}
	lo, hi := t[i-1], t[i]
	rise := mulDiv(hi[1]-lo[1], size-lo[0], hi[0]-lo[0])
	if rise > costCeiling-lo[1] {
		return costCeiling
	}
	return lo[1] + rise
}

// isZero reports whether the cost is nil or zero at every size.
func (c *Cost) isZero() bool {
	return c == nil || c.A == 0 && c.B == 0 && (len(c.Table) == 0 || c.Table[len(c.Table)-1][1] == 0)
}

// Price holds a host's running costs. Month is in thousandths of a US dollar. Idle and Load are the power in milliwatts
// when idle and with all cores busy; a Load of 0 means unknown. Included is true if Month covers the energy.
type Price struct {
	Month, Idle, Load int64
	Included          bool
}

// IO is the CPU price of socket work in picoseconds: per flush (or read), per
// message in it, per byte.
type IO struct{ Flush, Message, Byte int64 }

// Sockets is the price of both directions of one kind of socket.
type Sockets struct{ Send, Recv IO }

// Wake holds the costs of waking an idle process, in picoseconds.
type Wake struct {
	// Work is the CPU time for resuming a process and suspending it again, charged each time it gets a core.
	Work int64
	// Three further costs apply if the process's core was asleep too:
	//   - Idle is the extra CPU time for waking up.
	//   - Latency is a delay before the process runs. It is not CPU time and is not scaled.
	//   - After is the CPU time for going back to sleep.
	Idle, Latency, After int64
	// Rested, if set, is added to Latency. It is a function of the microseconds for which the core slept.
	Rested *Cost
	// Slice is the minimum time for which a busy process keeps its core while others are waiting.
	Slice int64
}

// Late returns the wake-up latency, in picoseconds, of a core that slept for the given nanoseconds. It does not
// extrapolate beyond the longest sleep that was measured.
func (w *Wake) Late(slept int64) int64 {
	if w.Rested == nil {
		return w.Latency
	}
	us := min(slept/1000, maxBytes)
	if t := w.Rested.Table; len(t) > 0 {
		us = min(us, t[len(t)-1][0])
	}
	return w.Latency + w.Rested.At(int(us))
}

// Profile defines the cost of work on one kind of host. All costs are in picoseconds.
type Profile struct {
	Name   string
	Doc    string
	Origin string // measured, emulated, assumed, none
	Host   Host
	// ScalePermille scales every CPU cost: 6100 is a machine 6.1 times slower.
	ScalePermille int64
	Cores         int
	// Send and Recv are the costs of TCP. UDP holds those of datagrams, each of which needs its own flush and read; if
	// it is nil, the TCP costs apply.
	Send, Recv IO
	UDP        *Sockets
	// TLSPerByte is the cost of encrypting or decrypting one byte, in addition to the socket work. It is 0 where Send
	// and Recv were measured with TLS.
	TLSPerByte int64
	// Wake holds the costs of waking a process. If it is nil, every flush causes one read at the receiver, and
	// processes can alternate on a core after every message.
	Wake *Wake
	// StepBase is charged for every handled message, and StepTimer for every timer. StepClient is charged to a client
	// process for creating each request and recording its result, in addition to the message costs.
	StepBase, StepTimer, StepClient int64
	// Fsync is the duration of one group commit, and PerRecord is added for each record in it. Neither is CPU time, and
	// neither is scaled.
	Fsync, PerRecord int64
	// DiskPerByte is added to a sync for each byte that it makes durable: the inverse of the disk's bandwidth.
	DiskPerByte int64
	// SlowSyncs is the tail of the sync time, ordered from frequent and short to rare and long.
	SlowSyncs []SlowSync

	Ops     [protocols.NumOps]Cost
	Ed25519 Ed25519
	Ledger  Ledger
	// WiFiBus is the maximum rate between the CPU and its Wi-Fi chip in bit/s, for both directions together. It applies
	// to hosts on a shared channel; 0 is no limit.
	WiFiBus int64
	// WiFiDelay is the latency of the Wi-Fi driver and firmware for each packet that a host on a Wi-Fi channel sends or
	// receives. It takes neither airtime nor CPU time, and is not scaled.
	WiFiDelay int64
	// Price holds the running costs, which are assumptions in every profile. They do not affect the simulation.
	Price Price
	// Assumed lists the file's keys whose values are assumptions, whatever the Origin.
	Assumed []string
	// Measurements are the raw results of [Measure], in the order measured.
	Measurements []Measurement
	// Hash identifies the content in results: 16 hex digits.
	Hash string

	sources []constantSource
}

// Host describes the machine on which a profile was measured. All fields except CPU and Arch may be empty.
type Host struct {
	CPU, Arch, Go, OS string
	// Governor is the CPU frequency governor, Throttled the kernel's count of thermal throttling events, and Load the
	// load average, all at the start of the measurement.
	Governor, Throttled, Load string
}

// Measurement summarises the samples of one measured cost, in picoseconds.
type Measurement struct {
	Name        string
	Min, Median int64
	Rounds      int
}

// SpreadPermille returns the distance from the minimum to the median, in thousandths of the minimum.
func (m Measurement) SpreadPermille() int64 {
	if m.Min <= 0 {
		return 0
	}
	return mulDiv(m.Median-m.Min, 1000, m.Min)
}

// Free reports whether every cost is zero: the network-only model.
func (p *Profile) Free() bool {
	free := p.Send == IO{} && p.Recv == IO{} && (p.UDP == nil || *p.UDP == Sockets{}) && p.StepBase == 0 &&
		p.StepTimer == 0 && p.StepClient == 0 && p.Fsync == 0 && p.PerRecord == 0 &&
		(p.Wake == nil || p.Wake.Work == 0 && p.Wake.Idle == 0 && p.Wake.Latency == 0 && p.Wake.After == 0 &&
			p.Wake.Rested.isZero())
	free = free && p.TLSPerByte == 0 && p.DiskPerByte == 0 && len(p.SlowSyncs) == 0 && p.WiFiDelay == 0
	for i := range p.Ops {
		free = free && p.Ops[i].isZero()
	}
	return free && p.Ed25519 == Ed25519{} && p.Ledger == Ledger{}
}

// costCeiling is the value at which costs saturate. It leaves room to add eight costs without overflow.
const costCeiling = math.MaxInt64 / 8

// mulDiv returns a*b/c for a, b >= 0 and c > 0, without intermediate overflow and saturating at costCeiling.
func mulDiv(a, b, c int64) int64 {
	return int64(min(arith.MulDiv(uint64(a), uint64(b), uint64(c)), costCeiling))
}
