// SPDX-License-Identifier: Apache-2.0

package fedcheck

import (
	"io"

	"github.com/edgebft/edgebft/experiments/internal/fedsim"
	"github.com/edgebft/edgebft/internal/app/marketmodel"
	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/internal/federation/bugs"
	"github.com/edgebft/edgebft/internal/federation/hostile"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/market"
)

// Ledger is the hub or a site.
type Ledger struct {
	*fedsim.Ledger
	check        *Check
	finalState   *market.State // the state on which the agreed order is replayed; see Witness
	attackerView hostile.Ledger
}

// NewWorkload must be called instead of workloads.New. The applications that the workload creates contain the run's
// injected bug, if any.
func (l *Ledger) NewWorkload(spec workloads.Spec, env workloads.Env) (*workloads.Workload, error) {
	w, err := l.Ledger.NewWorkload(spec, env)
	if err != nil {
		return nil, err
	}
	newState := w.NewApplication
	w.NewApplication = func() protocols.Application {
		s := newState().(*market.State)
		return l.newApplication(s, s.ApplyEach)
	}
	return w, nil
}

// Witness returns the application on which the caller must replay the agreed order. A portal's copy of the ledger would
// not do, because it may skip operations after a crash.
//
// The application is normally compared with the reference model. That comparison is disabled if a bug is injected, to
// test that the audit alone finds the bug.
func (l *Ledger) Witness(j *marketmodel.Judge, kernel *netsim.Config) protocols.Application {
	l.finalState = j.State
	l.attackerView = hostile.Ledger{
		View: j.Federation(), Source: l.Source, Account: l.Spare.Account, Key: l.Spare.Scheme.Public(l.Spare.Seed),
		Keys: func(id protocols.NodeID) auth.Keys { return netsim.KeysOf(kernel, id) },
	}
	books, app := l.check.Auditor.Add(j.State), l.newApplication(j.State, j.ApplyEach)
	app.onResult = func(tx, result []byte) {
		books.Record(j.State, tx, result)
		l.onFinal(tx, result)
	}
	return app
}

func (l *Ledger) peerRecord(peer *Ledger) *federation.Peer {
	return l.attackerView.Peer(federation.Pair{Local: l.Chain, Remote: peer.Chain})
}

type applyEachFunc func(op []byte, verify protocols.Verify, onResult func(tx, result []byte)) []byte

// application is a copy of a ledger that records when a DELIVER with packets is rolled back.
type application struct {
	*market.State
	check              *Check
	applyEach          applyEachFunc
	onResult           func(tx, result []byte)
	lastDeliverVersion uint64 // the state version after the last DELIVER with packets
}

func (l *Ledger) newApplication(s *market.State, correct applyEachFunc) *application {
	a := &application{State: s, check: l.check, applyEach: correct}
	if bug := l.check.bug; bug != nil {
		a.applyEach = (&bugs.State{State: s, Bug: bug, Ordered: l.check.wasOrderedButRejected}).ApplyEach
	}
	a.onResult = func(tx, result []byte) {
		if federation.IsOperation(tx) && len(result) > 2 {
			a.lastDeliverVersion = s.Version()
		}
	}
	return a
}

func (a *application) Apply(op []byte, verify protocols.Verify) []byte {
	return a.applyEach(op, verify, a.onResult)
}

func (a *application) ApplyEach(op []byte, verify protocols.Verify, onResult func(tx, result []byte)) []byte {
	return a.applyEach(op, verify, onResult)
}

func (a *application) Rollback(version uint64) error {
	a.check.Reach(RolledBack, version < a.lastDeliverVersion)
	return a.State.Rollback(version)
}

func (a *application) Restore(r io.Reader) error {
	a.lastDeliverVersion = 0
	return a.State.Restore(r)
}
