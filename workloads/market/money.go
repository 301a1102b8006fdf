// SPDX-License-Identifier: Apache-2.0

package market

// Pot identifies a pool of money that belongs to no account: the treasury, the collected fees, or one kind of escrow.
type Pot uint8

// Pots. Kitty is the treasury, and Fees holds the collected fees. Every other pot holds the total amount that one kind
// of object has locked.
const (
	Kitty Pot = iota
	Fees
	PotBids     // funds locked for bids
	PotAwards   // award escrows
	PotChannels // deposits of channels
	PotBudgets  // budgets of services
	PotOffers   // locked stakes of offers
	PotVotes    // locked stakes of votes
	numTier1Pots
)

// Pots of tier 2. Each gets its row when it first holds money.
const (
	PotSessions  = numTier1Pots + iota // funds locked for charging sessions
	PotOrders                          // funds locked for energy orders
	PotShipments                       // escrows of shipments
	PotCovers                          // insured sums of policies
	numAllPots
)

var potNames = [numAllPots]string{"KITTY", "FEES", "BIDS", "AWARDS", "CHANNELS", "BUDGETS", "OFFERS", "VOTES", "SESSIONS", "ORDERS", "SHIPMENTS", "COVERS"}

func (p Pot) String() string { return potNames[min(p, numAllPots-1)] }

// encodeOrDecodePot encodes a pot as its name. No name is a prefix of another.
func encodeOrDecodePot(c *codec, k *Pot) {
	if c.isEncoding {
		c.b = append(c.b, k.String()...)
		return
	}
	for p := range numAllPots {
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

// creditPot puts money into a pot. Money is conserved and the supply is below 2^62, so no sum overflows.
func (s *State) creditPot(p Pot, amount uint64) {
	if amount == 0 {
		return
	}
	if v := s.pots.mut(p); v != nil {
		*v += amount
	} else {
		s.pots.put(p, amount)
	}
}

// debitPot takes money out of a pot.
func (s *State) debitPot(p Pot, amount uint64) {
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

// addOpenObject and removeOpenObject update an account's count of open objects, such as bids and channels.
func (s *State) addOpenObject(acc uint64)    { s.accounts.mut(acc).Open++ }
func (s *State) removeOpenObject(acc uint64) { s.accounts.mut(acc).Open-- }

// isAtOpenObjectLimit reports whether the account may not open another object.
func (s *State) isAtOpenObjectLimit(acc uint64) bool {
	return uint64(s.accounts.get(acc).Open) >= s.param(OpenObjects)
}

// lockFunds moves an amount from an account to a pot and counts a new open object. The caller must have checked the
// balance.
func (s *State) lockFunds(acc uint64, p Pot, amount uint64) {
	s.debit(acc, amount)
	s.creditPot(p, amount)
	s.addOpenObject(acc)
}

// unlockFunds reverses [State.lockFunds]. The argument "part" is the share of the amount that is paid to the payee; the
// rest is refunded to acc.
func (s *State) unlockFunds(acc uint64, p Pot, amount, payee, part uint64) {
	s.debitPot(p, amount)
	s.credit(payee, part)
	s.credit(acc, amount-part)
	s.removeOpenObject(acc)
}
