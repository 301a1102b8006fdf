// SPDX-License-Identifier: Apache-2.0

package federation

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// MaxLinks is the maximum number of epoch changes that one Update can prove.
const MaxLinks = 16

// Update (UPDATE) proves a peer's reconfigurations, so that the receiving ledger stores the peer's new validators.
type Update struct {
	Header
	Links []epoch.Link
}

// Encode returns the update as an encoded ledger operation.
func (u *Update) Encode() []byte {
	b := appendCount(u.encode(kindUpdate, 0), len(u.Links))
	for i := range u.Links {
		b = appendLink(b, &u.Links[i])
	}
	return b
}

func (r *reader) readUpdate(h Header) *Update {
	u := &Update{h, make([]epoch.Link, r.readCount(MaxLinks, 1))}
	for i := range u.Links {
		u.Links[i] = r.readLink()
	}
	return u
}

func (u *Update) advances(*Peer) bool { return len(u.Links) > 0 }

func (u *Update) verify(_ *Peer, verify protocols.Verify) error {
	if _, err := u.Validators.Follow(u.Links, verify); err != nil {
		return fmt.Errorf("%w: %w", ErrProof, err)
	}
	return nil
}

func (u *Update) apply(l Ledger) []Outcome {
	last := Validators{u.Validators.Cluster, &u.Links[len(u.Links)-1].Record}
	p := l.WritablePeer(u.Receiver)
	p.Epoch, p.Validators = last.Record.Epoch, last.Digest()
	return nil
}
