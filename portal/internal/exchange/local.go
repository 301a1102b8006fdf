// SPDX-License-Identifier: Apache-2.0

// Package exchange carries the federation's relay protocol (package relayer) between ledgers over HTTP. The portal of a
// site sends requests to its hub through an [Uplink]. Every portal answers such requests with [Local.Serve].
package exchange

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

// The errors that this package adds to those of package federation.
var (
	ErrUnavailable = errors.New("this portal cannot relay")
	ErrOtherChain  = errors.New("the portal serves another ledger")

	errUncertified = fmt.Errorf("%w: the current validators have not certified its state", ErrUnavailable)
)

// Local performs this portal's side of an exchange with another ledger, using the portal's own ledger copy.
type Local struct {
	Ledger  *ledger.Ledger
	Cluster uint64
	Epochs  func() (*epoch.Record, []epoch.Link)
	// Submit sends an operation to the validators, and returns the result that f+1 of them agree on.
	Submit func(ctx context.Context, op []byte) (result []byte, err error)

	peerLocks sync.Map // a semaphore per registered peer, held while one of its operations is in flight
}

// epochOnlySource returns a relayer.Source that has the epoch history but no ledger state.
func (l *Local) epochOnlySource() *relayer.Source {
	founding, links := l.Epochs()
	return &relayer.Source{Cluster: l.Cluster, Founding: founding, Links: links}
}

// withSource calls f with exclusive access to a trusted, certified state.
func (l *Local) withSource(f func(*relayer.Source)) error {
	s := l.epochOnlySource()
	if !l.Ledger.ViewCertified(func(v *ledger.View) {
		s.View, s.Certificate = v.Federation(), &v.Certificate
		f(s)
	}) {
		return errUncertified
	}
	return nil
}

// peerCopy is a copy of one peer's ledger record, which is all the state needed to verify that peer's operations.
// Decoding, hashing and signature checks can therefore run without the ledger's lock.
type peerCopy struct {
	federation.View // always nil; embedded only to satisfy the interface
	key             federation.Pair
	row             *federation.Peer
}

func (c *peerCopy) Chain() uint32 { return c.key.Local }

func (c *peerCopy) Peer(k federation.Pair) *federation.Peer {
	if k != c.key {
		return nil
	}
	return c.row
}

// sourceForPeer returns a relayer.Source that holds only one peer's record. That is enough to verify the peer's
// operations, but not to build proofs.
func (l *Local) sourceForPeer(peer uint32) (*relayer.Source, error) {
	s, c, certified := l.epochOnlySource(), new(peerCopy), false
	trusted := l.Ledger.IfTrusted(func() {
		l.Ledger.View(func(v *ledger.View) {
			c.key, certified = federation.Pair{Local: v.Chain(), Remote: peer}, len(v.Certificate.Signers) > 0
			if row := v.Federation().Peer(c.key); row != nil {
				c.row = new(*row)
			}
		})
	})
	if s.View = c; !trusted || !certified {
		return s, errUncertified
	}
	return s, nil
}

// newVerifier returns a function that checks the signatures of one operation. After the first invalid signature, the
// function rejects all further signatures without verifying them.
func (l *Local) newVerifier() protocols.Verify {
	valid := true
	return func(c protocols.SigCheck) bool {
		valid = valid && l.Ledger.Verify(c)
		return valid
	}
}

// HasPeer reports whether the ledger has registered a federation peer with the given chain ID.
func (l *Local) HasPeer(peer uint32) (ok bool) {
	l.Ledger.View(func(v *ledger.View) {
		ok = v.Federation().Peer(federation.Pair{Local: v.Chain(), Remote: peer}) != nil
	})
	return ok
}

// Serve answers an exchange request. The second result is true if the request's operation was submitted and executed.
func (l *Local) Serve(ctx context.Context, r *relayer.Request) (response *relayer.Response, advanced bool, err error) {
	s, err := l.sourceForPeer(r.Peer)
	if err != nil {
		return nil, false, err
	}
	if r.Chain != s.Chain() {
		return nil, false, fmt.Errorf("%w: chain %d instead of %d", ErrOtherChain, s.Chain(), r.Chain)
	}
	admitted, err := s.Admit(r, l.newVerifier())
	if err == nil && admitted.Op != nil {
		advanced, err = l.execute(ctx, r.Peer, admitted.Op)
	}
	if err == nil {
		err = l.withSource(func(s *relayer.Source) { response = s.Answer(admitted) })
	}
	return response, advanced, err
}

// execute submits a verified operation. It first waits for any earlier operation from the same peer, and submits only
// the part that is still unapplied afterwards.
func (l *Local) execute(ctx context.Context, peer uint32, op []byte) (advanced bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, relayer.Timeout)
	defer cancel()
	stored, _ := l.peerLocks.LoadOrStore(peer, make(chan struct{}, 1))
	peerLock := stored.(chan struct{})
	select {
	case peerLock <- struct{}{}:
	case <-ctx.Done():
		return false, fmt.Errorf("%w: an earlier operation of chain %d is still pending", ErrUnavailable, peer)
	}
	if op, err = l.unappliedPart(peer, op); op == nil {
		<-peerLock
		return false, err
	}
	done := make(chan error, 1)
	go func() { // outlives ctx; otherwise a caller could submit duplicates by disconnecting
		defer func() { <-peerLock }()
		done <- l.submitAndAwait(peer, op)
	}()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		return false, fmt.Errorf("%w: its validators have not executed the operation: %w", ErrUnavailable, err)
	}
	return true, nil
}

// unappliedPart returns the part of an operation that would still advance the ledger, or nil if there is none. The
// caller must already have verified the operation's signatures.
func (l *Local) unappliedPart(peer uint32, op []byte) ([]byte, error) {
	s, err := l.sourceForPeer(peer)
	if err != nil {
		return nil, err
	}
	request := &relayer.Request{Query: relayer.Query{Peer: peer, Chain: s.Chain()}, Op: op}
	if admitted, err := s.Admit(request, func(protocols.SigCheck) bool { return true }); err == nil {
		return admitted.Op, nil
	}
	return nil, nil
}

func (l *Local) submitAndAwait(peer uint32, op []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), relayer.Timeout)
	defer cancel()
	result, err := l.Submit(ctx, op)
	if err != nil {
		return err
	}
	for {
		changed := l.Ledger.Changed()
		if rest, err := l.unappliedPart(peer, op); rest == nil && err == nil {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("the reply was %v, but no block confirms it", market.CodeOf(result))
		}
	}
}

// Identity returns a proof of this ledger's validator set and hub.
func (l *Local) Identity() (x fedapi.LedgerIdentity, err error) {
	unavailable := l.withSource(func(s *relayer.Source) { x, err = fedapi.NewIdentity(s) })
	return x, errors.Join(unavailable, err)
}
