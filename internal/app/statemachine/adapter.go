// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math/bits"
	"slices"
	"sync/atomic"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// reservedPrefix is the prefix of the replicas' internal operations, such as membership changes.
	reservedPrefix = "\x00edgebft/"
	// maxSnapshots bounds the snapshots in memory. A rollback to an evicted snapshot replays from an older one.
	maxSnapshots = 4
	// maxLogBytes, or the size of the state if that is larger, bounds the log between two snapshots when the protocol
	// rarely asks for a root. Each entry counts entryOverhead bytes in addition to its operation and result.
	maxLogBytes   = 4 << 20
	entryOverhead = 64
)

// entry is an applied operation.
type entry struct {
	op, result []byte
	skipped    bool // it is reserved or it panicked, so it did not change the machine
	rules      int
}

// adapter implements protocols.Application and protocols.Auditor.
type adapter struct {
	name       string
	newMachine func() Machine
	onError    func(error) // reports the machine's non-fatal bugs
	genesis    protocols.Digest

	rules int // see workloads.Versioned

	version, released uint64
	// snapshots ascend by version, and the first is at or below released. log has the operations after the first
	// snapshot. After a rollback both extend beyond version, until a different operation is applied.
	snapshots []snapshot
	log       []entry
	logBytes  int // bytes logged since the last snapshot

	machine        Machine // nil if it must be rebuilt
	machineVersion uint64

	snapshotsTaken uint64
	firstError     error        // for Audit
	testDue        *atomic.Bool // see SelfTestOn; may be nil

	meter *snapshotMeter // nil in simulations
}

func newAdapter(name string, newMachine func() Machine, onError func(error)) *adapter {
	a := &adapter{name: name, newMachine: newMachine, onError: onError, machine: newMachine(), rules: 1}
	data, err := encode(a.machine)
	a.must(err)
	a.snapshots = []snapshot{newSnapshot(0, data)}
	a.genesis = a.snapshots[0].root
	return a
}

// must stops a replica that cannot save or rebuild its state, because it would otherwise serve a wrong one.
func (a *adapter) must(err error) {
	if err != nil {
		panic(fmt.Errorf("application %s cannot continue after %d operations: %w", a.name, a.version, err))
	}
}

func (a *adapter) report(err error) {
	a.firstError = cmp.Or(a.firstError, err)
	a.onError(err)
}

// position returns the index in the log of the operation that follows version v.
func (a *adapter) position(v uint64) int { return int(v - a.snapshots[0].version) }

// latest returns the index of the last snapshot at or below version v.
func (a *adapter) latest(v uint64) int {
	i := len(a.snapshots) - 1
	for a.snapshots[i].version > v {
		i--
	}
	return i
}

// replay returns a new machine that was brought from a snapshot to the current version.
func (a *adapter) replay(from snapshot) (Machine, error) {
	m := a.newMachine()
	return m, rebuild(m, from.data, a.log[a.position(from.version):a.position(a.version)])
}

// current returns the machine at the current version.
func (a *adapter) current() Machine {
	if a.machine == nil || a.machineVersion != a.version {
		a.machine = nil // frees the old state first
		m, err := a.replay(a.snapshots[a.latest(a.version)])
		a.must(err)
		a.machine, a.machineVersion = m, a.version
	}
	return a.machine
}

// Apply implements protocols.Application.
func (a *adapter) Apply(op []byte, _ protocols.Verify) []byte {
	a.selfTestIfDue()
	if i := a.position(a.version); i < len(a.log) {
		if bytes.Equal(a.log[i].op, op) && a.log[i].rules == a.rules {
			a.version++
			return a.log[i].result
		}
		a.log = slices.Delete(a.log, i, len(a.log))
		a.snapshots = slices.Delete(a.snapshots, a.latest(a.version)+1, len(a.snapshots))
	}
	m := withRules(a.current(), a.rules)
	e := entry{op: bytes.Clone(op), result: []byte{}, rules: a.rules}
	e.skipped = bytes.HasPrefix(op, []byte(reservedPrefix))
	if !e.skipped {
		var err error
		if e.result, err = apply(m, op); err != nil {
			e.skipped, a.machine = true, nil
			a.report(err)
		}
	}
	a.version++
	a.machineVersion = a.version
	a.log = append(a.log, e)
	a.logBytes += len(e.op) + len(e.result) + entryOverhead
	if a.logBytes > max(maxLogBytes, len(a.snapshots[len(a.snapshots)-1].data)) {
		a.snapshot()
	}
	return e.result
}

