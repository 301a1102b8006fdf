// SPDX-License-Identifier: Apache-2.0

// Package portaltest stands in for a cluster in tests of the portal's parts: it orders each transaction at once, in a block of
// its own with a real certificate, and gives the block to the copy of the ledger.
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

// Replicas and Faults of the cluster; F+1 of them sign each block.
const (
	Replicas = 4
	Faults   = 1
)

// Cluster orders transactions and implements order.Sender.
type Cluster struct {
	Ledger *ledger.Ledger
	// Keys are those of the replicas, which sign certificates.
	Keys   *auth.Ring
	scheme protocols.AppScheme

	mu    sync.Mutex
	state *market.State
	fail  error
	held  [][]byte
	sent  int
}

// New returns a cluster at a genesis, with signatures of accounts under a scheme. It sets max_tick_ms to 0 in the
// genesis, so that tests may jump the clock.
func New(t testing.TB, g *market.Genesis, scheme protocols.AppScheme) *Cluster {
	t.Helper()
	jumps := market.GenesisParam{Key: market.MaxTickMS, Value: 0}
	if uint64(g.Rules) >= market.MaxTickMS.Since() && !slices.Contains(g.Params, jumps) {
		g.Params = append([]market.GenesisParam{jumps}, g.Params...)
	}
	return NewPausing(t, g, scheme)
}

// NewPausing is New with the genesis unchanged.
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

// Order has transactions executed as one block and returns their results.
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

// Fail lets all that is sent from now on fail with err. What fails with order.ErrPending is kept until Release.
func (c *Cluster) Fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fail = err
}

// Release orders what was kept, and what comes from now on.
func (c *Cluster) Release() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	ops := c.held
	c.fail, c.held = nil, nil
	if len(ops) == 0 {
		return nil
	}
	_, err := c.order(ops)
	return err
}

// Sent is how many transactions were sent.
func (c *Cluster) Sent() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sent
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
	c.sent++
	if c.fail != nil {
		if errors.Is(c.fail, order.ErrPending) {
			c.held = append(c.held, op)
		}
		return ledger.Receipt{}, c.fail
	}
	if _, err := c.order([][]byte{op}); err != nil {
		return ledger.Receipt{}, err
	}
	r, _ := c.Ledger.Receipt(x.ID())
	return r, nil
}

// Late returns another copy of the ledger, of somebody who comes now and has missed everything before: it has no receipts.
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
