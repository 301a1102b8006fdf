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

	"github.com/edgebft/edgebft/internal/base/cgroup"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// MaxSpreadPermille is the largest [Measurement.SpreadPermille] that Measure accepts without Options.Force.
const MaxSpreadPermille = 250

// Options configures [Measure]. The zero value selects the defaults.
type Options struct {
	// Name of the profile; default "calibrated".
	Name string
	// Dir is the directory in which syncs are measured; default the temporary directory. It should be on the disk that
	// will hold the replica's log.
	Dir string
	// Rounds is the number of samples per measurement; default 7, at least 3.
	Rounds int
	// Slice is the target duration of one sample; default 20 ms.
	Slice time.Duration
	// Force accepts the results however noisy they are.
	Force bool
	// Real, if set, measures the configuration of deployed replicas: TLS 1.3, AES-CMAC, and messages between two
	// processes.
	Real *Real
	// Progress, if set, is called before each round.
	Progress func(round, rounds int)
	// Apply executes one operation of the application whose cost is measured. The default hashes the operation and
	// stores the digest in a map.
	Apply func(op []byte)
	// Snapshot writes or reads a snapshot of size bytes. The default copies and hashes that many bytes.
	Snapshot func(size int)
}

// Real supplies the measurements that need a second process.
type Real struct {
	// Exchange performs n round trips between two processes over loopback TLS. In each, one process sends the given
	// number of bytes on every connection and waits for all replies. It returns the wall time and the CPU time of both
	// processes. They share a core unless apart is set and the host has two.
	Exchange func(apart bool, connections, bytes, n int) (wall, cpu time.Duration, err error)
	// Rested, if set, returns the median duration of n round trips between two cores, each after an idle pause.
	Rested func(pause time.Duration, bytes, n int) (time.Duration, error)
}

// Check returns an error if the options are invalid, so that callers can fail before measuring.
func (o *Options) Check() error {
	if o.Rounds != 0 && o.Rounds < 3 {
		return fmt.Errorf("calibration needs at least 3 rounds, not %d", o.Rounds)
	}
	if o.Name != "" && !strict.IsName(o.Name) {
		return fmt.Errorf("the profile cannot be called %q; a name has up to 64 lower-case letters, digits, '.', '_' or '-'", o.Name)
	}
	return nil
}

// Measure calibrates a profile on this host. It measures the hashes, MACs and signatures of package auth, socket work
// over loopback TCP, syncs in Options.Dir, and the dispatch of messages and timers to a trivial handler.
//
// Each round samples every cost once, so that a disturbance affects one sample of each cost rather than all samples of
// one. CPU costs use the minimum, because interference can only slow code down. Sync times use the median, because
// their variation is a property of the disk. Profile.Measurements keeps both statistics. If a CPU cost's spread exceeds
// MaxSpreadPermille and Options.Force is not set, Measure returns the profile together with a [SpreadError].
//
// The socket costs are lower bounds, because loopback involves no network interface and few interrupts. TLS and process
// wake-ups are measured only if Options.Real is set.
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
	host := describeHost()
	b, err := newBench(&o)
	if err != nil {
		return nil, err
	}
	defer b.close()
	results, err := sampleTasksInterleaved(b.tasks(), o.Rounds, o.Slice, o.Progress)
	if err != nil {
		return nil, err
	}
	p := profileFromResults(results, o.Real != nil)
	if o.Real != nil && o.Real.Rested != nil {
		if err := p.measureWakeAfterIdle(o.Real.Rested, o.Rounds); err != nil {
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
	if o.Force {
		return p, nil
	}
	return p, checkSpread(results)
}

// task is one measurement. Its function run performs an operation n times and returns the total duration.
type task struct {
	name string
	// useMedian selects the median of the samples instead of their minimum. It is for costs that vary by nature, such
	// as syncs and core wake-ups, which are also exempt from MaxSpreadPermille.
	useMedian bool
	run       func(n int) (time.Duration, error)
}

// sampleTasksInterleaved samples all tasks once per round. slice is the target duration of one sample; a trial run
// first determines how many repetitions of each task fill it.
func sampleTasksInterleaved(tasks []task, rounds int, slice time.Duration, progress func(round, rounds int)) ([]taskSamples, error) {
	results := make([]taskSamples, len(tasks))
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
			results[i].samples = append(results[i].samples, mulDiv(max(int64(d), 0), 1000, int64(sizes[i])))
		}
	}
	return results, nil
}

