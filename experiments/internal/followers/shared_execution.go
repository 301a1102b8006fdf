// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"bytes"

	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// sharedExecution executes each request once for all leaves, on behalf of the first leaf that receives it.
type sharedExecution struct {
	machine follow.Machine
	// signatures holds, for each executed request, the signatures that were verified during its execution.
	signatures [][]protocols.SigCheck
	// rootBytes holds, for each executed request, the number of bytes that were hashed to compute a state root after that
	// request.
	rootBytes []int
}

// appendSigChecks appends the signatures of the request at a position.
func (s *sharedExecution) appendSigChecks(dst []protocols.SigCheck, position uint64, op []byte) []protocols.SigCheck {
	if position <= uint64(len(s.signatures)) {
		return append(dst, s.signatures[position-1]...)
	}
	return s.machine.Application().Checks(dst, op)
}

// recordingAuth records the costs of execution in a sharedExecution. It relies on a Machine charging OpApply before
// each request, and OpDigest for each state root.
type recordingAuth struct {
	protocols.Auth
	shared *sharedExecution
}

func (a recordingAuth) Charge(op protocols.Op, size int) {
	if s := a.shared; op == protocols.OpApply {
		s.signatures, s.rootBytes = append(s.signatures, nil), append(s.rootBytes, 0)
	} else if op == protocols.OpDigest {
		s.rootBytes[len(s.rootBytes)-1] += size
	}
	a.Auth.Charge(op, size)
}

func (a recordingAuth) VerifyApp(c protocols.SigCheck) bool {
	c.Message, c.Signature = bytes.Clone(c.Message), bytes.Clone(c.Signature)
	last := &a.shared.signatures[len(a.shared.signatures)-1]
	*last = append(*last, c)
	return a.Auth.VerifyApp(c)
}

// sharedMachine is the follow.Machine of a leaf without its own application state. It only tracks the leaf's position
// in a sharedExecution.
type sharedMachine struct {
	shared      *sharedExecution
	certificate smr.Certificate
	// ownMachine is set while a state transfer has put the leaf ahead of the shared execution.
	ownMachine follow.Machine
}

func (m *sharedMachine) Certificate() smr.Certificate       { return m.certificate }
func (m *sharedMachine) Application() protocols.Application { return nil }

func (m *sharedMachine) Adopt(c *smr.Certificate, app protocols.Application) error {
	m.certificate, m.ownMachine = *c, follow.NewMachine(app, *c, nil)
	return nil
}

func (m *sharedMachine) Apply(
	a protocols.Auth, c *smr.Certificate, requests []protocols.Request, at func(uint64) *epoch.Record,
) (err error) {
	if m.certificate.Applied > m.shared.machine.Certificate().Applied {
		err = m.ownMachine.Apply(a, c, requests, at)
	} else {
		m.ownMachine, err = nil, m.shared.apply(a, c, requests, at)
	}
	if err == nil {
		m.certificate = *c
	}
	return err
}

// apply applies a block for one leaf. It executes only the requests that no other leaf has executed yet. For requests
// that were already executed, it just charges the recorded CPU cost to the authenticator a.
func (s *sharedExecution) apply(
	a protocols.Auth, c *smr.Certificate, requests []protocols.Request, at func(uint64) *epoch.Record,
) error {
	first, executed := c.Applied-uint64(len(requests)), s.machine.Certificate().Applied
	for i, signatures := range s.signatures[first:min(executed, c.Applied)] {
		a.Charge(protocols.OpApply, wrapper.PlainSize(requests[i].Op))
		for _, check := range signatures {
			a.VerifyApp(check)
		}
		if size := s.rootBytes[first+uint64(i)]; size > 0 {
			a.Charge(protocols.OpDigest, size)
		}
	}
	if c.Applied <= executed {
		return nil
	}
	// Drop the records of a block that was rolled back.
	s.signatures, s.rootBytes = s.signatures[:executed], s.rootBytes[:executed]
	return s.machine.Apply(recordingAuth{a, s}, c, requests[executed-first:], at)
}
