// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

const testFee = 2

// reduceBalance transfers all but the given balance from one of the honest programs to its client.
func (g *serviceOpponents) reduceBalance(p *party, balance uint64) {
	a, _ := g.state.Account(p.account.Number)
	_, err := p.account.Send(g.Context(), &market.Transfer{To: honestClientAccount, Amount: a.Balance - balance - testFee})
	require.NoError(g, err)
}

// coverFees makes a service pay for its verifiers' transactions.
func coverFees(p *market.ServicePost) { p.PanelFee, p.Budget = 100, p.Budget+100*uint64(p.Epochs) }

func TestProviderWithdrawsAStandbyOfferIfTheAuditorDoesNotPay(t *testing.T) {
	const silent, rival = firstOpponentAccount + 1, firstOpponentAccount + 2
	g := scriptedOpponents(t)
	g.request(silent, 1)
	standby, _ := g.request(silent, 9, func(p *market.ServicePost) { p.EpochMS = 120_000 })
	g.send(rival, &market.ProviderOffer{Service: standby, Price: 1, Stake: 100, Q: 9900, TTLEpochs: 9, Device: g.cameras[rival]})
	g.flush()
	for range 6 {
		g.tick(20_000)
	}
	s, _ := g.state.Service(standby)
	require.EqualValues(t, rival, s.Active)
	require.True(t, g.hasStandingOffer(standby))
	g.stepProvider()
	require.False(t, g.hasStandingOffer(standby))
}

func TestProviderRetriesANoticeThatItCouldNotPayFor(t *testing.T) {
	g := scriptedOpponents(t, market.GenesisParam{Key: market.MinimumFee, Value: testFee})
	camera := g.useRealCamera()
	camera.deliver(minArrivals, 1000, goodFrame)
	id, _ := g.request(honestAuditorAccount, 9, coverFees)
	g.reduceBalance(g.provider.party, 0)
	camera.deliver(missesBeforeLeaving, 4000, goodFrame)
	g.stepProvider()
	require.True(t, g.hasStandingOffer(id))
	g.send(firstOpponentAccount, &market.Transfer{To: honestProviderAccount, Amount: testFee})
	g.flush()
	g.stepProvider()
	require.False(t, g.hasStandingOffer(id))
}

func TestProviderKeepsTheFeeForANotice(t *testing.T) {
	for fees, want := range map[uint64]bool{2: false, 3: true} {
		g := scriptedOpponents(t, market.GenesisParam{Key: market.MinimumFee, Value: testFee})
		g.reduceBalance(g.provider.party, 100+fees*testFee)
		_, offered := g.request(honestAuditorAccount, 9, coverFees)
		require.Equal(t, want, offered, fees)
	}
}

func TestProviderDeclinesAnAuditorThatCannotPayForAReport(t *testing.T) {
	for balance, want := range map[uint64]bool{testFee - 1: false, testFee: true} {
		g := scriptedOpponents(t, market.GenesisParam{Key: market.MinimumFee, Value: testFee})
		g.reduceBalance(g.verifiers[0].party, balance)
		_, offered := g.request(honestAuditorAccount, 9, coverFees)
		require.Equal(t, want, offered, balance)
	}
}

func TestVoterEnrolsOnlyIfItCanPayForItsVotes(t *testing.T) {
	for fees, want := range map[uint64]bool{1: false, 5: true} {
		g := scriptedOpponents(t, market.GenesisParam{Key: market.MinimumFee, Value: testFee})
		voter := g.verifiers[1]
		g.reduceBalance(voter.party, fees*testFee)
		g.request(0, 9, coverFees, func(p *market.ServicePost) { p.Mechanism, p.Quorum = market.Voting, 2 })
		g.stepVerifier(voter)
		require.Equal(t, want, g.acceptedByType[market.TypeVoterEnrol] == 1, fees)
	}
}
