// SPDX-License-Identifier: Apache-2.0

package mix

import "github.com/edgebft/edgebft/workloads/market"

// channel is a payment channel from its opening to its end.
type channel struct {
	id           market.ID
	payer, payee *account
	deposit, cum uint64
	settle       uint64 // ms
	ending       uint8
	lifetime     int64
	// With stories, payeeAccount is a device's account, and payee is the device's owner, which sends the claim. If the
	// deposit is used up, the device sends the claim itself. The ledger pays either claim to the owner at once.
	payeeAccount uint64
}

// How a channel ends. As in the workload table, 44 of 48 channels are simply claimed, two get a second deposit first,
// one is claimed while its payer settles, and one is settled.
const (
	endByClaim uint8 = iota
	endAfterDeposit
	endByClaimWhileSettling
	endBySettle
)

const (
	stepOpen uint8 = iota
	stepDeposit
	stepClaim
	stepStartSettle
	stepSettle
)

// promisesPerTick is the number of off-ledger payments per channel and tick: two per second with a one-second tick.
const promisesPerTick = 2

const promisePrice = 7

func (s *channel) payments(g *Generator) uint64 {
	return uint64(max(1, s.lifetime*promisesPerTick/g.tick))
}

func (g *Generator) startChannel() bool {
	n := g.c.users.n
	from := g.free(g.c.users, g.uniform(n))
	if from < 0 {
		return false
	}
	to := g.pickUser(func() int { return g.payee(from) }, func(user int) bool { return user == from })
	s := &channel{
		payer: g.account(g.c.users, from), payee: g.account(g.c.users, to), payeeAccount: g.c.account(g.c.users, to),
		deposit: 10_000, settle: uint64(4*g.tick + 6*g.latency()), lifetime: g.pause(),
	}
	if g.cfg.steady() {
		s.settle, s.lifetime = uint64(g.window()), g.cfg.stepMS()
	}
	switch g.channels % 48 {
	case 12, 36:
		s.ending = endAfterDeposit
	case 24:
		s.ending = endByClaimWhileSettling
	case 47:
		s.ending = endBySettle
	}
	if g.cfg.Stories {
		s.payeeAccount = g.c.account(g.c.sensors, to)
		if g.channels%4 == 1 {
			s.payee, s.deposit = g.account(g.c.sensors, to), s.payments(g)*promisePrice
		}
	}
	g.channels++
	g.after(0, s, s.payer, stepOpen, 0)
	return true
}

func (s *channel) payload(g *Generator, step uint8, _ int) (market.Payload, []market.Signer) {
	switch step {
	case stepOpen:
		return &market.ChannelOpen{Payee: s.payeeAccount, Deposit: s.deposit, SettleMS: s.settle}, nil
	case stepDeposit:
		return &market.ChannelDeposit{Channel: s.id, Amount: 1_000}, nil
	case stepClaim:
		if s.ending == endByClaim {
			g.claims.pending--
		}
		return g.promise(s).Claim(), nil
	case stepStartSettle:
		return &market.ChannelStartSettle{Channel: s.id}, nil
	default:
		return &market.ChannelSettle{Channel: s.id}, nil
	}
}

// promise is the last of the channel's off-ledger payments, as the payee received
// it.
func (g *Generator) promise(s *channel) *market.Promise {
	chain := g.w.cluster.Chain
	scheme := s.payer.w.Scheme
	p := market.SignPromise(scheme, s.payer.w.Seed, chain, s.id, s.cum)
	r := market.Receiver{Chain: chain, Channel: s.id, PayerKey: scheme.Public(s.payer.w.Seed), Deposit: s.deposit, Settle: s.settle}
	if err := r.Accept(p, s.cum, scheme); err != nil {
		panic("mix: a payee refuses its own channel's promise: " + err.Error())
	}
	return &r.Best
}

func (s *channel) result(g *Generator, j *job, code market.Code, result []byte) {
	if code == market.ErrTooEarly {
		g.retry(j)
		return
	}
	if code != market.OK {
		if !(j.step == stepSettle && code == market.ErrChannelState) { // the ledger's queue settled the channel first
			g.stats.GivenUp++
		}
		return
	}
	now := g.clock()
	switch j.step {
	case stepOpen:
		if len(result) < 18 {
			g.stats.GivenUp++
			return
		}
		s.id = market.ID(result[2:18])
		s.cum = s.payments(g) * promisePrice
		g.stats.Promises += s.payments(g)
		end := now + s.lifetime
		switch s.ending {
		case endByClaim:
			g.after(g.claims.spread(g, Channel, end), s, s.payee, stepClaim, 0)
		case endAfterDeposit:
			g.after(now+s.lifetime/2, s, s.payer, stepDeposit, 0)
		default:
			g.after(end, s, s.payer, stepStartSettle, 0)
		}
	case stepClaim:
		g.confirm(ownerPaid)
	case stepDeposit:
		s.deposit += 1_000
		g.after(now+s.lifetime/2, s, s.payee, stepClaim, 0)
	case stepStartSettle:
		switch {
		case s.ending == endByClaimWhileSettling:
			g.after(0, s, s.payee, stepClaim, 0)
		case g.cfg.Explicit:
			g.after(now+int64(s.settle)+g.lag(), s, s.payer, stepSettle, 0)
		}
	}
}
