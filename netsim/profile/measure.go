// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism calibration measures the host it runs on

package profile

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/internal/system/cgroup"
	"github.com/edgebft/edgebft/protocols"
)

// MaxSpreadPermille is the largest distance of a median from its minimum, in per
// mille of the minimum, that Measure accepts unless forced.
const MaxSpreadPermille = 250

// Options of Measure. The zero value measures with the defaults.
type Options struct {
	// Name of the profile; default "calibrated".
	Name string
	// Dir is where durability is measured; default the temporary directory. Put it
	// on the disk that the log will lie on.
	Dir string
	// Rounds is how often everything is measured, in turn; default 7, at least 3.
	Rounds int
	// Slice is how long one measurement of one round takes; default 20 ms.
	Slice time.Duration
	// Force accepts any spread.
	Force bool
	// Real, if set, measures what real replicas use: writes into TLS 1.3, AES-CMAC, and
	// messages that travel between two processes, which it has to provide.
	Real *Real
	// Progress, if set, is called before each round.
	Progress func(round, rounds int)
	// Apply applies one operation of the application to be charged. The default
	// hashes the operation and files the digest in a map.
	Apply func(op []byte)
	// Snapshot writes or reads a snapshot of size bytes. The default copies and
	// hashes as many.
	Snapshot func(size int)
}

// Real is what Measure needs to know of real replicas.
type Real struct {
	// Exchange has one process send so many bytes to another one on each of so many connections
	// over loopback TLS and wait for all answers, n times. It returns how long that takes, and
	// the CPU time of both. They share a core, or are apart on two where there are two.
	Exchange func(apart bool, connections, bytes, n int) (wall, cpu time.Duration, err error)
	// Rested returns the median time of n such exchanges between two cores, each after a pause in which
	// nothing happened. It may be nil.
	Rested func(pause time.Duration, bytes, n int) (time.Duration, error)
}

// Check reports what is wrong with the options: what Measure would refuse before or,
// as the name, only after it has measured.
func (o *Options) Check() error {
	if o.Rounds != 0 && o.Rounds < 3 {
		return fmt.Errorf("calibration needs at least 3 rounds, not %d", o.Rounds)
	}
	if o.Name != "" && !strict.IsName(o.Name) {
		return fmt.Errorf("the profile cannot be called %q; a name has up to 64 lower-case letters, digits, '.', '_' or '-'", o.Name)
	}
	return nil
}

// Measure measures this host: hashing, MACs and signatures as package auth makes
// them, socket work over loopback TCP, making records durable in Dir, and
// handing a message or a timer to a trivial handler.
//
// Everything is measured once per round, so that a disturbance hits one round of
// all rather than all rounds of one. CPU costs are the minima, as is usual for
// code that interference can only slow down; durability is the median, because
// its variation is the disk's own. Both are kept in Measurements with their
// spread. A spread above MaxSpreadPermille of a CPU cost is an error unless
// forced: such a host is too noisy to calibrate. The profile is returned even
// then.
//
// Loopback has no network interface and few interrupts: the socket figures are a
// lower bound. TLS is not in them, nor is it known what it takes to wake a process,
// unless Options.Real provides for it.
func Measure(o Options) (*Profile, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	if o.Name == "" {
		o.Name = "calibrated"
	}
	if o.Dir == "" {
		o.Dir = os.TempDir()
	}
	if o.Rounds == 0 {
		o.Rounds = 7
	}
	if o.Slice <= 0 {
		o.Slice = 20 * time.Millisecond
	}
	host := hostFacts()
	b, err := newBench(&o)
	if err != nil {
		return nil, err
	}
	defer b.close()
	results, err := interleave(b.tasks(), o.Rounds, o.Slice, o.Progress)
	if err != nil {
		return nil, err
	}
	p := assemble(results, o.Real != nil)
	if o.Real != nil && o.Real.Rested != nil {
		if err := p.rested(o.Real.Rested, o.Rounds); err != nil {
			return nil, fmt.Errorf("calibration of core wake-up: %w", err)
		}
	}
	p.Name, p.Origin, p.Host = o.Name, "measured", host
	p.Doc = "Measured by edgebft calibrate"
	if o.Real != nil {
		p.Doc += ", as real replicas: TLS between processes, AES-CMAC"
	}
	p.Cores, p.ScalePermille = cgroup.Cores(), 1000
	if o.Apply == nil {
		p.Assumed = append(p.Assumed, "ops.apply")
	}
	if o.Snapshot == nil {
		p.Assumed = append(p.Assumed, "ops.snapshot")
	}
	p.Hash = p.hash()
	if _, err := Parse(o.Name, p.Encode()); err != nil { // what Measure gives, Load must take
		return nil, err
	}
	if o.Force {
		return p, nil
	}
	return p, checkSpread(results)
}

