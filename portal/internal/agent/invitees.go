// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/portal/internal/invite"
	"github.com/edgebft/edgebft/workloads/market"
)

// guest is who has used an invitation.
type guest struct {
	Invitation string    `json:"invitation"`
	End        time.Time `json:"end"`
	Tokens     uint64    `json:"tokens,string"`
	// Keys that came with the invitation. At most one of them has an account: somebody may have lost the first key before that.
	Keys []hash `json:"keys"`
	// Payment is the signed transaction with the tokens, once it was begun.
	Payment []byte `json:"payment,omitempty"`
	// Paying is all that earlier versions noted of a payment: the ledger's time in ms after which it has arrived or is void.
	Paying uint64 `json:"paying,omitempty,string"`
	Paid   bool   `json:"paid,omitempty"`
	// Owed says that the registrar did not have the tokens.
	Owed bool `json:"owed,omitempty"`
}

// keysMost bounds the keys that may come with one invitation.
const keysMost = 16

// guests are those whose invitations are not over.
type guests struct{ *book[*guest] }

func openGuests(path string) (*guests, error) {
	b, err := openBook[*guest](path, "the list of enrolled users", "--guests")
	return &guests{b}, err
}

// of returns the guest with an invitation, who may be new.
func (b *guests) of(v *invite.Invitation) *guest {
	name := fmt.Sprintf("%x", v.ID)
	for _, g := range b.list {
		if g.Invitation == name {
			return g
		}
	}
	return &guest{Invitation: name, End: v.End.UTC(), Tokens: v.Tokens}
}

// expect notes, before anybody can sign it, that an invitation may open the account of a key.
func (b *guests) expect(g *guest, key market.Key) error {
	if !slices.Contains(b.list, g) {
		b.list = append(b.list, g)
	}
	if slices.Contains(g.Keys, hash(key)) {
		return b.keep()
	}
	g.Keys = append(g.Keys, hash(key))
	return b.write()
}

func (b *guests) unpaid() (list []*guest) {
	for _, g := range b.list {
		if !g.Paid {
			list = append(list, g)
		}
	}
	return list
}

// pay notes a payment before it is sent.
func (b *guests) pay(g *guest, payment []byte) error {
	g.Payment, g.Paying, g.Owed = payment, 0, false
	return b.write()
}

// owe notes that a payment was refused: there is none under way.
func (b *guests) owe(g *guest) error {
	g.Payment, g.Paying, g.Owed = nil, 0, true
	return b.write()
}

func (b *guests) paid(g *guest) error {
	g.Paid, g.Payment = true, nil
	return b.write()
}

// sweep forgets guests some time after nobody can use their invitations any more, unless they are to get tokens.
func (b *guests) sweep(now time.Time) error {
	before := len(b.list)
	b.list = slices.DeleteFunc(b.list, func(g *guest) bool {
		return now.Sub(g.End) > time.Hour && (g.Paid || g.Payment == nil && g.Paying == 0 && !g.Owed)
	})
	if len(b.list) == before {
		return nil
	}
	return b.write()
}
