// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"flag"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// The tests in this file compare PAG with published and analytical results. With 1,000 nodes, the published size, they
// take minutes:
//
//	go test ./pag -run TestDelivery -v -pag.nodes 1000
var nodes = flag.Int("pag.nodes", 100, "nodes in the tests that compare with published numbers")

// sampleSettings returns all settings if -pag.nodes is at least 1,000, and otherwise only the first few.
func sampleSettings[T any](settings []T) []T {
	if *nodes < 1000 {
		return settings[:testenv.Size(1, 3)]
	}
	return settings
}

// The share s of nodes that receive an update matches the epidemic model s = 1 - e^(-f W s).
func TestDelivery(t *testing.T) {
	skipIfShort(t)
	for _, c := range sampleSettings([]struct {
		f, window int
		regular   bool
		want, tol float64
	}{
		{3, 2, false, 0.9975, 0.004},
		{3, 1, false, 0.940, 0.02}, // a shorter window must lower delivery
		{3, 1, true, 0.965, 0.02},
		{3, 2, true, 0.9999, 0.001},
		{5, 1, false, 0.993, 0.004},
	}) {
		t.Run(fmt.Sprintf("f=%d W=%d regular=%v", c.f, c.window, c.regular), func(t *testing.T) {
			w := paperSimulation(t, *nodes)
			w.updatesPerRound, w.updateSize = 10, 20
			w.config.Successors, w.config.Window, w.config.Regular = c.f, c.window, c.regular
			w.run(32)
			require.Empty(t, w.events)
			got := w.deliveryRatio(10, 24, nil)
			t.Logf("delivery %.4f, expected %.4f; 99 %% after %d rounds", got, c.want, w.roundsToReach(10, 24, 0.99))
			require.InDelta(t, c.want, got, c.tol)
		})
	}
}

// roundsToReach returns the number of rounds until the updates created in rounds [from, to) have reached, on average,
// the given share of the nodes. It returns 0 if they never do.
func (w *simulation) roundsToReach(from, to int, share float64) int {
	for rounds := 1; rounds <= w.config.Expiry+1; rounds++ {
		got := 0
		for _, list := range w.deliveryDelay {
			for u := from * w.updatesPerRound; u < min(to*w.updatesPerRound, len(list)); u++ {
				if list[u] > 0 && int(list[u]) <= rounds {
					got++
				}
			}
		}
		if float64(got) >= share*float64((to-from)*w.updatesPerRound*w.memberCount) {
			return rounds
		}
	}
	return 0
}

// With the field sizes of the PAG authors' simulator, the upload matches that simulator's results.
func TestBandwidth(t *testing.T) {
	skipIfShort(t)
	for _, c := range sampleSettings([]struct {
		f, updates, size int
		kbps, tolerance  float64
		sizes            *Sizes // nil selects PublishedSizes
	}{
		{3, 40, 938, 1057, 0.15, nil},
		{3, 40, 938, 630, 0.11, &Sizes{
			Header: 52, Update: 18, Count: 32, Prime: 256, Hash: 256, Signature: 512, Entry: 128,
		}},
		{3, 10, 3750, 694, 0.15, nil},
		{4, 40, 938, 1378, 0.15, nil},
		{3, 100, 376, 1792, 0.15, nil},
		{5, 40, 938, 1689, 0.20, nil},
		{6, 40, 938, 2046, 0.20, nil},
		{7, 40, 938, 2405, 0.20, nil},
	}) {
		t.Run(fmt.Sprintf("f=%d %dx%d published=%v", c.f, c.updates, c.size, c.sizes == nil), func(t *testing.T) {
			w := paperSimulation(t, *nodes)
			w.updatesPerRound, w.updateSize = c.updates, c.size
			if c.sizes != nil {
				w.config.Sizes = c.sizes
			}
			w.config.Successors, w.config.Monitors, w.config.Targets = c.f, c.f, c.f
			w.run(10)
			var before, after Traffic
			w.sumTraffic(&before)
			w.run(16)
			w.sumTraffic(&after)
			kbps := func(b, a uint64) float64 { return float64(a-b) / 6 / float64(w.memberCount) / 1000 }
			got := kbps(before.Published(), after.Published())
			t.Logf("%.0f kbps, expected %.0f: payload %.0f, buffermap %.0f, exchange %.0f, monitoring %.0f; extra %.0f",
				got, c.kbps,
				kbps(before.Payload, after.Payload), kbps(before.Buffermap, after.Buffermap),
				kbps(before.Exchange, after.Exchange),
				kbps(before.Monitoring, after.Monitoring), kbps(before.Extra, after.Extra))
			require.InEpsilon(t, c.kbps, got, c.tolerance)
		})
	}
}

// sumTraffic adds the traffic of all members to sum.
func (w *simulation) sumTraffic(sum *Traffic) {
	for _, n := range w.nodes[:w.memberCount] {
		t := n.Traffic()
		sum.Payload += t.Payload
		sum.Buffermap += t.Buffermap
		sum.Exchange += t.Exchange
		sum.Monitoring += t.Monitoring
		sum.Extra += t.Extra
	}
}

// Free riders lower the delivery to correct members, and evicting them restores it.
func TestFreeRiders(t *testing.T) {
	skipIfShort(t)
	for _, c := range []struct {
		attack  string
		percent int
		evict   bool
		want    float64
	}{
		{"hoard", 10, false, 0.995},
		{"hoard", 30, false, 0.984},
		{"hoard", 50, false, 0.94},
		{"mute", 10, true, 0.9975},
		{"mute", 30, true, 0.9975},
		{"hoard", 30, true, 0.9975},
	} {
		t.Run(fmt.Sprintf("%s %d%% evict=%v", c.attack, c.percent, c.evict), func(t *testing.T) {
			if *nodes < 1000 && (c.percent != 10 || !c.evict) {
				testenv.Campaign(t)
			}
			w := paperSimulation(t, *nodes)
			w.updatesPerRound, w.updateSize, w.evict = 10, 20, c.evict
			rides := func(id protocols.NodeID) bool { return int(id)*37%100 < c.percent }
			riders := 0
			for i := range protocols.NodeID(w.memberCount) {
				if rides(i) {
					w.setAttack(i, c.attack)
					riders++
				}
			}
			w.run(30)
			// Skip updates that were injected only into free riders. They never spread, and the model excludes this
			// case.
			got, spread := 0.0, 0
			for r := 14; r < 22; r++ {
				if d := w.deliveryRatio(r, r+1, func(id protocols.NodeID) bool { return !rides(id) }); d > 0.25 {
					got += d
					spread++
				}
			}
			got /= float64(spread)
			last := uint64(0)
			for _, v := range w.registrar.Verdicts {
				require.True(t, rides(v.Accused), "%v of %d", v.Kind, v.Accused)
				last = max(last, v.Round)
			}
			t.Logf("delivery %.4f, expected %.4f; %d of 8 rounds spread; "+
				"%d of %d riders convicted, for offences up to round %d",
				got, c.want, spread, len(w.registrar.Verdicts), riders, last)
			require.Len(t, w.registrar.Verdicts, riders)
			require.InDelta(t, c.want, got, 0.01+float64(c.percent)/2000)
		})
	}
}