// A task measures one thing n times and says how long that took.
type task struct {
	name string
	// varies: the spread is that of a disk, or of a core that sleeps, and does not count.
	varies bool
	run    func(n int) (time.Duration, error)
}

// interleave measures all tasks once per round. A first run sizes n so that one
// measurement takes about slice.
func interleave(tasks []task, rounds int, slice time.Duration, progress func(round, rounds int)) ([]result, error) {
	results := make([]result, len(tasks))
	sizes := make([]int, len(tasks))
	for i, t := range tasks {
		results[i].task = t
		n := 4
		for {
			d, err := t.run(n)
			if err != nil {
				return nil, fmt.Errorf("calibration of %s: %w", t.name, err)
			}
			if d >= slice/4 || n >= 1<<26 {
				n = int(int64(n) * int64(slice) / max(int64(d), 1))
				break
			}
			n *= 4
		}
		sizes[i] = min(max(n, 1), 1<<26)
	}
	for r := range rounds {
		if progress != nil {
			progress(r, rounds)
		}
		for i, t := range tasks {
			d, err := t.run(sizes[i])
			if err != nil {
				return nil, fmt.Errorf("calibration of %s: %w", t.name, err)
			}
			results[i].samples = append(results[i].samples, scaled(max(int64(d), 0), 1000, int64(sizes[i])))
		}
	}
	return results, nil
}

// result holds the samples of a task in picoseconds per operation.
type result struct {
	task
	samples []int64
}

func (r *result) measurement() Measurement {
	s := slices.Clone(r.samples)
	slices.Sort(s)
	median := s[len(s)/2]
	if len(s)%2 == 0 {
		median = (s[len(s)/2-1] + median) / 2
	}
	return Measurement{Name: r.name, Min: s[0], Median: median, Rounds: len(s)}
}

func checkSpread(results []result) error {
	var noisy []string
	for i := range results {
		m := results[i].measurement()
		if s := m.SpreadPermille(); !results[i].varies && s > MaxSpreadPermille {
			noisy = append(noisy, fmt.Sprintf("%s %d.%d %%", m.Name, s/10, s%10))
		}
	}
	if len(noisy) == 0 {
		return nil
	}
	return &SpreadError{Noisy: noisy}
}

// SpreadError says that the host was too noisy to be calibrated.
type SpreadError struct{ Noisy []string }

func (e *SpreadError) Error() string {
	return fmt.Sprintf("the host is too noisy: medians lie more than %d %% above minima for %s; measure again on an idle host, or force it",
		MaxSpreadPermille/10, strings.Join(e.Noisy, ", "))
}

// assemble turns measurements into costs.
func assemble(results []result, real bool) *Profile {
	p := new(Profile)
	at := func(name string) int64 {
		for i := range results {
			if results[i].name == name {
				m := results[i].measurement()
				if results[i].varies {
					return m.Median
				}
				return m.Min
			}
		}
		panic("profile: nothing measures " + name)
	}
	for i := range results {
		p.Measurements = append(p.Measurements, results[i].measurement())
	}
	digest := &p.Ops[protocols.OpDigest]
	for _, size := range digestSizes {
		c := at(fmt.Sprintf("digest/%d", size))
		if n := len(digest.Table); n > 0 {
			c = max(c, digest.Table[n-1][1]) // noise must not make a table descend
		}
		digest.Table = append(digest.Table, [2]int64{int64(size), c})
	}
	for _, op := range []protocols.Op{protocols.OpMAC, protocols.OpMACVerify, protocols.OpSign, protocols.OpVerify} {
		p.Ops[op] = Cost{A: at(op.String())}
	}
	batch := line(batchSizes, at(fmt.Sprintf("ed25519/%d", batchSizes[0])), at(fmt.Sprintf("ed25519/%d", batchSizes[1])))
	p.Ed25519 = Ed25519{Single: at("ed25519/single"), Batch: batch.A, Batched: batch.B}
	p.Ops[protocols.OpAppVerify] = Cost{A: batch.At(1)} // accounts are too many for the larger tables
	p.Ops[protocols.OpApply] = line(applySizes, at(fmt.Sprintf("apply/%d", applySizes[0])), at(fmt.Sprintf("apply/%d", applySizes[1])))
	p.Ops[protocols.OpSnapshot] = line(snapshotSizes, at(fmt.Sprintf("snapshot/%d", snapshotSizes[0])), at(fmt.Sprintf("snapshot/%d", snapshotSizes[1])))

	trip, sleep := at("exchange/64"), int64(0)
	if real {
		p.Wake, sleep = fitWake(trip, at(manyConnections), at("apart"), at("apart, time"))
		p.Assumed = append(p.Assumed, "wake.slice")
	}
	p.Send, p.Recv = fitIO(at("send/64"), at("send/16x64"), trip-sleep, at("exchange/16x64")-sleep, at("exchange/262144")-sleep)

	p.StepBase, p.StepTimer = at("step"), at("timer")
	one, many := at("fsync/1"), at(fmt.Sprintf("fsync/%d", manyRecords))
	p.PerRecord = max((many-one)/(manyRecords-1), 0)
	p.Fsync = max(one-p.PerRecord, 0)
	return p
}

