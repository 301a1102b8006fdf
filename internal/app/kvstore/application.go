// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"cmp"
	"math/rand/v2"
	"sync/atomic"

	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/base/merkle"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/internal/contract/undo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// App returns the workload description of an application that is built on the store. query and generate may be nil.
func App(name string, apply, query Func, generate func(*rand.Rand) []byte) workloads.App {
	return statemachine.Workload(name, generate, func(onError func(error)) protocols.Application {
		return newApplication(apply, query, onError)
	})
}

// application implements protocols.Application, protocols.Auditor, keyproof.Prover and usage.Reporter.
type application struct {
	apply, query Func
	onError      func(error) // called for each bug found in the functions apply and query
	rulesVersion int
	authority    *device.Authority // nil before device.ClusterVersion
	budgetBytes  uint64            // 0 if the state has no budget

	index       *index // the application's key-value pairs
	deviceIndex *index
	tree        *merkle.Tree
	undo        undo.Log[replacedCells]

	reservedResultBytes int64 // see countReservedResultBytes

	// panickedParts lists the parts of the last operation that panicked. partsToSkip lists the parts to skip in the
	// next operation. A part is one operation within a batch.
	panickedParts, partsToSkip []int

	recentOps       recentOperations
	unchargedWrites unchargedWrites
	rootCallCount   uint64
	firstError      error        // the first bug found, which Audit returns
	selfTestDue     *atomic.Bool // see SelfTestOn; may be nil
}

func newApplication(apply, query Func, onError func(error)) *application {
	return &application{
		apply: apply, query: query, onError: onError, rulesVersion: 1,
		index: new(index), deviceIndex: new(index), tree: new(merkle.Tree),
	}
}

func (a *application) reportBug(err error) {
	if err != nil {
		a.firstError = cmp.Or(a.firstError, err)
		a.onError(err)
	}
}

// updateTree updates the Merkle leaf of each changed key, using the key's current value in the index x.
func (a *application) updateTree(table byte, x *index, changed []cell) {
	for _, c := range changed {
		a.setLeaf(table, x.get(c.key))
	}
	a.tree.Advance()
}

func (a *application) setLeaf(table byte, c cell) {
	a.unchargedWrites.count++
	a.unchargedWrites.bytes += uint64(len(c.key) + len(c.value))
	if c.present {
		a.tree.Set(table, []byte(c.key), []byte(c.value))
	} else {
		a.tree.Remove(table, []byte(c.key))
	}
}

// SetRules sets the value that Tx.Rules returns. That value is configuration, so Rollback and Restore do not change it.
func (a *application) SetRules(rules int) { a.rulesVersion = rules }

// Version implements protocols.Application.
func (a *application) Version() uint64 { return a.undo.Version() }

// Rollback implements protocols.Application.
func (a *application) Rollback(v uint64) error {
	err := a.undo.Rollback(v, func(replaced replacedCells) {
		revert(a.index, replaced.applicationCells)
		a.updateTree(keyproof.Table, a.index, replaced.applicationCells)
		a.revertDeviceTable(replaced.deviceCells)
	})
	a.recentOps.truncate(a.Version())
	return err
}

// Release implements protocols.Application.
func (a *application) Release(v uint64) { a.undo.Release(v) }

// Root implements protocols.Application.
func (a *application) Root() protocols.Digest {
	a.selfTestPeriodically()
	return keyproof.Root(a.Version(), a.tree.Root())
}

// CoalescesBlocks lets replicas certify a batch of operations as one block, with one root.
func (*application) CoalescesBlocks() bool { return true }

// Prove implements keyproof.Prover.
func (a *application) Prove(key string) ([]byte, *keyproof.Proof) {
	return a.index.get(key).bytes(), keyproof.New(a.tree, keyproof.Table, key)
}

// Query implements protocols.Application. Without a query function, q is a key and the result is its value.
func (a *application) Query(q []byte) []byte {
	tx := Tx{index: a.index, activeRulesVersion: a.rulesVersion, readOnly: true}
	if a.query == nil {
		return tx.Get(string(q))
	}
	result, err := tx.run(a.query, "query", q)
	if err != nil {
		a.onError(err)
	}
	return result
}
