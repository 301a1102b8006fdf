// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// TestRaisedDemoSettlesItsTrades upgrades the demo marketplace of an earlier release to the newest version of the
// ledger's rules. Services, an auction and a channel are still open, and the demo has been stopped for longer than all
// their deadlines. They must all settle correctly.
func TestRaisedDemoSettlesItsTrades(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	forEachGoldenFile(t, "portal/upgrade.json", func(t *testing.T, file string) {
		t.Parallel()
		var open struct {
			Auction, Channel string
			Promised         uint64
			Services         []string
		}
		readJSON(t, file, &open)
		dir, c := openDemo(t, strings.TrimSuffix(file, ".json")+".tar.zst")
		refreshLastSaleTimes(t, dir+"/keys/grid-meter.promises")
		program, newest := testenv.Program(t, "edgebft"), fmt.Sprint(market.MaxRules())
		url, stop := startServer(t, program, "portal", "demo", dir, "--rules", newest)
		p := demoPortal{t, dir, url}
		var ledger struct{ Params map[string]string }
		p.await("/v1/params", &ledger, func() bool { return ledger.Params[market.RulesVersion.String()] == newest })

		var channel client.ChannelRecord
		p.get("/v1/channels/"+open.Channel, &channel)
		require.Equal(t, "open", channel.State)
		bob := p.balance(channel.Payer)
		bidder := testenv.Command(t, program, "portal", "buy", "auction", "--bids", dir+"/edgebft-bids.json",
			"--key", dir+"/keys/bob.key", "--portal", url)
		var access strings.Builder
		bidder.Stdout, bidder.Stderr = &access, t.Output()
		require.NoError(t, bidder.Start())
		t.Cleanup(func() { _, _ = bidder.Process.Kill(), bidder.Wait() }) // in case the test fails first
		runEdgebft(t, dir, "portal", "channel", "close", open.Channel, "--key", "keys/bob.key", "--portal", url)
		p.await("/v1/channels/"+open.Channel, &channel, func() bool { return channel.State == "closed" })
		require.Equal(t, open.Promised, channel.Paid)

		for _, id := range open.Services {
			p.awaitSettledService(id)
		}

		var auction struct {
			Phase         string
			Winner, Price uint64 `json:",string"`
		}
		p.await("/v1/auctions/"+open.Auction, &auction, func() bool { return auction.Phase == "delivered" })
		require.Equal(t, channel.Payer, auction.Winner)
		require.NoError(t, bidder.Wait(), "the bidder exits once it has fetched the access key")
		require.Contains(t, access.String(), ", password ")
		const locked = 10_000 + 1 // Bob's locked funds, including the deposit for opening the auction
		require.Equal(t, bob+locked-auction.Price+channel.Deposit-channel.Paid, p.balance(auction.Winner), "Bob pays no fine")
		requireRecoveredFromLog(t, c)
		stop()

		out, err := exec.Command(program, "portal", "demo", dir, "--rules", "4", "--listen", "127.0.0.1:0").CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(out), "cannot be downgraded")
	})
}

// awaitSettledService waits until a service has spent or refunded its budget. The first epoch ended before the upgrade,
// so the provider must also have been paid for a later epoch.
func (p demoPortal) awaitSettledService(id string) {
	var s serviceRecord
	p.await("/v1/services/"+id, &s, func() bool { return s.State == "ended" })
	require.Equal(p.t, s.Epochs, s.Judged)
	require.Zero(p.t, s.Budget)
	var verdicts []string
	for epoch := range s.Epochs {
		var v struct{ Verdict string }
		p.get(fmt.Sprint("/v1/services/", id, "/verdicts/", epoch), &v)
		verdicts = append(verdicts, v.Verdict)
	}
	p.t.Log(id, verdicts)
	require.Contains(p.t, verdicts[1:], "pass")
}

// await reads a record until done returns true.
func (p demoPortal) await(path string, into any, done func() bool) {
	pace := time.Tick(250 * time.Millisecond)
	testenv.Eventually(p.t, path+" has the expected state", func() bool {
		<-pace
		p.get(path, into)
		return done()
	})
}