// taskSamples holds the samples of a task in picoseconds per operation.
type taskSamples struct {
	task
	samples []int64
}

func (r *taskSamples) measurement() Measurement {
	s := slices.Clone(r.samples)
	slices.Sort(s)
	median := s[len(s)/2]
	if len(s)%2 == 0 {
		median = (s[len(s)/2-1] + median) / 2
	}
	return Measurement{Name: r.name, Min: s[0], Median: median, Rounds: len(s)}
}

func checkSpread(results []taskSamples) error {
	var noisy []string
	for i := range results {
		m := results[i].measurement()
		if s := m.SpreadPermille(); !results[i].useMedian && s > MaxSpreadPermille {
			noisy = append(noisy, fmt.Sprintf("%s %d.%d %%", m.Name, s/10, s%10))
		}
	}
	if len(noisy) == 0 {
		return nil
	}
	return &SpreadError{Noisy: noisy}
}

// SpreadError reports that the host was too noisy for calibration. Noisy lists the affected measurements.
type SpreadError struct{ Noisy []string }

func (e *SpreadError) Error() string {
	return fmt.Sprintf("the host is too noisy: medians lie more than %d %% above minima for %s; measure again on an idle host, or force it",
		MaxSpreadPermille/10, strings.Join(e.Noisy, ", "))
}

