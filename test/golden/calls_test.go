// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
)

// recordedCalls describes the calls that Bob bought from Alice's station. The station has claimed none of them.
type recordedCalls struct {
	Device   string
	Payments []callPayment
	// Last is the last call's idempotency key and response.
	Last struct{ Key, Body string }
}

// callPayment is a line of "portal spending list --json".
type callPayment struct {
	Time, Device, Channel, Route, Call string
	Amount, Total                      uint64 `json:",string"`
	Unconfirmed                        bool
}

// TestPaidCalls opens the files of a release's payer and seller.
func TestPaidCalls(t *testing.T) {
	testenv.Campaign(t)
	forEachGoldenFile(t, "portal/calls.tar.zst", func(t *testing.T, archive string) {
		t.Parallel()
		var want recordedCalls
		readJSON(t, strings.TrimSuffix(archive, ".tar.zst")+".json", &want)
		last := want.Payments[len(want.Payments)-1]
		t.Run("stopped seller claims", func(t *testing.T) {
			startCallsMarketplace(t, archive).claimCalls(last.Channel, last.Total)
		})
		t.Run("payer continues", func(t *testing.T) {
			p := startCallsMarketplace(t, archive)
			p.claimCalls(last.Channel, p.continueCalls(want))
		})
	})
}

func startCallsMarketplace(t *testing.T, archive string) demoPortal {
	dir := filepath.Join(unpack(t, archive), "calls")
	c := openMarketplace(t, dir)
	refreshLastSaleTimes(t, filepath.Join(dir, "keys", "station.promises"))
	simulateReboot(t, filepath.Join(dir, "keys", "station.calls", "ledger.json"))
	startReplicas(t, c, testenv.Program(t, node.DaemonName))
	url, _ := startPortal(t, c)
	p := demoPortal{t, dir, url}
	p.awaitCurrentTime()
	requireRecoveredFromLog(t, c)
	return p
}

// continueCalls runs the station, repeats Bob's last call, and buys another. It returns the channel's new total.
func (p demoPortal) continueCalls(want recordedCalls) uint64 {
	t, last := p.t, want.Payments[len(want.Payments)-1]
	var limits struct{ PerCall, PerDay string }
	require.NoError(t, json.Unmarshal([]byte(p.runAsBob("spending", "limit", "--json")), &limits))
	require.Equal(t, "5", limits.PerCall)
	require.Equal(t, "200", limits.PerDay)
	require.Equal(t, want.Payments, p.spending())

	var executed atomic.Int32
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "execution ", executed.Add(1))
	}))
	t.Cleanup(upstream.Close)
	program := testenv.Program(t, "edgebft")
	station := exec.Command(program, "portal", "device", "keys/station.key", "--owner", "keys/alice.key", "--portal", p.url,
		"--upstream", upstream.URL, "--route", fmt.Sprint(last.Route, "=", last.Amount))
	station.Dir = p.dir
	defer startProcess(t, station)()
	testenv.Eventually(t, "the station answers", func() bool {
		terms := exec.Command(program, "portal", "call", want.Device+"/.edgebft/terms", "--key", "keys/bob.key", "--portal", p.url)
		terms.Dir = p.dir
		return terms.Run() == nil
	})
	call := func(key string) string {
		return p.runAsBob("call", want.Device+last.Route, "-H", "Idempotency-Key: "+key, "--portal", p.url)
	}

	require.Equal(t, want.Last.Body, call(want.Last.Key), "the station's journal has the response")
	require.Zero(t, executed.Load())
	require.Equal(t, want.Payments, p.spending(), "a repeated call is free")

	require.Equal(t, "execution 1", call("new"))
	payments := p.spending()
	require.Len(t, payments, len(want.Payments)+1)
	next := last
	next.Time, next.Total = payments[len(want.Payments)].Time, last.Total+last.Amount
	require.ElementsMatch(t, append(slices.Clone(want.Payments), next), payments, "the channel is the same")
	return next.Total
}

func (p demoPortal) runAsBob(args ...string) string {
	return runEdgebft(p.t, p.dir, slices.Concat([]string{"portal"}, args, []string{"--key", "keys/bob.key"})...)
}

// spending returns all of Bob's payments, whatever their age.
func (p demoPortal) spending() (payments []callPayment) {
	for line := range strings.Lines(p.runAsBob("spending", "list", "--days", "65535", "--json")) {
		var payment callPayment
		require.NoError(p.t, json.Unmarshal([]byte(line), &payment))
		payments = append(payments, payment)
	}
	return payments
}

// claimCalls redeems the promise in the station's file, which pays Alice and refunds the rest of Bob's deposit.
func (p demoPortal) claimCalls(channel string, promised uint64) {
	var r client.ChannelRecord
	p.get("/v1/channels/"+channel, &r)
	require.Equal(p.t, "open", r.State)
	payer, owner := p.balance(r.Payer), p.balance(r.Owner)
	runEdgebft(p.t, p.dir, "portal", "channel", "claim", "--key", "keys/alice.key", "--promises", "keys/station.promises",
		"--portal", p.url)
	require.Equal(p.t, payer+r.Deposit-promised, p.balance(r.Payer))
	require.Equal(p.t, owner+promised, p.balance(r.Owner))
}
