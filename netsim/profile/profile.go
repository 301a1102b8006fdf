// SPDX-License-Identifier: Apache-2.0

package profile

import (
	"math"

	"github.com/edgebft/edgebft/netsim/internal/arith"
	"github.com/edgebft/edgebft/protocols"
)

// Cost is the price of an operation in picoseconds: A + B per byte, or a table
// of (size, cost) interpolated linearly, with the last slope extrapolated.
type Cost struct {
	A, B  int64
	Table [][2]int64
}

// At returns the price of an operation over size bytes, unscaled. Sizes above 1
// GiB cost what 1 GiB costs.
func (c *Cost) At(size int) int64 {
	size = min(max(size, 0), maxBytes)
	if len(c.Table) == 0 {
		return c.A + c.B*int64(size)
	}
	return c.lookUp(int64(size))
}

func (c *Cost) lookUp(size int64) int64 {
	t := c.Table
	if size <= t[0][0] || len(t) == 1 {
		return t[0][1]
	}
	i := 1
	for i < len(t)-1 && t[i][0] < size {
		i++
	}
	lo, hi := t[i-1], t[i]
	rise := scaled(hi[1]-lo[1], size-lo[0], hi[0]-lo[0])
	if rise > ceiling-lo[1] {
		return ceiling
	}
	return lo[1] + rise
}

// free reports whether the operation costs nothing, whatever its size; nil does.
func (c *Cost) free() bool {
	return c == nil || c.A == 0 && c.B == 0 && (len(c.Table) == 0 || c.Table[len(c.Table)-1][1] == 0)
}

// Price is what a host costs in thousandths of a US dollar per month, and its power in
// milliwatts when it is idle and with all cores at work. A Load of 0 is not known. Included says
// that energy is part of the price.
type Price struct {
	Month, Idle, Load int64
	Included          bool
}

// IO is the CPU price of socket work in picoseconds: per flush (or read), per
// message in it, per byte.
type IO struct{ Flush, Message, Byte int64 }

// Sockets is the price of both directions of one kind of socket.
type Sockets struct{ Send, Recv IO }

// Wake is what happens when a process that has nothing to do gets something, in
// picoseconds.
type Wake struct {
	// Work is the CPU time of each time that a process gets a core: going on, and
	// going to sleep again.
	Work int64
	// Where the core slept, too, there is Idle more of it, and Latency, which is no
	// work and not scaled, goes by before anything happens. After is the CPU time that the
	// way to sleep takes then, when all that was to do is done.
	Idle, Latency, After int64
	// Rested is what Latency is longer by when the core had slept for so many microseconds; nil is nothing.
	Rested *Cost
	// Slice is how long a process keeps its core at least when it has more to do and
	// others wait.
	Slice int64
}

// Late is what a core that slept for so many nanoseconds needs until anything happens, in picoseconds. Of longer rests
// than were measured nothing is known, and the longest one counts.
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

// Profile says what work costs on one kind of host. All costs are picoseconds.
type Profile struct {
	Name   string
	Doc    string
	Origin string // measured, emulated, assumed, none
	Host   Host
	// ScalePermille scales every CPU cost: 6100 is a machine 6.1 times slower.
	ScalePermille int64
	Cores         int
	// Send and Recv are TCP, UDP is datagrams, each of which is a flush and a read
	// of its own; nil charges them what TCP does.
	Send, Recv IO
	UDP        *Sockets
	// TLSPerByte is the cost of encrypting or decrypting one byte, in addition to the socket work. It is 0 where Send and
	// Recv were measured with TLS.
	TLSPerByte int64
	// Wake is what it takes to wake a process; nil where nothing is known of it, and
	// then every flush is a read, and processes share cores message by message.
	Wake *Wake
	// StepBase is charged for every handled message, StepTimer for every timer. StepClient is what a
	// process of clients needs for each request beyond what its messages cost, to make it and to note its answer.
	StepBase, StepTimer, StepClient int64
	// Fsync is one group commit, PerRecord each record in it. They are not CPU
	// time and not scaled.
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
	// Price is what such a host costs, which is an assumption in all profiles. The simulator
	// does not need it.
	Price Price
	// Assumed lists keys of the file that are assumptions in a profile of another
	// origin.
	Assumed []string
	// Measurements are what Measure saw, in the order measured.
	Measurements []Measurement
	// Hash identifies the content in results: 16 hex digits.
	Hash string

	sources []source
}

// Host records on what machine a profile was measured. All fields but CPU and
// Arch may be empty.
type Host struct {
	CPU, Arch, Go, OS string
	// Governor is the frequency governor, Throttled what the kernel says of
	// thermal throttling, Load the load average when measuring began.
	Governor, Throttled, Load string
}

// Measurement is the spread behind one figure, in picoseconds.
type Measurement struct {
	Name        string
	Min, Median int64
	Rounds      int
}

// SpreadPermille is how far the median lies above the minimum, in per mille.
func (m Measurement) SpreadPermille() int64 {
	if m.Min <= 0 {
		return 0
	}
	return scaled(m.Median-m.Min, 1000, m.Min)
}

// Free reports whether every cost is zero: the network-only model.
func (p *Profile) Free() bool {
	free := p.Send == IO{} && p.Recv == IO{} && (p.UDP == nil || *p.UDP == Sockets{}) && p.StepBase == 0 && p.StepTimer == 0 && p.StepClient == 0 && p.Fsync == 0 && p.PerRecord == 0 && (p.Wake == nil || p.Wake.Work == 0 && p.Wake.Idle == 0 && p.Wake.Latency == 0 && p.Wake.After == 0 && p.Wake.Rested.free())
	free = free && p.TLSPerByte == 0 && p.DiskPerByte == 0 && len(p.SlowSyncs) == 0
	for i := range p.Ops {
		free = free && p.Ops[i].free()
	}
	return free && p.Ed25519 == Ed25519{} && p.Ledger == Ledger{}
}

// ceiling is where costs saturate: an eighth of what fits, so that sums of
// several do not overflow.
const ceiling = math.MaxInt64 / 8

// scaled returns a*b/c for a, b >= 0 and c > 0 without overflow on the way,
// saturating at ceiling.
func scaled(a, b, c int64) int64 {
	return int64(min(arith.MulDiv(uint64(a), uint64(b), uint64(c)), ceiling))
}
