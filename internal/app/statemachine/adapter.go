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
	// maxSnapshots is the maximum number of snapshots in memory. A rollback to an evicted snapshot replays the log from
	// an older snapshot.
	maxSnapshots = 4
	// The adapter takes a snapshot when the log since the last snapshot exceeds both maxLogBytes and the size of the
	// state. This bounds the log if the protocol rarely asks for a root. Each log entry counts as entryOverheadBytes
	// bytes plus its operation and result.
	maxLogBytes        = 4 << 20
	entryOverheadBytes = 64
)

// logEntry is an applied operation.
type logEntry struct {
	op, result          []byte
	skipped             bool // the operation was reserved or panicked, so it did not change the machine
	appliedRulesVersion int
}

// adapter implements protocols.Application and protocols.Auditor.
type adapter struct {
	name        string
	newMachine  func() Machine
	onError     func(error) // reports the machine's non-fatal bugs
	genesisRoot protocols.Digest

	rulesVersion int // version of the machine's behaviour; see workloads.Versioned

	version, releasedVersion uint64
	// snapshots is sorted by version, and its first element is at or below releasedVersion. log holds the operations
	// after that first snapshot. A rollback truncates neither slice: the newer elements stay until an operation is
	// applied that differs from the logged operation.
	snapshots []snapshot
	log       []logEntry
	logBytes  int // bytes logged since the last snapshot

	machine        Machine // nil if it must be rebuilt
	machineVersion uint64

	snapshotsTaken uint64
	firstError     error        // the first bug found, which Audit returns
	selfTestDue    *atomic.Bool // see SelfTestOn; may be nil

	meter *snapshotMeter // nil in simulations
}

func newAdapter(name string, newMachine func() Machine, onError func(error)) *adapter {
	a := &adapter{name: name, newMachine: newMachine, onError: onError, machine: newMachine(), rulesVersion: 1}
	data, err := encodeMachine(a.machine)
	a.panicOnError(err)
	a.snapshots = []snapshot{newSnapshot(0, data)}
	a.genesisRoot = a.snapshots[0].root
	return a
}

// panicOnError stops the replica if err is not nil. A replica that cannot save or rebuild its state would otherwise
// serve a wrong state.
func (a *adapter) panicOnError(err error) {
	if err != nil {
		panic(fmt.Errorf("application %s cannot continue after %d operations: %w", a.name, a.version, err))
	}
}

func (a *adapter) reportBug(err error) {
	a.firstError = cmp.Or(a.firstError, err)
	a.onError(err)
}

// logIndex returns the index in the log of the operation that follows version v.
func (a *adapter) logIndex(v uint64) int { return int(v - a.snapshots[0].version) }

// latestSnapshotIndex returns the index of the last snapshot at or below version v.
func (a *adapter) latestSnapshotIndex(v uint64) int {
	i := len(a.snapshots) - 1
	for a.snapshots[i].version > v {
		i--
	}
	return i
}

// replay returns a new state machine at the current version, built by restoring the given snapshot and replaying the
// log.
func (a *adapter) replay(from snapshot) (Machine, error) {
	m := a.newMachine()
	return m, rebuild(m, from.data, a.log[a.logIndex(from.version):a.logIndex(a.version)])
}

// currentMachine returns the state machine at the current version.
func (a *adapter) currentMachine() Machine {
	if a.machine == nil || a.machineVersion != a.version {
		a.machine = nil // frees the old state first
		m, err := a.replay(a.snapshots[a.latestSnapshotIndex(a.version)])
		a.panicOnError(err)
		a.machine, a.machineVersion = m, a.version
	}
	return a.machine
}

