// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// copyOf is an application that follows the certified blocks and is otherwise read only.
type copyOf struct {
	env protocols.Env
	app protocols.Application
	at  smr.Certificate // of its state; all zero at genesis
	// prepare, if not nil, is called before each operation with its place in the history.
	prepare func(app protocols.Application, request uint64)
}

// apply executes a block, the next one. If that does not lead to the certified root it changes
// nothing.
func (s *copyOf) apply(b *block) error {
	auth, before := s.env.Auth(), s.app.Version()
	attributed, _ := s.app.(protocols.Attributed)
	for i := range b.requests {
		r := &b.requests[i]
		auth.Charge(protocols.OpApply, len(r.Op))
		if s.prepare != nil {
			s.prepare(s.app, s.at.Applied+uint64(i)+1)
		}
		if attributed != nil {
			attributed.ApplyFrom(r.Client, r.Op, auth.VerifyApp)
		} else {
			s.app.Apply(r.Op, auth.VerifyApp)
		}
	}
	if root := s.app.Root(); root != b.Root {
		err := fmt.Errorf("the operations up to %d produce root %v, but the certified root is %v", b.Applied, root, b.Root)
		return errors.Join(err, s.app.Rollback(before))
	}
	s.app.Release(s.app.Version())
	s.at = b.Certificate
	return nil
}

// restore replaces the state by a snapshot that leads to a certified root.
func (s *copyOf) restore(app protocols.Application, c *smr.Certificate, snapshot []byte) error {
	s.env.Auth().Charge(protocols.OpSnapshot, len(snapshot))
	r := bytes.NewReader(snapshot)
	if err := app.Restore(r); err != nil {
		return err
	}
	if root := app.Root(); r.Len() > 0 || root != c.Root || app.Version() != c.Applied {
		return fmt.Errorf("a state with the root %v after %d operations; the certificate is for %v after %d", root, app.Version(), c.Root, c.Applied)
	}
	s.app, s.at = app, *c
	return nil
}
