// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Machine holds a follower's copy of the state. It receives only verified blocks and states, in order.
type Machine interface {
	// Certificate returns the certificate of the current state, which is zero at genesis.
	Certificate() smr.Certificate
	// Apply executes the requests that lead from the current state to c, and fails if the resulting root differs from
	// c.Root. The callback maps a request's position, counted from 1, to the record of the epoch that executed the
	// request.
	Apply(a protocols.Auth, c *smr.Certificate, requests []protocols.Request, at func(uint64) *epoch.Record) error
	// Adopt replaces the state with app, whose root is c.Root. If c is zero, app holds the genesis state, and everything
	// derived from the old state must be dropped.
	Adopt(c *smr.Certificate, app protocols.Application) error
	// Application returns the state for reading, or nil if the follower does not serve states.
	Application() protocols.Application
}

// NewMachine returns a Machine for an application whose state matches the given certificate. prepare, if not nil, is
// called before the first request of each epoch and after a state transfer.
func NewMachine(
	app protocols.Application, at smr.Certificate, prepare func(protocols.Application, *epoch.Record),
) Machine {
	return &machine{app: app, stateCert: at, prepare: prepare}
}

type machine struct {
	app            protocols.Application
	stateCert      smr.Certificate
	prepare        func(protocols.Application, *epoch.Record)
	preparedRecord *epoch.Record
}

func (m *machine) Certificate() smr.Certificate       { return m.stateCert }
func (m *machine) Application() protocols.Application { return m.app }

func (m *machine) Adopt(c *smr.Certificate, app protocols.Application) error {
	m.app, m.stateCert, m.preparedRecord = app, *c, nil
	return nil
}

func (m *machine) Apply(
	a protocols.Auth, c *smr.Certificate, requests []protocols.Request, at func(uint64) *epoch.Record,
) error {
	before := m.app.Version()
	execute := func(skipped []operationPart) protocols.Digest { return m.execute(a, requests, at, skipped) }
	if root := execute(nil); root != c.Root && !m.skipFixedPanics(before, requests, c.Root, execute) {
		err := fmt.Errorf("the operations up to %d produce root %v, but the certified root is %v; "+
			"check that this node has the validators' release and genesis, or run it on the program with which they "+
			"executed these operations", c.Applied, root, c.Root)
		return errors.Join(err, m.app.Rollback(before))
	}
	m.app.Release(m.app.Version())
	m.stateCert = *c
	return nil
}

// execute applies the requests of the next block, and returns the new state root. The operations listed in skipped are
// treated as if they had panicked.
func (m *machine) execute(
	a protocols.Auth, requests []protocols.Request, at func(uint64) *epoch.Record, skipped []operationPart,
) protocols.Digest {
	verify := a.VerifyApp
	attributed, _ := m.app.(protocols.Attributed)
	for i := range requests {
		if m.prepare != nil {
			if record := at(m.stateCert.Applied + uint64(i) + 1); record != m.preparedRecord {
				m.prepare(m.app, record)
				m.preparedRecord = record
			}
		}
		r := &requests[i]
		a.Charge(protocols.OpApply, wrapper.PlainSize(r.Op))
		var parts []int
		for ; len(skipped) > 0 && skipped[0].requestIndex == i; skipped = skipped[1:] {
			parts = append(parts, skipped[0].partIndex)
		}
		if attributed != nil {
			attributed.ApplyFrom(r.Client, r.Op, verify)
		} else {
			divergence.ApplySkipping(m.app, r.Op, verify, parts)
		}
	}
	wrapper.ChargeRoot(m.app, a)
	return m.app.Root()
}