// profileFromResults turns measurements into costs.
func profileFromResults(results []taskSamples, real bool) *Profile {
	p := new(Profile)
	at := func(name string) int64 {
		for i := range results {
			if results[i].name == name {
				m := results[i].measurement()
				if results[i].useMedian {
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
	batch := fitLine(batchSizes, at(fmt.Sprintf("ed25519/%d", batchSizes[0])), at(fmt.Sprintf("ed25519/%d", batchSizes[1])))
	p.Ed25519 = Ed25519{Single: at("ed25519/single"), Batch: batch.A, Batched: batch.B}
	// An application signature costs as much as a batch of one. Ed25519.Single does not apply: it needs a large cached
	// table per key, and there are too many account keys for that.
	p.Ops[protocols.OpAppVerify] = Cost{A: batch.At(1)}
	p.Ops[protocols.OpApply] = fitLine(applySizes, at(fmt.Sprintf("apply/%d", applySizes[0])), at(fmt.Sprintf("apply/%d", applySizes[1])))
	p.Ops[protocols.OpSnapshot] = fitLine(snapshotSizes, at(fmt.Sprintf("snapshot/%d", snapshotSizes[0])), at(fmt.Sprintf("snapshot/%d", snapshotSizes[1])))

	trip, sleep := at("exchange/64"), int64(0)
	if real {
		p.Wake, sleep = fitWakeCosts(trip, at(multiConnectionTask), at("apart"), at("apart, time"))
		p.Assumed = append(p.Assumed, "wake.slice")
	}
	p.Send, p.Recv = fitIO(at("send/64"), at("send/16x64"), trip-sleep, at("exchange/16x64")-sleep, at("exchange/262144")-sleep)

	p.StepBase, p.StepTimer = at("step"), at("timer")
	one, many := at("fsync/1"), at(fmt.Sprintf("fsync/%d", recordsPerLargeSync))
	p.PerRecord = max((many-one)/(recordsPerLargeSync-1), 0)
	p.Fsync = max(one-p.PerRecord, 0)
	return p
}

// fitLine fits cost = A + B*size through two points, without going negative.
func fitLine(sizes [2]int, small, large int64) Cost {
	b := max(large-small, 0) / int64(sizes[1]-sizes[0])
	return Cost{A: max(small-b*int64(sizes[0]), 0), B: b}
}

// assumedTimeSlice approximates the Linux scheduler's time slice on a contended core, in picoseconds.
const assumedTimeSlice = 3_000_000_000

// fitWakeCosts derives the cost of waking a process from round trips between two processes. A round trip wakes each
// process once, however many connections it uses, which separates that cost from the cost of messages. The arguments
// are times per round trip:
//
//   - one, many: CPU time on a shared core, with one connection and with several;
//   - twoCoreCPU, twoCoreWall: CPU and wall time with a core per process, where the cores sleep too. The wall time can
//     be the smaller, because one process goes to sleep while the other already works.
//
// The result sleep is the CPU time per round trip on a shared core that is not spent on messages.
func fitWakeCosts(one, many, twoCoreCPU, twoCoreWall int64) (w *Wake, sleep int64) {
	perConnection := max(many-one, 0) / (connectionCount - 1)
	sleep = max(one-perConnection, 0)
	idle := max(twoCoreCPU-one, 0) / 2
	after := min(max(twoCoreCPU-twoCoreWall, 0)/2, idle)
	return &Wake{Work: sleep / 2, Idle: idle - after, Latency: max(twoCoreWall-twoCoreCPU, 0) / 2, After: after, Slice: assumedTimeSlice}, sleep
}

// idlePauses are the sleep durations after which wake-up latency is measured.
var idlePauses = [...]time.Duration{100 * time.Microsecond, 300 * time.Microsecond, time.Millisecond, 3 * time.Millisecond, 10 * time.Millisecond}

// measureWakeAfterIdle sets Wake.Rested: the extra latency of a round trip after each of idlePauses, compared with
// back-to-back round trips.
func (p *Profile) measureWakeAfterIdle(exchange func(time.Duration, int, int) (time.Duration, error), rounds int) error {
	const trips = 10
	took := make([][]int64, len(idlePauses)+1)
	for range rounds {
		for i := range took {
			pause := time.Nanosecond
			if i > 0 {
				pause = idlePauses[i-1]
			}
			d, err := exchange(pause, smallMessageBytes, trips)
			if err != nil {
				return err
			}
			took[i] = append(took[i], int64(d)*1000)
		}
	}
	table := [][2]int64{{0, 0}}
	for i, pause := range idlePauses {
		r := taskSamples{task: task{name: fmt.Sprintf("exchange/%d after %v", smallMessageBytes, pause)}, samples: took[i+1]}
		p.Measurements = append(p.Measurements, r.measurement())
		base := taskSamples{samples: took[0]}
		more := max(r.measurement().Median-base.measurement().Median, table[i][1])
		table = append(table, [2]int64{pause.Microseconds(), more})
	}
	p.Wake.Rested = &Cost{Table: table}
	return nil
}

// fitIO solves for the costs per flush, message and byte in both directions. A round trip consists of two sends and two
// receives, so a receive, including the receiver's wake-up, costs half a round trip minus a send. Each side copies the
// bytes once, so their cost is split evenly.
func fitIO(send, sendBatch, trip, tripBatch, tripLarge int64) (out, in IO) {
	perByte := max(tripLarge-trip, 0) / (4 * (largeMessageBytes - smallMessageBytes))
	solve := func(one, batch int64) IO {
		perMessage := max(batch-one-perByte*smallMessageBytes*(messagesPerBatch-1), 0) / (messagesPerBatch - 1)
		return IO{Flush: max(one-perMessage-perByte*smallMessageBytes, 0), Message: perMessage, Byte: perByte}
	}
	return solve(send, sendBatch), solve(max(trip/2-send, 0), max(tripBatch/2-sendBatch, 0))
}

// describeHost returns a description of this machine. Fields that cannot be read stay empty.
func describeHost() Host {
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