// Apply implements protocols.Application.
func (a *adapter) Apply(op []byte, _ protocols.Verify) []byte {
	a.selfTestIfDue()
	if i := a.logIndex(a.version); i < len(a.log) {
		if bytes.Equal(a.log[i].op, op) && a.log[i].appliedRulesVersion == a.rulesVersion {
			a.version++
			return a.log[i].result
		}
		a.log = slices.Delete(a.log, i, len(a.log))
		a.snapshots = slices.Delete(a.snapshots, a.latestSnapshotIndex(a.version)+1, len(a.snapshots))
	}
	m := withRules(a.currentMachine(), a.rulesVersion)
	e := logEntry{op: bytes.Clone(op), result: []byte{}, appliedRulesVersion: a.rulesVersion}
	e.skipped = bytes.HasPrefix(op, []byte(reservedPrefix))
	if !e.skipped {
		var err error
		if e.result, err = apply(m, op); err != nil {
			e.skipped, a.machine = true, nil
			a.reportBug(err)
		}
	}
	a.version++
	a.machineVersion = a.version
	a.log = append(a.log, e)
	a.logBytes += len(e.op) + len(e.result) + entryOverheadBytes
	if a.logBytes > max(maxLogBytes, len(a.snapshots[len(a.snapshots)-1].data)) {
		a.snapshot()
	}
	return e.result
}

// Panicked implements divergence.PanicReporter.
func (a *adapter) Panicked() bool {
	i := a.logIndex(a.version) - 1
	return i >= 0 && a.log[i].skipped && string(a.log[i].result) == panicResult
}

// SetRules implements workloads.Versioned.
func (a *adapter) SetRules(rules int) { a.rulesVersion = rules }

// snapshot returns the snapshot of the current version, taking a new snapshot if none exists yet.
func (a *adapter) snapshot() snapshot {
	i := a.latestSnapshotIndex(a.version)
	if a.snapshots[i].version == a.version {
		return a.snapshots[i]
	}
	defer a.meter.start()()
	data, err := encodeMachine(a.currentMachine())
	a.panicOnError(err)
	// Real replicas never call Audit, so test the state machine here. Exponentially growing intervals keep the cost of
	// these tests low.
	if a.snapshotsTaken++; bits.OnesCount64(a.snapshotsTaken) == 1 {
		if err := a.selfTest(data); err != nil {
			a.reportBug(err)
		}
	}
	s := newSnapshot(a.version, data)
	a.snapshots, a.logBytes = slices.Insert(a.snapshots, i+1, s), 0
	if len(a.snapshots) > maxSnapshots {
		// Evict the third-oldest snapshot. The second-oldest must stay: Release can shorten the log only once the released
		// version reaches that snapshot, which may take arbitrarily long.
		a.snapshots = slices.Delete(a.snapshots, 2, 3)
	}
	return s
}

// Version implements protocols.Application.
func (a *adapter) Version() uint64 { return a.version }

// Rollback implements protocols.Application.
func (a *adapter) Rollback(v uint64) error {
	if v < a.releasedVersion || v > a.version {
		return fmt.Errorf("cannot roll back to version %d; allowed is %d to %d", v, a.releasedVersion, a.version)
	}
	a.version = v
	return nil
}

// Release implements protocols.Application.
func (a *adapter) Release(v uint64) {
	a.releasedVersion = max(a.releasedVersion, min(v, a.version))
	i := a.latestSnapshotIndex(a.releasedVersion)
	a.log = slices.Delete(a.log, 0, a.logIndex(a.snapshots[i].version))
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
	a.version, a.releasedVersion = s.version, s.version
	a.snapshots, a.log, a.logBytes, a.machine = []snapshot{s}, nil, 0, nil
	return nil
}

// Checks implements protocols.Application. A Machine has no signatures that replicas check in advance.
func (*adapter) Checks(dst []protocols.SigCheck, _ []byte) []protocols.SigCheck { return dst }

// Query implements protocols.Application. It returns nil if the machine has no method Query.
func (a *adapter) Query(q []byte) []byte {
	m, ok := withRules(a.currentMachine(), a.rulesVersion).(querier)
	if !ok {
		return nil
	}
	result, err := callUserCode(m.Query, "Query", q)
	if err != nil {
		a.onError(err)
	}
	return result
}

// AnswersQueries reports whether the machine has a Query method. A follower needs this to distinguish an empty result
// from a missing method.
func (a *adapter) AnswersQueries() bool {
	_, ok := a.currentMachine().(querier)
	return ok
}
