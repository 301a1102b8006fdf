// SPDX-License-Identifier: Apache-2.0

package page

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// serviceFixture has a service of olga with 100 epochs of a second, which the maker audits. Boris provides epoch 0, and
// Rita's offer is valid for three epochs.
type serviceFixture struct {
	*fixture
	genesis *market.Genesis
	id      market.ID
	path    string
}

func newServiceFixture(t *testing.T, rules uint8, m market.Mechanism) *serviceFixture {
	g := &market.Genesis{Chain: 7, F: 1, Replicas: []uint64{11, 12, 13, 14}, Rules: rules}
	f := &serviceFixture{fixture: newFixture(t), genesis: g}
	f.scheme = auth.ModelledApp(1)
	roles := map[uint64]uint16{
		maker: market.OEM | market.Auditor, owner: market.Auditor | market.Voter,
		buyer: market.Provider, rival: market.Provider,
	}
	for _, n := range []uint64{maker, owner, buyer, rival, 11, 12, 13, 14} {
		g.Accounts = append(g.Accounts, market.GenesisAccount{
			ID: n, Key: f.scheme.Public(seedOf(n)), Balance: 12_000, Roles: roles[n], Org: uint32(n),
		})
	}
	g.Models = []market.GenesisModel{{ID: market.ID{0x4D}, Model: market.Model{OEM: maker, Class: 1}}}
	f.Cluster = portaltest.New(t, g, f.scheme)
	f.serve(f.Ledger)
	f.id = market.ID(f.do(owner, &market.ServicePost{
		SpecHash: feed.WantFrames(f.addDevice("<img>Gate", 0, 0, 0, 0), 720), UptimeBps: 9000, PriceMax: 50,
		EpochMS: second, Epochs: 100, Mechanism: m, Budget: 5000,
	}))
	f.path = fmt.Sprintf("/services/%x", f.id)
	f.offer(buyer, 20, 100)
	f.offer(rival, 40, 3)
	f.tickTo(second)
	return f
}

func (f *serviceFixture) serve(l *ledger.Ledger) {
	var err error
	f.Handler, err = New(l, Options{
		Accounts: map[uint64]string{maker: "maker", owner: "olga", buyer: "boris", rival: "rita"}, Description: f.store.Get,
	})
	require.NoError(f, err)
}

func (f *serviceFixture) offer(provider, price uint64, epochs uint32) {
	f.do(provider, &market.StakeDeposit{Amount: 1000})
	f.do(provider, &market.ProviderOffer{Service: f.id, Price: price, Stake: 1000, Q: 9000, TTLEpochs: epochs})
}

func (f *serviceFixture) report(epoch uint32, upMS uint64) {
	f.tickTo(uint64(epoch+2) * second)
	f.do(maker, &market.UptimeReport{Service: f.id, Epoch: epoch, UpMS: upMS, TotalMS: second})
}

func (f *serviceFixture) restart() *ledger.Ledger {
	var file bytes.Buffer
	require.NoError(f, f.Ledger.Save(&file))
	restarted, err := ledger.Load(&file, f.genesis, f.scheme)
	require.NoError(f, err)
	return restarted
}

func TestServiceHistoryAcrossARestart(t *testing.T) {
	f := newServiceFixture(t, 6, market.Uptime)
	f.report(0, 1000)
	f.report(1, 500)
	f.tickTo(4 * second)
	require.Contains(t, f.read(f.path), "40 tokens in escrow")
	f.tickTo(5 * second)
	for path, lines := range map[string][]string{
		"/owner?account=3": {"boris passed epoch 0; olga paid 20 tokens", "failed epoch 1 and was slashed by 200 tokens"},
		"/owner?account=4": {"boris was replaced after a failed epoch"},
		"/services":        {"the offer of rita expired", "epoch 2 got no verdict in time", "epoch 3 had no provider"},
	} {
		for _, line := range lines {
			require.Contains(t, f.read(path), line)
		}
	}
	restarted := f.restart()
	for l, want := range map[*ledger.Ledger][]ledger.Standing{
		f.Ledger: {
			{Stake: 1000, Rep: 5000},
			{Time: 1000, Stake: 1000, Rep: 5000, Active: true},
			{Time: 2000, Stake: 1000, Rep: 5156, Active: true},
			{Time: 3000, Stake: 800, Rep: 3437},
		},
		restarted: {
			{Time: 1000, Stake: 1000, Active: true, Rebuilt: true},
			{Time: 2000, Stake: 1000, Active: true, Rebuilt: true},
			{Time: 3000, Stake: 800, Rebuilt: true},
			{Time: 5000, Stake: 800, Rep: 3437},
		},
	} {
		l.View(func(v *ledger.View) { require.Equal(t, want, v.Standings(f.id)[buyer]) })
		f.serve(l)
		text := f.read(f.path)
		for _, part := range []string{"720p", "20 tokens paid", "200 tokens slashed", "rita replaced boris", "Not verified"} {
			require.Contains(t, text, part)
		}
		require.Equal(t, l == restarted, strings.Contains(text, "derived from the slashes"))
	}
}

