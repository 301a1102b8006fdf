// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Prechecked holds the results of the signature checks of a batch that were made before its execution, on the admission
// cores. A nil *Prechecked holds no results.
type Prechecked struct {
	checks         []protocols.SigCheck
	invalidIndexes Bitset
	cursor         int

	// senders[i] is the client whose request needs checks[i]. Only Executor.Precheck fills this slice.
	senders []protocols.NodeID
	forgers *probationTable
}

// NewPrechecked collects the checks of a batch.
func NewPrechecked(app protocols.Application, batch []protocols.Request) *Prechecked {
	p := &Prechecked{}
	for i := range batch {
		p.checks = app.Checks(p.checks, batch[i].Op)
	}
	return p
}

// Precheck is like NewPrechecked for the executor's application. It also marks the signatures of clients that have sent
// an invalid one as suspect, so that they are verified singly. Otherwise each forgery would fail a batch verification,
// and the batch would have to be bisected.
func (x *Executor) Precheck(batch []protocols.Request) *Prechecked {
	p := &Prechecked{forgers: &x.forgers}
	for i := range batch {
		client := batch[i].Client
		p.checks = x.app.Checks(p.checks, batch[i].Op)
		if p.senders == nil && len(p.checks) > 0 {
			// Preallocate two checks per remaining request, since most requests have one or two signatures.
			p.checks = slices.Grow(p.checks, 2*(len(batch)-1-i))
			p.senders = make([]protocols.NodeID, 0, cap(p.checks))
		}
		for len(p.senders) < len(p.checks) {
			p.checks[len(p.senders)].Suspect = x.forgers.consumeProbation(client)
			p.senders = append(p.senders, client)
		}
	}
	return p
}

// Checks returns the signatures to verify.
func (p *Prechecked) Checks() []protocols.SigCheck { return p.checks }

// Answer records which of the checks failed.
func (p *Prechecked) Answer(bad []int) {
	for _, i := range bad {
		p.invalidIndexes.Add(i)
		if i < len(p.senders) {
			p.forgers.add(p.senders[i])
		}
	}
}

// record stores the result of a check that Application.Checks did not list.
func (p *Prechecked) record(c protocols.SigCheck, ok bool) {
	c.Message, c.Signature = bytes.Clone(c.Message), bytes.Clone(c.Signature) // the caller may reuse them
	if !ok {
		p.invalidIndexes.Add(len(p.checks))
	}
	p.checks = append(p.checks, c)
}

func (p *Prechecked) lookup(c protocols.SigCheck) (ok, found bool) {
	if p == nil {
		return false, false
	}
	// The application verifies signatures in the order in which it listed them, so the next entry almost always
	// matches.
	for range p.checks {
		if p.cursor >= len(p.checks) {
			p.cursor = 0
		}
		i := p.cursor
		p.cursor++
		q := &p.checks[i]
		if q.Key == c.Key && q.Cofactored == c.Cofactored && bytes.Equal(q.Signature, c.Signature) &&
			bytes.Equal(q.Message, c.Message) {
			return !p.invalidIndexes.Has(i), true
		}
	}
	return false, false
}

// probationTable counts, for each client that sent an invalid signature, how many of its next signatures are suspect.
// It is not replicated, and affects only costs.
type probationTable map[protocols.NodeID]int

const (
	// probationSignatures is the number of a client's signatures that are verified singly after a forgery. It limits
	// how often that client can make a batch verification fail.
	probationSignatures = 1024
	// maxForgers bounds the clients in a probationTable, which is emptied when it is full.
	maxForgers = 1 << 14
)

func (f *probationTable) add(client protocols.NodeID) {
	if *f == nil || len(*f) >= maxForgers {
		*f = make(probationTable)
	}
	(*f)[client] = probationSignatures
}

// consumeProbation reports whether a client is on probation for an invalid signature, so that its next signature should
// be verified singly. Each call shortens the probation by one signature.
func (f *probationTable) consumeProbation(client protocols.NodeID) bool {
	left := (*f)[client]
	if left == 1 {
		delete(*f, client)
	} else if left > 1 {
		(*f)[client]--
	}
	return left > 0
}