// line fits cost = A + B*size through two points, without going negative.
func line(sizes [2]int, small, large int64) Cost {
	b := max(large-small, 0) / int64(sizes[1]-sizes[0])
	return Cost{A: max(small-b*int64(sizes[0]), 0), B: b}
}

// usualSlice is how long Linux lets a process have a core that others want, about.
const usualSlice = 3_000_000_000

// fitWake tells what it takes to wake a process from what it takes to read: in a round trip
// each of two processes is woken once, however many connections it takes. On one core the
// next process goes on when the one before has nothing more to do; on two, each sleeps
// with its core, and takes its way to sleep while the other one works: a round trip may take
// less time than both work. sleep is the part of it that is not for its messages.
func fitWake(one, many, apart, time int64) (w *Wake, sleep int64) {
	each := max(many-one, 0) / (connections - 1)
	sleep = max(one-each, 0)
	idle := max(apart-one, 0) / 2
	after := min(max(apart-time, 0)/2, idle)
	return &Wake{Work: sleep / 2, Idle: idle - after, Latency: max(time-apart, 0) / 2, After: after, Slice: usualSlice}, sleep
}

// pauses are how long cores sleep before they are woken.
var pauses = [...]time.Duration{100 * time.Microsecond, 300 * time.Microsecond, time.Millisecond, 3 * time.Millisecond, 10 * time.Millisecond}

// rested measures how much later things happen when the cores have slept for longer than between two
// exchanges that follow each other.
func (p *Profile) rested(exchange func(time.Duration, int, int) (time.Duration, error), rounds int) error {
	const trips = 10
	took := make([][]int64, len(pauses)+1)
	for range rounds {
		for i := range took {
			pause := time.Nanosecond
			if i > 0 {
				pause = pauses[i-1]
			}
			d, err := exchange(pause, smallMessage, trips)
			if err != nil {
				return err
			}
			took[i] = append(took[i], int64(d)*1000)
		}
	}
	table := [][2]int64{{0, 0}}
	for i, pause := range pauses {
		r := result{task: task{name: fmt.Sprintf("exchange/%d after %v", smallMessage, pause)}, samples: took[i+1]}
		p.Measurements = append(p.Measurements, r.measurement())
		base := result{samples: took[0]}
		more := max(r.measurement().Median-base.measurement().Median, table[i][1])
		table = append(table, [2]int64{pause.Microseconds(), more})
	}
	p.Wake.Rested = &Cost{Table: table}
	return nil
}

// fitIO solves flush + messages + bytes for both directions. A round trip costs
// two sends and two receives, so half of one, less a send, is a receive, with
// what waking the receiver takes. Bytes are copied once on each side: their cost
// is split evenly.
func fitIO(send, sendBatch, trip, tripBatch, tripLarge int64) (out, in IO) {
	perByte := max(tripLarge-trip, 0) / (4 * (largeMessage - smallMessage))
	solve := func(one, batch int64) IO {
		perMessage := max(batch-one-perByte*smallMessage*(batchOf-1), 0) / (batchOf - 1)
		return IO{Flush: max(one-perMessage-perByte*smallMessage, 0), Message: perMessage, Byte: perByte}
	}
	return solve(send, sendBatch), solve(max(trip/2-send, 0), max(tripBatch/2-sendBatch, 0))
}

// hostFacts reads what is known of this machine; what cannot be read is left out.
func hostFacts() Host {
	read := func(path string) string {
		data, err := os.ReadFile(path)
		if err != nil {
			return ""
		}
		s, _, _ := strings.Cut(strings.TrimSpace(string(data)), "\n")
		return strings.ToValidUTF8(s[:min(len(s), 200)], "")
	}
	h := Host{
		CPU: "unknown", Arch: runtime.GOARCH, OS: runtime.GOOS, Go: strings.TrimPrefix(runtime.Version(), "go"),
		Governor:  read("/sys/devices/system/cpu/cpu0/cpufreq/scaling_governor"),
		Throttled: read("/sys/devices/system/cpu/cpu0/thermal_throttle/core_throttle_count"),
		Load:      read("/proc/loadavg"),
	}
	data, err := os.ReadFile("/proc/cpuinfo")
	if errors.Is(err, os.ErrNotExist) {
		return h
	}
	for _, l := range strings.Split(string(data), "\n") {
		key, value, ok := strings.Cut(l, ":")
		if k := strings.TrimSpace(key); ok && (k == "model name" || k == "Model") && strings.TrimSpace(value) != "" {
			h.CPU = strings.ToValidUTF8(strings.TrimSpace(value), "")
			break
		}
	}
	return h
}
