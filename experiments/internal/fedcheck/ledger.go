// SPDX-License-Identifier: Apache-2.0

package fedcheck

import (
	"bytes"
	"io"
	"math/rand/v2"

	"github.com/edgebft/edgebft/experiments/internal/fedsim"
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/audit"
	"github.com/edgebft/edgebft/internal/app/federation/bugs"
	"github.com/edgebft/edgebft/internal/app/federation/hostile"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/internal/app/marketmodel"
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
	finalState   *market.State      // the state on which the agreed order is replayed; see Witness
	judge        *marketmodel.Judge // compares finalState with the reference model
	attackerView hostile.Ledger

	genesis     *market.Genesis
	kernel      *netsim.Config // determines the validators' keys
	finalOps    [][]byte       // the operations of finalState, since the restore if there was one
	replacement *replacement   // nil for a simulated cluster
}

// NewWorkload must be called instead of workloads.New. The applications that the workload creates contain the run's
// injected bug, if any.
func (l *Ledger) NewWorkload(spec workloads.Spec, env workloads.Env) (*workloads.Workload, error) {
	w, err := l.Ledger.NewWorkload(spec, env)
	if err != nil {
		return nil, err
	}
	l.genesis = w.Genesis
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
	return l.attach(j, l.check.Auditor.Add(j.State), kernel, l.Source)
}

// attach makes j the ledger's final state, and returns the application that executes and audits its operations.
func (l *Ledger) attach(j *marketmodel.Judge, books *audit.Ledger, kernel *netsim.Config, source func() *relayer.Source) *application {
	l.finalState, l.judge, l.kernel = j.State, j, kernel
	l.attackerView = hostile.Ledger{
		View: j.Federation(), Source: source, Account: l.Spare.Account, Key: l.Spare.Scheme.Public(l.Spare.Seed),
		Keys: memoize(func(id protocols.NodeID) auth.Keys { return netsim.KeysOf(kernel, id) }),
		Public: memoize(func(id protocols.NodeID) protocols.Digest {
			public, _ := netsim.PublicOf(kernel, id) // a federation's validators always have public keys
			return public.Verify
		}),
		Verify: l.verify,
	}
	app := l.newApplication(j.State, j.ApplyEach)
	app.onOperation = func(op []byte) { l.finalOps = append(l.finalOps, bytes.Clone(op)) }
	app.onResult = func(tx, result []byte) {
		books.Record(j.State, tx, result)
		l.onFinal(tx, result)
	}
	return app
}

func memoize[V any](compute func(protocols.NodeID) V) func(protocols.NodeID) V {
	values := make(map[protocols.NodeID]V)
	return func(id protocols.NodeID) V {
		if _, ok := values[id]; !ok {
			values[id] = compute(id)
		}
		return values[id]
	}
}

func (l *Ledger) verify(c protocols.SigCheck) bool { return c.Valid(l.Spare.Scheme) }

// submit has the ledger order operations, bypassing the portals' checks.
func (l *Ledger) submit(random *rand.Rand, ops ...[]byte) {
	if l.replacement == nil {
		l.Portals[random.IntN(len(l.Portals))].Submit(ops...)
		return
	}
	for _, op := range ops {
		l.replacement.app.Apply(op, l.verify)
	}
}

// sign signs count transactions, whose nonces follow the wallet's last finalised transaction.
func (l *Ledger) sign(w market.Wallet, count int, p market.Payload) [][]byte {
	account, _ := l.finalState.Account(w.Account)
	w.Nonce = account.Nonce
	ops := make([][]byte, count)
	for i := range ops {
		ops[i], _ = w.Tx(p) // payloads of a fixed size always encode
	}
	return ops
}

func (l *Ledger) balance(w *market.Wallet) uint64 {
	account, _ := l.finalState.Account(w.Account)
	return account.Balance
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
	onOperation        func(op []byte) // may be nil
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
	if a.onOperation != nil {
		a.onOperation(op)
	}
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
