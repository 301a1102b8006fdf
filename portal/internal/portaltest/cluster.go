// SPDX-License-Identifier: Apache-2.0

// Package portaltest provides a fake cluster for tests of the portal's components. It orders each transaction
// immediately, in its own block with a real certificate, and applies the block to the portal's copy of the ledger.
package portaltest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/order"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// Replicas is the cluster's size, and Faults is f, the number of faulty replicas that it tolerates. Each block is
// signed by f+1 replicas.
const (
	Replicas = 4
	Faults   = 1
)

// Cluster orders transactions and implements order.Sender.
type Cluster struct {
	Ledger *ledger.Ledger
	// Keys holds the keys with which the replicas sign certificates.
	Keys   *auth.Ring
	scheme protocols.AppScheme

	mu        sync.Mutex
	state     *market.State
	sendErr   error
	heldOps   [][]byte
	sentCount int
}

// New returns a cluster in the genesis state, which verifies account signatures with scheme. It sets max_tick_ms to 0
// in the genesis, so that tests may jump the clock.
func New(t testing.TB, g *market.Genesis, scheme protocols.AppScheme) *Cluster {
	t.Helper()
	jumps := market.GenesisParam{Key: market.MaxTickMS, Value: 0}
	if uint64(g.Rules) >= market.MaxTickMS.Since() && !slices.Contains(g.Params, jumps) {
		g.Params = append([]market.GenesisParam{jumps}, g.Params...)
	}
	return NewPausing(t, g, scheme)
}

// NewPausing is like [New], but keeps max_tick_ms in the genesis, so ledger time may pause if the clock jumps.
func NewPausing(t testing.TB, g *market.Genesis, scheme protocols.AppScheme) *Cluster {
	t.Helper()
	s, err := market.New(g)
	if err != nil {
		t.Fatal(err)
	}
	l, err := ledger.New(g, scheme)
	if err != nil {
		t.Fatal(err)
	}
	return &Cluster{Ledger: l, Keys: auth.NewReal(uint64(g.Chain), []byte("portaltest")), scheme: scheme, state: s}
}

func (c *Cluster) verify(x protocols.SigCheck) bool {
	return x.Valid(c.scheme)
}

// Order executes transactions as one block and returns their results.
func (c *Cluster) Order(ops ...[]byte) (results [][]byte, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.order(ops)
}

func (c *Cluster) order(ops [][]byte) (results [][]byte, err error) {
	requests := make([]protocols.Request, len(ops))
	for i, op := range ops {
		results = append(results, append([]byte(nil), c.state.Apply(op, c.verify)...))
		requests[i].Op = op
	}
	c.state.Release(c.state.Version())
	cert := &smr.Certificate{Applied: c.state.Version(), Root: c.state.Root()}
	for i := range protocols.NodeID(Faults + 1) {
		a := auth.New(c.Keys.Keys(i), "", nil)
		if i == 0 {
			cert.Block = a.Digest(fmt.Append(nil, "block", cert.Applied))
		}
		cert.Signers = append(cert.Signers, i)
		cert.Signatures = append(cert.Signatures, a.Sign(smr.TagCertify, cert.Digest(a)))
	}
	return results, c.Ledger.Apply(cert, requests)
}

// Fail makes later calls of Send fail with err. If err is order.ErrPending, their transactions are held until Release.
func (c *Cluster) Fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sendErr = err
}

// Release orders the held transactions and undoes Fail.
func (c *Cluster) Release() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	ops := c.heldOps
	c.sendErr, c.heldOps = nil, nil
	if len(ops) == 0 {
		return nil
	}
	_, err := c.order(ops)
	return err
}

// Sent returns the number of transactions sent.
func (c *Cluster) Sent() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sentCount
}

// Send implements order.Sender.
func (c *Cluster) Send(_ context.Context, op []byte) (ledger.Receipt, error) {
	x, _, err := market.DecodeTx(op)
	if err != nil {
		return ledger.Receipt{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if r, ok := c.Ledger.Receipt(x.ID()); ok && !r.Code.Refused() {
		return r, nil
	}
	c.sentCount++
	if c.sendErr != nil {
		if errors.Is(c.sendErr, order.ErrPending) {
			c.heldOps = append(c.heldOps, op)
		}
		return ledger.Receipt{}, c.sendErr
	}
	if _, err := c.order([][]byte{op}); err != nil {
		return ledger.Receipt{}, err
	}
	r, _ := c.Ledger.Receipt(x.ID())
	return r, nil
}

// Late returns a new copy of the ledger as a late joiner would have it: with the current state, but without receipts.
func (c *Cluster) Late(t testing.TB, g *market.Genesis) *ledger.Ledger {
	t.Helper()
	l, err := ledger.New(g, c.scheme)
	if err != nil {
		t.Fatal(err)
	}
	s, err := market.New(g)
	if err != nil {
		t.Fatal(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var snapshot bytes.Buffer
	if err := errors.Join(c.state.Snapshot(&snapshot), s.Restore(&snapshot)); err != nil {
		t.Fatal(err)
	}
	var cert smr.Certificate
	c.Ledger.View(func(v *ledger.View) { cert = v.Certificate })
	if err := l.Adopt(&cert, s); err != nil {
		t.Fatal(err)
	}
	return l
}
