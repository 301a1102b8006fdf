// SPDX-License-Identifier: Apache-2.0

package node

import (
	"cmp"
	"log/slog"
	"math/bits"
	"sync/atomic"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// divergenceAlarm tracks whether the replica's state differs from its peers' states.
type divergenceAlarm struct {
	logger *slog.Logger
	// number of executed requests at which the divergence was found; 0 if the state has not diverged
	divergedAt      atomic.Uint64
	selfTestPending atomic.Bool // the application's self-test is pending
}

// observeDivergence raises or clears the alarm on an EventProtocol.
func (m *metrics) observeDivergence(ev *protocols.Event) {
	a := &m.divergence
	switch ev.Note {
	// Log the mismatch without raising the alarm. The next checkpoint shows whether the states still differ.
	case protocols.NoteWrongBlock:
		if bits.OnesCount64(m.rootMismatchCount.Add(1)) == 1 {
			a.logger.Error("this replica's state differs from a block certificate", "position", ev.Index,
				"remedy", divergence.Remedy)
		}
	case protocols.NoteWrongState:
		position := cmp.Or(ev.Index, m.stableCheckpoint.heightAt(ev.Seq), m.height.Load(), 1)
		m.rootMismatchCount.Add(1)
		a.divergedAt.Store(position)
		a.selfTestPending.Store(true)
		a.logger.Error("this replica's state has diverged from the other replicas", "position", position,
			"remedy", divergence.Remedy)
	// A new epoch also clears the alarm, because every epoch begins with a certified state.
	case divergence.NoteResolved, protocols.NoteMember:
		if a.divergedAt.Swap(0) > 0 {
			a.logger.Info("this replica's state matches the other replicas again")
		}
	}
}

// installSelfTestTrigger wraps cfg.NewApplication, so that raising the alarm triggers the self-test of each application
// that has a self-test.
func (a *divergenceAlarm) installSelfTestTrigger(cfg *protocols.Config) {
	newApplication := cfg.NewApplication
	cfg.NewApplication = func() protocols.Application {
		app := newApplication()
		if tester, ok := wrapper.Innermost(app).(interface{ SelfTestOn(*atomic.Bool) }); ok {
			tester.SelfTestOn(&a.selfTestPending)
		}
		return app
	}
}

// newJournalErrorLogger returns a function that logs the 1st, 2nd, 4th (and so on) error of a journal. Such errors do
// not stop the replica, because the journal is needed only after the replica's binary has changed.
func newJournalErrorLogger(logger *slog.Logger) func(error) {
	var count atomic.Uint64
	return func(err error) {
		if bits.OnesCount64(count.Add(1)) == 1 {
			logger.Warn("the journal is incomplete, so a changed application could alter this replica's history; "+
				"check the disk", "error", err)
		}
	}
}
