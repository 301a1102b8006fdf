// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

func TestProviderPricesTime(t *testing.T) {
	for _, c := range []struct {
		per, epoch time.Duration
		hire       bool
		want       uint64
	}{
		{0, 20 * time.Second, true, 10},
		{0, 61 * time.Minute, true, 11},
		{0, 24 * time.Hour, false, 10},
		{20 * time.Second, time.Hour, false, 1800},
		{time.Hour, 20 * time.Second, true, 1},
	} {
		p := Provider{Price: 10, PricePer: c.per}
		require.Equal(t, c.want, p.priceFor(&service{EpochMS: uint32(c.epoch.Milliseconds()), Hire: c.hire}), "%+v", c)
	}
}

func TestProviderStakesAtMostThePayForTenEpochs(t *testing.T) {
	p, s := Provider{Price: 1800, PricePer: time.Hour}, &service{EpochMS: 20_000, PriceMax: 10, MinStake: 101}
	require.Contains(t, p.declineReason(s), "--stake allows 100")
}

func TestProviderDeclinesSamplesThatRequireAHigherUptime(t *testing.T) {
	s := &service{EpochMS: 60_000, Mechanism: "sampling", SampleK: 100}
	require.Contains(t, new(Provider).declineReason(s), "--max-uptime")
	require.Empty(t, (&Provider{MaxUptime: 9990}).declineReason(s))
}

// scriptedOpponents returns opponents with ten auditors, which report every epoch as failed when they act.
func scriptedOpponents(t *testing.T, params ...market.GenesisParam) *serviceOpponents {
	return scriptedOpponentsUnder(t, market.MaxRules(), params...)
}

func scriptedOpponentsUnder(t *testing.T, rules uint8, params ...market.GenesisParam) *serviceOpponents {
	r := rand.New(rand.NewPCG(0, 0))
	genesis := serviceSearchGenesis(r, rules, 40)
	genesis.Params = append(genesis.Params, params...)
	for i, a := range genesis.Accounts {
		if a.ID > firstOpponentAccount && a.ID%4 == 1 {
			genesis.Accounts[i].Roles |= market.Auditor
		}
	}
	w, stop := newServiceWorld(t, r, genesis)
	t.Cleanup(stop)
	g := newServiceOpponents(w, 40)
	g.passRate, g.responseRate = 0, 1
	return g
}

// request posts a service with epochs of 20 s, and reports whether the provider offers for it.
func (g *serviceOpponents) request(auditor uint64, epochs uint32, edits ...func(*market.ServicePost)) (id market.ID, offered bool) {
	p := &market.ServicePost{
		PriceMax: searchPrice, Budget: searchPrice * uint64(epochs), MinStake: 100, EpochMS: 20_000, Epochs: epochs,
		Mechanism: market.Uptime, UptimeBps: 9900, Auditor: auditor, Hire: true, Resolution: 9,
	}
	for _, edit := range edits {
		edit(p)
	}
	g.send(firstOpponentAccount, p)
	g.flush()
	g.stepProvider()
	id = g.services[len(g.services)-1]
	_, offered = g.state.Offer(id, honestProviderAccount)
	return id, offered
}

func TestProviderPausesEverLongerForAClientThatDoesNotPay(t *testing.T) {
	g := scriptedOpponents(t)
	g.provider.Auditor = firstOpponentAccount + 1 // lifts the limit on unpaid time per auditor
	id, _ := g.request(firstOpponentAccount+1, 60)
	var served []uint32
	for range 60 {
		g.tick(20_000)
		g.stepProvider()
		if s, _ := g.state.Service(id); s.Active == honestProviderAccount {
			served = append(served, s.Epoch)
		}
	}
	require.Equal(t, []uint32{0, 1, 2, 3, 13, 14, 15, 16, 34, 35, 36, 37}, served)
}

func TestHostileAuditorsCannotDrainAProvider(t *testing.T) {
	g := scriptedOpponents(t)
	drain := func(auditor uint64) (lost uint64) {
		for range 20 {
			if _, offered := g.request(auditor, 3); !offered {
				break
			}
			for range 12 {
				g.tick(10_000)
				g.act(0, 0)
			}
			g.tick(offerPauseFactor * 60_000)
		}
		for _, id := range g.services {
			o, _ := g.state.Offer(id, honestProviderAccount)
			lost += o.Lost
		}
		return lost
	}
	require.InDelta(t, 125, drain(firstOpponentAccount+1), 25,
		"one auditor gets a fifth of the limit, and one service more")
	var lost uint64
	for auditor := uint64(firstOpponentAccount + 5); auditor < firstOpponentAccount+40; auditor += 4 {
		lost = drain(auditor)
	}
	require.InDelta(t, 450, lost, 50, "all auditors together get at most the limit")
}

func TestVerifierDeclinesAFeeBelowItsTransactionFees(t *testing.T) {
	v := scriptedOpponents(t, market.GenesisParam{Key: market.MinimumFee, Value: 2}).verifiers[0]
	s := &service{EpochMS: 60_000, Mechanism: "voting", Quorum: 3, HoldRate: 1, PanelFee: 23}
	require.Contains(t, v.declineReason(s, 0), "transaction fees")
	s.PanelFee++
	require.Empty(t, v.declineReason(s, 0))
}

func TestProviderDeclinesAFeeForWhichNoAuditorWorks(t *testing.T) {
	w := scriptedOpponents(t, market.GenesisParam{Key: market.MinimumFee, Value: 2}).provider
	for fee, declines := range map[uint64]bool{1: true, 2: false} {
		reason, err := w.unableAuditorReason(t.Context(), &service{Hire: true, Mechanism: "uptime", PanelFee: fee})
		require.NoError(t, err)
		require.Equal(t, declines, reason != "", fee)
	}
}

func TestDecoysDoNotDisplaceAnOfferBehindAnUnprovenProvider(t *testing.T) {
	g := scriptedOpponents(t)
	id, _ := g.request(honestAuditorAccount, 9)
	g.send(firstOpponentAccount+2,
		&market.ProviderOffer{Service: id, Stake: 100, TTLEpochs: 9, Device: g.cameras[firstOpponentAccount+2]})
	g.flush()
	g.tick(21_000)
	for range defaultStakeMultiple {
		g.request(honestAuditorAccount, 1)
	}
	g.tick(39_000)
	s, _ := g.state.Service(id)
	require.EqualValues(t, honestProviderAccount, s.Active)
}