// Panicked implements divergence.PanicReporter.
func (a *adapter) Panicked() bool {
	i := a.position(a.version) - 1
	return i >= 0 && a.log[i].skipped && string(a.log[i].result) == panicResult
}

// SetRules implements workloads.Versioned.
func (a *adapter) SetRules(rules int) { a.rules = rules }

// snapshot returns the snapshot of the current version, and takes it if necessary.
func (a *adapter) snapshot() snapshot {
	i := a.latest(a.version)
	if a.snapshots[i].version == a.version {
		return a.snapshots[i]
	}
	defer a.meter.start()()
	data, err := encode(a.current())
	a.must(err)
	// Real replicas have no auditor. A self-test at exponentially growing intervals logs a bug at little cost.
	if a.snapshotsTaken++; bits.OnesCount64(a.snapshotsTaken) == 1 {
		if err := a.selfTest(data); err != nil {
			a.report(err)
		}
	}
	s := newSnapshot(a.version, data)
	a.snapshots, a.logBytes = slices.Insert(a.snapshots, i+1, s), 0
	if len(a.snapshots) > maxSnapshots {
		// The second snapshot stays, so that Release can shorten the log however far it lags.
		a.snapshots = slices.Delete(a.snapshots, 2, 3)
	}
	return s
}

// Version implements protocols.Application.
func (a *adapter) Version() uint64 { return a.version }

// Rollback implements protocols.Application.
func (a *adapter) Rollback(v uint64) error {
	if v < a.released || v > a.version {
		return fmt.Errorf("cannot roll back to version %d; allowed is %d to %d", v, a.released, a.version)
	}
	a.version = v
	return nil
}

// Release implements protocols.Application.
func (a *adapter) Release(v uint64) {
	a.released = max(a.released, min(v, a.version))
	i := a.latest(a.released)
	a.log = slices.Delete(a.log, 0, a.position(a.snapshots[i].version))
	a.snapshots = slices.Delete(a.snapshots, 0, i)
}

// Root implements protocols.Application.
func (a *adapter) Root() protocols.Digest { return a.snapshot().root }

// Snapshot implements protocols.Application.
func (a *adapter) Snapshot(w io.Writer) error { return a.snapshot().write(w) }

// Restore implements protocols.Application.
func (a *adapter) Restore(r io.Reader) error {
	s, err := readSnapshot(r)
	if err != nil {
		return fmt.Errorf("application %s: %w", a.name, err)
	}
	a.version, a.released = s.version, s.version
	a.snapshots, a.log, a.logBytes, a.machine = []snapshot{s}, nil, 0, nil
	return nil
}

// Checks implements protocols.Application. A Machine has no signatures that replicas check in advance.
func (*adapter) Checks(dst []protocols.SigCheck, _ []byte) []protocols.SigCheck { return dst }

// Query implements protocols.Application. It returns nil if the machine has no method Query.
func (a *adapter) Query(q []byte) []byte {
	m, ok := withRules(a.current(), a.rules).(querier)
	if !ok {
		return nil
	}
	result, err := call(m.Query, "Query", q)
	if err != nil {
		a.onError(err)
	}
	return result
}

// AnswersQueries lets a follower distinguish an empty result from a missing method.
func (a *adapter) AnswersQueries() bool {
	_, ok := a.current().(querier)
	return ok
}
