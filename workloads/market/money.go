// SPDX-License-Identifier: Apache-2.0

package market

// Pot is money that belongs to no account: the two funds and the escrows.
type Pot uint8

// Pots. KITTY and FEES are funds; each of the others equals the sum over its
// objects.
const (
	Kitty Pot = iota
	Fees
	PotBids     // locks of bids
	PotAwards   // award escrows
	PotChannels // deposits of channels
	PotBudgets  // budgets of services
	PotOffers   // locked stakes of offers
	PotVotes    // locked stakes of votes
	numPots
)

// Pots of tier 2. Each gets its row when it first holds money.
const (
	PotSessions  = numPots + iota // locks of charging sessions
	PotOrders                     // locks of orders for energy
	PotShipments                  // escrows of shipments
	PotCovers                     // sums of covers
	allPots
)

var potNames = [allPots]string{"KITTY", "FEES", "BIDS", "AWARDS", "CHANNELS", "BUDGETS", "OFFERS", "VOTES", "SESSIONS", "ORDERS", "SHIPMENTS", "COVERS"}

func (p Pot) String() string { return potNames[min(p, allPots-1)] }

// potKey encodes a pot as its name. No name is a prefix of another.
func potKey(c *codec, k *Pot) {
	if c.enc {
		c.b = append(c.b, k.String()...)
		return
	}
	for p := range allPots {
		name := potNames[p]
		if len(c.b)-c.off >= len(name) && string(c.b[c.off:c.off+len(name)]) == name {
			c.off += len(name)
			*k = p
			return
		}
	}
	c.fail()
}

// Pot returns the balance of a pot.
func (s *State) Pot(p Pot) uint64 {
	amount, _ := read(s.pots, p)
	return amount
}

// pay puts money into a pot. Money is conserved and the supply below 2^62, so no
// sum overflows.
func (s *State) pay(p Pot, amount uint64) {
	if amount == 0 {
		return
	}
	if v := s.pots.mut(p); v != nil {
		*v += amount
	} else {
		s.pots.put(p, amount)
	}
}

// draw takes money out of a pot.
func (s *State) draw(p Pot, amount uint64) {
	if amount != 0 {
		*s.pots.mut(p) -= amount
	}
}

// credit adds to a balance.
func (s *State) credit(acc, amount uint64) {
	if amount != 0 {
		s.accounts.mut(acc).Balance += amount
	}
}

// debit subtracts from a balance. The caller must have checked that the balance suffices.
func (s *State) debit(acc, amount uint64) {
	if amount != 0 {
		s.accounts.mut(acc).Balance -= amount
	}
}

// opened and closed count an account's open objects.
func (s *State) opened(acc uint64) { s.accounts.mut(acc).Open++ }
func (s *State) closed(acc uint64) { s.accounts.mut(acc).Open-- }

// atLimit reports whether the account may not open another object.
func (s *State) atLimit(acc uint64) bool {
	return uint64(s.accounts.get(acc).Open) >= s.param(OpenObjects)
}

// lock moves an amount from an account to a pot and counts a new open object. The caller must have checked the balance.
func (s *State) lock(acc uint64, p Pot, amount uint64) {
	s.debit(acc, amount)
	s.pay(p, amount)
	s.opened(acc)
}

// unlock reverses lock: it pays part of the amount to the payee and refunds the rest.
func (s *State) unlock(acc uint64, p Pot, amount, payee, part uint64) {
	s.draw(p, amount)
	s.credit(payee, part)
	s.credit(acc, amount-part)
	s.closed(acc)
}
