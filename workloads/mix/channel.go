// SPDX-License-Identifier: Apache-2.0

package mix

import "github.com/edgebft/edgebft/workloads/market"

// channel is a payment channel from its opening to its end.
type channel struct {
	id                     market.ID
	payer, payee           *account
	deposit, promisedTotal uint64
	settleMS               uint64 // how long the payee can still claim after the payer has started to settle
	closeMethod            uint8
	lifetimeMS             int64
	// payeeAccount is the account that the channel pays. With Config.Stories, this is a device's account, and the ledger
	// passes the payment to the device's owner at once. The field "payee" then holds the sender of the ChannelClaim. That
	// sender is the device if the deposit is used up, and otherwise the owner.
	payeeAccount uint64
}

// The ways in which a payment channel ends. Of every 48 channels:
//   - 44 are claimed by the payee;
//   - two get a second deposit before the claim;
//   - one is claimed after the payer has started to settle;
//   - one is settled by the payer.
const (
	endByClaim uint8 = iota
	endAfterDeposit
	endByClaimWhileSettling
	endBySettle
)

const (
	stepChannelOpen uint8 = iota
	stepDeposit
	stepClaim
	stepStartSettle
	stepSettle
)

// promisesPerTick is the number of off-ledger payments per channel and tick: two per second with a one-second tick.
const promisesPerTick = 2

const promisePrice = 7

func (s *channel) paymentCount(g *Generator) uint64 {
	return uint64(max(1, s.lifetimeMS*promisesPerTick/g.tickMS))
}

func (g *Generator) startChannel() bool {
	n := g.shard.users.n
	from := g.findIdleAccount(g.shard.users, g.uniform(n))
	if from < 0 {
		return false
	}
	to := g.pickUser(func() int { return g.drawShardPayee(from) }, func(user int) bool { return user == from })
	s := &channel{
		payer: g.account(g.shard.users, from), payee: g.account(g.shard.users, to),
		payeeAccount: g.shard.accountID(g.shard.users, to),
		deposit:      10_000, settleMS: uint64(4*g.tickMS + 6*g.latencyMS()), lifetimeMS: g.randomDelayMS(),
	}
	if g.cfg.isSteady() {
		s.settleMS, s.lifetimeMS = uint64(g.windowMS()), g.cfg.stepMS()
	}
	switch g.channelCount % 48 {
	case 12, 36:
		s.closeMethod = endAfterDeposit
	case 24:
		s.closeMethod = endByClaimWhileSettling
	case 47:
		s.closeMethod = endBySettle
	}
	if g.cfg.Stories {
		s.payeeAccount = g.shard.accountID(g.shard.sensors, to)
		if g.channelCount%4 == 1 {
			s.payee, s.deposit = g.account(g.shard.sensors, to), s.paymentCount(g)*promisePrice
		}
	}
	g.channelCount++
	g.schedule(0, s, s.payer, stepChannelOpen, 0)
	return true
}

func (s *channel) buildPayload(g *Generator, step uint8, _ int) (market.Payload, []market.Signer) {
	switch step {
	case stepChannelOpen:
		return &market.ChannelOpen{Payee: s.payeeAccount, Deposit: s.deposit, SettleMS: s.settleMS}, nil
	case stepDeposit:
		return &market.ChannelDeposit{Channel: s.id, Amount: 1_000}, nil
	case stepClaim:
		if s.closeMethod == endByClaim {
			g.claimPacer.pendingSessions--
		}
		return g.signLastPromise(s).Claim(), nil
	case stepStartSettle:
		return &market.ChannelStartSettle{Channel: s.id}, nil
	default:
		return &market.ChannelSettle{Channel: s.id}, nil
	}
}

// signLastPromise signs the channel's last off-ledger payment, verifies it as the payee would, and returns it.
func (g *Generator) signLastPromise(s *channel) *market.Promise {
	chain := g.w.cluster.Chain
	scheme := s.payer.wallet.Scheme
	p := market.SignPromise(scheme, s.payer.wallet.Seed, chain, s.id, s.promisedTotal)
	r := market.Receiver{Chain: chain, Channel: s.id, PayerKey: scheme.Public(s.payer.wallet.Seed), Deposit: s.deposit, Settle: s.settleMS}
	if err := r.Accept(p, s.promisedTotal, scheme); err != nil {
		panic("mix: a payee refuses its own channel's promise: " + err.Error())
	}
	return &r.Best
}

func (s *channel) onResult(g *Generator, j *job, code market.Code, result []byte) {
	if code == market.ErrTooEarly {
		g.retry(j)
		return
	}
	if code != market.OK {
		if !(j.step == stepSettle && code == market.ErrChannelState) { // the expiry queue settled the channel first
			g.stats.GivenUp++
		}
		return
	}
	now := g.clockMS()
	switch j.step {
	case stepChannelOpen:
		if len(result) < 18 {
			g.stats.GivenUp++
			return
		}
		s.id = market.ID(result[2:18])
		s.promisedTotal = s.paymentCount(g) * promisePrice
		g.stats.Promises += s.paymentCount(g)
		end := now + s.lifetimeMS
		switch s.closeMethod {
		case endByClaim:
			g.schedule(g.claimPacer.reserveTimeWithoutDeadline(g, Channel, end), s, s.payee, stepClaim, 0)
		case endAfterDeposit:
			g.schedule(now+s.lifetimeMS/2, s, s.payer, stepDeposit, 0)
		default:
			g.schedule(end, s, s.payer, stepStartSettle, 0)
		}
	case stepClaim:
		g.confirmEvent(ownerPaid)
	case stepDeposit:
		s.deposit += 1_000
		g.schedule(now+s.lifetimeMS/2, s, s.payee, stepClaim, 0)
	case stepStartSettle:
		switch {
		case s.closeMethod == endByClaimWhileSettling:
			g.schedule(0, s, s.payee, stepClaim, 0)
		case g.cfg.Explicit:
			g.schedule(now+int64(s.settleMS)+g.ledgerLagMS(), s, s.payer, stepSettle, 0)
		}
	}
}
