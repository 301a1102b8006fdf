// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"context"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// unsettledTrades describes the trades that were open when a demo stopped.
type unsettledTrades struct {
	// Service is Alice's service, whose first epoch awaits the inspector's report.
	Service string
	// Paid is Bob's channel, for which the grid meter has stored a promise of Promised tokens.
	Paid     string
	Promised uint64
	// Unused is Alice's channel without payments.
	Unused string
	// Responses are the released portal's responses about the final state, by path.
	Responses map[string]any
}

// TestDemoTrades continues and settles the channels and the service that were open in a release's demo.
func TestDemoTrades(t *testing.T) {
	testenv.Campaign(t)
	forEachGoldenFile(t, "portal/trades.json", func(t *testing.T, file string) {
		t.Parallel()
		var want unsettledTrades
		var final struct{ Status portalStatus }
		readJSON(t, file, &want)
		readJSON(t, filepath.Join(filepath.Dir(file), "demo.json"), &final)
		dir, c := openDemo(t, filepath.Join(filepath.Dir(file), "demo.tar.zst"))
		program := testenv.Program(t, "edgebft")

		// Without a clock, ledger time stays where the demo stopped, so no deadline has passed.
		url, stop := startPortal(t, c, "--no-clock")
		p := demoPortal{t, dir, url}
		require.Positive(t, p.status().Applied, "the portal must load its saved ledger while the validators are down")
		startReplicas(t, c, testenv.Program(t, node.DaemonName))
		testenv.Eventually(t, "the portal is ready and has the final state", func() bool {
			var s struct{ Validators struct{ Up int } }
			p.get("/v1/status", &s)
			return s.Validators.Up == len(c.Replicas) && p.status().Applied >= final.Status.Applied
		})
		p.requireResponses(want.Responses)
		p.claimChannel(want.Paid, want.Promised)
		p.reportFirstEpoch(want.Service)
		requireRecoveredFromLog(t, c)
		stop()
		stopReplicas(t, c)

		p.url, _ = startServer(t, program, "portal", "demo", dir)
		p.payAndClose(want.Unused)
		var service serviceRecord
		testenv.Eventually(t, "the service has ended", func() bool {
			p.get("/v1/services/"+want.Service, &service)
			return service.State == "ended"
		})
		require.Equal(t, service.Epochs, service.Judged)
		require.Zero(t, service.Budget)
	})
}

type serviceRecord struct {
	State                                       string
	Client, Auditor, Budget, PriceMax, PanelFee uint64 `json:",string"`
	Epochs, Judged                              uint32
	SampleK                                     uint16
}

// claimChannel redeems the payment promise stored in the grid meter's file. This splits the channel's deposit between
// payee and payer.
func (p demoPortal) claimChannel(id string, promised uint64) {
	var r client.ChannelRecord
	p.get("/v1/channels/"+id, &r)
	account, key := r.Payee, "keys/grid-meter.key"
	if r.Owner != 0 { // since version 6 of the ledger's rules, a channel pays the device's owner
		account, key = r.Owner, "keys/garage.key"
	}
	payer, payee := p.balance(r.Payer), p.balance(account)
	runEdgebft(p.t, p.dir, "portal", "channel", "claim", id, "--key", key, "--promises", "keys/grid-meter.promises",
		"--portal", p.url)
	require.Equal(p.t, payer+r.Deposit-promised, p.balance(r.Payer))
	require.Equal(p.t, payee+promised, p.balance(account))
}

// reportFirstEpoch submits a passing report for a service's first epoch. The ledger then pays the provider and the
// auditor, and refunds the rest.
func (p demoPortal) reportFirstEpoch(id string) {
	var s serviceRecord
	var epoch struct {
		Provider, Price uint64 `json:",string"`
	}
	p.get("/v1/services/"+id, &s)
	p.get("/v1/services/"+id+"/verdicts/0", &epoch)
	provider, auditor, owner := p.balance(epoch.Provider), p.balance(s.Auditor), p.balance(s.Client)
	_, err := p.account("inspector").Send(p.t.Context(), &market.SampleReport{Service: parseID(p.t, id), K: s.SampleK})
	require.NoError(p.t, err)
	require.Equal(p.t, provider+epoch.Price, p.balance(epoch.Provider))
	require.Equal(p.t, auditor+s.PanelFee, p.balance(s.Auditor))
	require.Equal(p.t, owner+s.PriceMax-epoch.Price, p.balance(s.Client))
}

// payAndClose buys one reading through Alice's channel and has the grid meter claim it.
func (p demoPortal) payAndClose(id string) {
	ctx, cancel := context.WithTimeout(p.t.Context(), waitTimeout)
	defer cancel()
	channel, err := p.account("alice").Channel(ctx, parseID(p.t, id))
	require.NoError(p.t, err)
	sale, err := channel.Pay(ctx)
	require.NoError(p.t, err)
	require.NoError(p.t, channel.Close(ctx))
	require.Equal(p.t, "closed", channel.State)
	require.Equal(p.t, sale.Price, channel.Paid)
}

func (p demoPortal) account(name string) *client.Account {
	seed, err := founders.ReadSeed(filepath.Join(p.dir, "keys", name+founders.KeySuffix))
	require.NoError(p.t, err)
	account, err := client.New(p.url).Account(p.t.Context(), seed)
	require.NoError(p.t, err)
	return account
}

func (p demoPortal) balance(account uint64) uint64 {
	var r struct {
		Balance uint64 `json:",string"`
	}
	p.get(fmt.Sprintf("/v1/accounts/%d", account), &r)
	return r.Balance
}

func parseID(t *testing.T, text string) market.ID {
	id, err := hex.DecodeString(text)
	require.NoError(t, err)
	return market.ID(id)
}
