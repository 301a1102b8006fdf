// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"
)

const replayRemedy = "Apply must not depend on clocks, randomness or map order, " +
	"and Snapshot and Restore must cover the whole state"

// ErrDiverged wraps the error of a self-test that the replica requested because its state diverged from the other
// replicas' state.
var ErrDiverged = errors.New("probable cause of the divergence")

// diagnosisSnapshotCount is the number of snapshots taken after a failed self-test, to find out whether Snapshot is
// nondeterministic. Many are needed, because a map with two keys is iterated in the same order seven times out of
// eight.
const diagnosisSnapshotCount = 128

// maxDiagnosisBytes bounds the total size of the snapshots taken after a failed self-test.
const maxDiagnosisBytes = 1 << 20

// Audit implements protocols.Auditor. It returns an error if the machine has panicked or breaks its contract.
func (a *adapter) Audit() error {
	if a.firstError != nil {
		return a.firstError
	}
	data, err := encodeMachine(a.currentMachine())
	if err != nil {
		return err
	}
	return a.selfTest(data)
}

// SelfTestOn registers a flag. Whenever the flag is set, the adapter clears it and tests the state machine before the
// next operation.
func (a *adapter) SelfTestOn(due *atomic.Bool) { a.selfTestDue = due }

func (a *adapter) selfTestIfDue() {
	if a.selfTestDue == nil || !a.selfTestDue.Swap(false) {
		return
	}
	if err := a.selfTest(a.snapshot().data); err != nil {
		a.reportBug(fmt.Errorf("%w: %w", ErrDiverged, err))
	}
}

// selfTest checks that new instances of the state machine can reproduce the current instance's snapshot, which is
// passed in data. If they cannot, the error names the cause.
func (a *adapter) selfTest(data []byte) error {
	failure := a.checkReproducible(data)
	if failure == nil {
		return nil
	}
	for i := 0; i < diagnosisSnapshotCount && i*len(data) < maxDiagnosisBytes; i++ {
		err := expectSnapshot(a.currentMachine(), data, "two snapshots of the same state differ",
			"Snapshot must be deterministic: sort map keys, which encoding/gob does not do")
		if err != nil {
			return err
		}
	}
	return failure
}

// checkReproducible rebuilds the current state in new instances of the state machine, once from the current snapshot
// and once from the log.
func (a *adapter) checkReproducible(data []byte) error {
	m := a.newMachine()
	initial, err := encodeMachine(m)
	if err != nil {
		return err
	}
	if newSnapshot(0, initial).root != a.genesisRoot {
		return errors.New("two new state machines differ; " +
			"each must begin in the same state and share no variables with the others")
	}
	if err := rebuild(m, data, nil); err != nil {
		return err
	}
	err = expectSnapshot(m, data, "a restored state differs from its snapshot",
		"Restore must replace the whole state, including the initial contents")
	if err != nil {
		return err
	}
	if m, err = a.replay(a.snapshots[0]); err != nil {
		return err
	}
	return expectSnapshot(m, data, "replaying the same operations gave another state", replayRemedy)
}

// expectSnapshot returns an error unless the machine's snapshot equals want.
func expectSnapshot(m Machine, want []byte, problem, remedy string) error {
	got, err := encodeMachine(m)
	if err != nil || bytes.Equal(got, want) {
		return err
	}
	return fmt.Errorf("%s (%s); %s", problem, describeDifference(want, got), remedy)
}

// describeDifference quotes two byte strings around their first difference.
func describeDifference(before, after []byte) string {
	i := 0
	for i < min(len(before), len(after)) && before[i] == after[i] {
		i++
	}
	from := max(0, i-16)
	return fmt.Sprintf("from byte %d: %.40q became %.40q", from, before[from:], after[from:])
}