func (f *serviceFixture) requireShown(parts ...string) {
	f.Helper()
	text := f.read(f.path)
	for _, part := range parts {
		require.Contains(f, text, part)
	}
}

func TestServicePageExplainsFinesAndUnlockedStake(t *testing.T) {
	f := newServiceFixture(t, holdCostRulesVersion, market.Uptime)
	require.Contains(t, f.get(http.StatusOK, f.path), `name="stake" type="number" min="0" value="5"`)
	f.tickTo(2 * second)
	f.do(maker, &market.VerdictAbstain{Service: f.id})
	f.requireShown("hold cost of 1 token per started hour, from a deposit of 1 token", "Standing by again",
		"rita replaced boris after epoch 0, which got no verdict (the auditor could not reach the provider)",
		"client refunded, provider fined 1 token")
	f.report(1, 500)
	f.tickTo(3*second + 500)
	f.requireShown("boris replaced rita, who failed epoch 1", "unlocked, except for 200 tokens until",
		"stays locked longer")
	restarted := f.restart()
	restarted.View(func(v *ledger.View) { require.EqualValues(t, 1000, v.Standings(f.id)[buyer][0].Stake) })
	f.tickTo(48 * hour)
	f.Ledger.View(func(v *ledger.View) {
		history := v.Standings(f.id)[rival]
		require.EqualValues(t, 800, history[len(history)-1].Stake, "unlocked stake is not charted as a loss")
	})
}

func TestServicePageNamesAReplacedProviderAfterARestart(t *testing.T) {
	for rules, want := range map[uint8]string{6: "boris was replaced by a better offer", 7: "Standing by again"} {
		f := newServiceFixture(t, rules, market.Uptime)
		f.offer(rival, 5, 100)
		for epoch := range uint32(6) {
			f.report(epoch, 1000)
		}
		f.requireShown(want)
		f.do(owner, &market.ServiceNotice{Service: f.id})
		f.report(6, 1000)
		f.tickTo(48 * hour)
		f.serve(f.restart())
		f.requireShown("rita replaced boris", "Offer ended Stake unlocked", "The charts omit 2")
	}
}

func TestServiceHistoryIsBounded(t *testing.T) {
	f := newServiceFixture(t, market.MaxRules(), market.Uptime)
	f.offer(rival, 5, 100)
	for epoch := range uint32(100) {
		f.report(epoch, 1000)
	}
	page := f.get(http.StatusOK, f.path)
	require.Equal(t, epochsShown, strings.Count(page, `id="epoch-`))
	require.Contains(t, page, "Tokens paid, last 64 epochs")
	require.Contains(t, page, "the offer of rita ended with the service")
	f.Ledger.View(func(v *ledger.View) { require.Len(t, v.Standings(f.id)[rival], 64) })
	f.tickTo(1000 * 24 * hour)
	f.get(http.StatusNotFound, f.path)
	f.Ledger.View(func(v *ledger.View) { require.Nil(t, v.Standings(f.id)) })
}

func TestServicePagesDescribeTheMethod(t *testing.T) {
	for m, want := range map[market.Mechanism]string{
		market.TEE: "attestation (simulated)", market.Sampling: "samples per epoch", market.Voting: "Verified by voting",
	} {
		f := newServiceFixture(t, market.MaxRules(), m)
		f.tickTo(2 * second)
		for _, path := range []string{"/services?account=3", f.path} {
			require.Contains(t, f.read(path), want)
			require.NotContains(t, f.get(http.StatusOK, path), "<img>")
		}
	}
}

func TestServiceChoicesOmitTheClientsOrganisation(t *testing.T) {
	f := newServiceFixture(t, market.MaxRules(), market.Uptime)
	require.JSONEq(t, fmt.Sprintf(`{"devices": [{"value": "%x", "label": "<img>Gate"}], "voters": 0,
		"attested": false, "auditors": [{"value": "2", "label": "maker"}]}`, f.devices[0]),
		f.get(http.StatusOK, "/services/choices?account=3"))
	f.get(http.StatusNotFound, "/services/typo")
	f.get(http.StatusNotFound, "/services?account=99")
}
