// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/portal/internal/invite"
	"github.com/edgebft/edgebft/workloads/market"
)

// invitee is the record of a user who has presented an invitation.
type invitee struct {
	Invitation string    `json:"invitation"`
	End        time.Time `json:"end"`
	Tokens     uint64    `json:"tokens,string"`
	// Keys lists the keys that were presented with the invitation. A user may lose a key before the account is opened,
	// and retry with another. At most one of the keys has an account.
	Keys []hash `json:"keys"`
	// Payment is the signed transfer of the tokens, once the payment has started.
	Payment []byte `json:"payment,omitempty"`
	// Paying is set only in files from earlier releases, which did not store Payment. Paying is the ledger time in ms by
	// which the payment has either executed or expired.
	Paying uint64 `json:"paying,omitempty,string"`
	Paid   bool   `json:"paid,omitempty"`
	// Owed is set if the registrar had too few tokens to pay.
	Owed bool `json:"owed,omitempty"`
}

// maxKeysPerInvitation bounds the keys that may be presented with one invitation.
const maxKeysPerInvitation = 16

// inviteeStore holds the invitees until their invitations have expired.
type inviteeStore struct{ *persistentList[*invitee] }

func openInvitees(path string) (*inviteeStore, error) {
	b, err := openPersistentList[*invitee](path, "the list of enrolled users", "--guests")
	return &inviteeStore{b}, err
}

// findOrNew returns the record for an invitation, or a new record that is not stored yet.
func (b *inviteeStore) findOrNew(v *invite.Invitation) *invitee {
	name := fmt.Sprintf("%x", v.ID)
	for _, g := range b.list {
		if g.Invitation == name {
			return g
		}
	}
	return &invitee{Invitation: name, End: v.End.UTC(), Tokens: v.Tokens}
}

// recordKey durably records that an invitation may open an account for key. It must be called before the newcomer can
// sign the transaction that opens the account.
func (b *inviteeStore) recordKey(g *invitee, key market.Key) error {
	if !slices.Contains(b.list, g) {
		b.list = append(b.list, g)
	}
	if slices.Contains(g.Keys, hash(key)) {
		return b.flush()
	}
	g.Keys = append(g.Keys, hash(key))
	return b.write()
}

func (b *inviteeStore) unpaidInvitees() (list []*invitee) {
	for _, g := range b.list {
		if !g.Paid {
			list = append(list, g)
		}
	}
	return list
}

// recordPayment stores a payment before it is sent.
func (b *inviteeStore) recordPayment(g *invitee, payment []byte) error {
	g.Payment, g.Paying, g.Owed = payment, 0, false
	return b.write()
}

// markOwed records that the invitee could not be paid, and that no payment is in flight.
func (b *inviteeStore) markOwed(g *invitee) error {
	g.Payment, g.Paying, g.Owed = nil, 0, true
	return b.write()
}

func (b *inviteeStore) markPaid(g *invitee) error {
	g.Paid, g.Payment = true, nil
	return b.write()
}

// prune deletes invitees an hour after their invitations have expired, unless a payment is pending or owed.
func (b *inviteeStore) prune(now time.Time) error {
	before := len(b.list)
	b.list = slices.DeleteFunc(b.list, func(g *invitee) bool {
		return now.Sub(g.End) > time.Hour && (g.Paid || g.Payment == nil && g.Paying == 0 && !g.Owed)
	})
	if len(b.list) == before {
		return nil
	}
	return b.write()
}
