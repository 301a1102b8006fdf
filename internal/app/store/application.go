// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"sync/atomic"

	"github.com/edgebft/edgebft/internal/app/keyproof"
	"github.com/edgebft/edgebft/internal/app/merkle"
	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/app/undo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// App describes an application over the store as a workload. query and generate may be nil.
func App(name string, apply, query Func, generate func(*rand.Rand) []byte) workloads.App {
	return statemachine.Workload(name, generate, func(onError func(error)) protocols.Application {
		return newApplication(apply, query, onError)
	})
}

// application implements protocols.Application, protocols.Auditor and keyproof.Prover.
type application struct {
	apply, query Func
	onError      func(error) // receives the bugs of apply and query
	rules        int

	index *index
	tree  *merkle.Tree
	undo  undo.Log[[]cell]

	panicked   bool
	recent     recentOperations
	uncharged  unchargedWrites
	rootsTaken uint64
	firstError error        // for Audit
	testDue    *atomic.Bool // see SelfTestOn; may be nil
}

func newApplication(apply, query Func, onError func(error)) *application {
	return &application{apply: apply, query: query, onError: onError, rules: 1, index: new(index), tree: new(merkle.Tree)}
}

func (a *application) report(err error) {
	if err != nil {
		a.firstError = cmp.Or(a.firstError, err)
		a.onError(err)
	}
}

// Apply implements protocols.Application.
func (a *application) Apply(op []byte, _ protocols.Verify) []byte {
	a.selfTestIfDue()
	if a.panicked = false; statemachine.IsReserved(op) {
		a.undo.Apply(nil)
		return a.reservedResult(op)
	}
	tx := Tx{index: a.index, rules: a.rules}
	result, err := tx.run(a.apply, "apply", op)
	a.panicked = err != nil
	a.report(err)
	a.updateTree(tx.replaced)
	a.undo.Apply(tx.replaced)
	a.recent.add(operation{a.Version(), a.rules, bytes.Clone(op), result, tx.replaced})
	return result
}

// reservedResult returns the result of a reserved operation, which has already been counted.
func (a *application) reservedResult(op []byte) []byte {
	key, ok := bytes.CutPrefix(op, []byte(keyproof.Operation))
	if !ok {
		return []byte{}
	}
	value, proof := a.Prove(string(key))
	return statemachine.Bounded(keyproof.EncodeResult(a.Version(), value, proof))
}

// updateTree copies the current state of these cells' keys from the index to the tree.
func (a *application) updateTree(changed []cell) {
	for _, c := range changed {
		now := a.index.get(c.key)
		a.uncharged.count++
		a.uncharged.bytes += uint64(len(c.key) + len(now.value))
		if now.present {
			a.tree.Set(keyproof.Table, []byte(c.key), []byte(now.value))
		} else {
			a.tree.Remove(keyproof.Table, []byte(c.key))
		}
	}
	a.tree.Advance()
}

// Panicked reports whether the last call of Apply recovered from a panic.
func (a *application) Panicked() bool { return a.panicked }

// SetRules sets the result of Tx.Rules. It is configuration, so Rollback and Restore do not change it.
func (a *application) SetRules(rules int) { a.rules = rules }

// Version implements protocols.Application.
func (a *application) Version() uint64 { return a.undo.Version() }

// Rollback implements protocols.Application.
func (a *application) Rollback(v uint64) error {
	err := a.undo.Rollback(v, func(replaced []cell) {
		revert(a.index, replaced)
		a.updateTree(replaced)
	})
	a.recent.truncate(a.Version())
	return err
}

// Release implements protocols.Application.
func (a *application) Release(v uint64) { a.undo.Release(v) }

// Root implements protocols.Application.
func (a *application) Root() protocols.Digest {
	a.sampleIfDue()
	return keyproof.Root(a.Version(), a.tree.Root())
}

// CoalescesBlocks lets replicas certify a batch of operations as one block, with one root.
func (*application) CoalescesBlocks() bool { return true }

// Prove implements keyproof.Prover.
func (a *application) Prove(key string) ([]byte, *keyproof.Proof) {
	return a.index.get(key).bytes(), keyproof.New(a.tree, key)
}

// Checks implements protocols.Application. A Func has no signatures that replicas check in advance.
func (*application) Checks(dst []protocols.SigCheck, _ []byte) []protocols.SigCheck { return dst }

// Query implements protocols.Application. Without a query function, q is a key and the result is its value.
func (a *application) Query(q []byte) []byte {
	tx := Tx{index: a.index, rules: a.rules, readOnly: true}
	if a.query == nil {
		return tx.Get(string(q))
	}
	result, err := tx.run(a.query, "query", q)
	if err != nil {
		a.onError(err)
	}
	return result
}
