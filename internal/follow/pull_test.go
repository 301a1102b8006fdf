// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

func TestWaitingLeafGetsABlockAfterOneDelay(t *testing.T) {
	w := newWorld(t)
	relay := w.addRelay()
	leaf := w.addLeaf(relay, w.addRelay())
	w.run(time.Minute + 500*time.Millisecond)
	require.Zero(t, leaf.Status().Switches, "an idle ledger is not a fault")
	require.Nil(t, leaf.Status().AgeMS)
	require.Less(t, leaf.sentBytes, 1500)
	w.publish(1, 8, relay)
	w.run(timeStep)
	w.requireCaughtUp(leaf)
	require.Equal(t, relay.id, leaf.Status().Upstream)
}

func TestLeafLeavesAFaultyRelay(t *testing.T) {
	for _, c := range []struct {
		attack string
		named  bool
	}{
		{"crash", false},
		{"withhold-blocks", false},
		{"trickle", false},
		{"forge-state", false},
		{"forge-block", true},
		{"forge-certificate", true},
		{"forge-link", true},
	} {
		t.Run(c.attack, func(t *testing.T) {
			w := newWorld(t)
			faulty, correct := w.add(Config{Retain: 1 << 20}, c.attack), w.addRelay()
			leaf := w.addLeaf(faulty, correct)
			w.run(2 * time.Second)
			require.Equal(t, faulty.id, leaf.Status().Upstream)
			faulty.down = c.attack == "crash"
			w.publish(100, 8, faulty, correct)
			w.run(8 * time.Second)
			w.requireCaughtUp(leaf)
			s := leaf.Status()
			require.Equal(t, correct.id, s.Upstream)
			require.Equal(t, c.named, slices.Equal(s.Suspects, protocols.Group{faulty.id}))
			require.Zero(t, s.Transfers, "one relay cannot force a state transfer")
			require.Zero(t, s.Epoch)
		})
	}
}

// A relay that restarts loses the PULL that it was holding. The leaf can detect this only through its timeout.
func TestLeafRepeatsALostPullWithinFiveSeconds(t *testing.T) {
	w := newWorld(t)
	relay := w.addRelay()
	leaf := w.addLeaf(relay)
	w.publish(1, 8, relay)
	w.run(10 * timeStep)
	relay.server = server{}
	w.publish(1, 8, relay)
	w.run(3 * time.Second)
	require.EqualValues(t, testBlockLength, leaf.Status().Applied)
	w.run(2 * time.Second)
	w.requireCaughtUp(leaf)
}

func TestStatusShowsAnOutage(t *testing.T) {
	w := newWorld(t)
	relay := w.addRelay()
	leaf := w.addLeaf(relay)
	w.publish(1, 8, relay)
	w.run(2 * timeStep)
	relay.down = true
	w.publish(1, 8, relay)
	w.run(time.Minute)
	s := leaf.Status()
	require.Equal(t, protocols.Nobody, s.Upstream)
	require.Equal(t, []int64{60_000, 60_000}, []int64{*s.AgeMS, *s.ContactAgeMS})
	relay.down = false
	w.run(5 * time.Second)
	w.requireCaughtUp(leaf)
}

func TestContactAgeIsEndToEnd(t *testing.T) {
	w := newWorld(t)
	agent := w.addRelay()
	portal := w.addLeaf(w.addLeaf(w.addLeaf(agent)))
	agent.down = true
	w.run(contactTimeout)
	require.Nil(t, portal.Status().ContactAgeMS)
	agent.down = false
	w.run(contactTimeout)
	require.NotEqual(t, protocols.Nobody, portal.Status().Upstream)
	agent.down = true
	w.run(time.Minute)
	require.Equal(t, protocols.Nobody, portal.Status().Upstream)
	require.InDelta(t, 61_000, *portal.Status().ContactAgeMS, 1100)
}

func TestRelaysThatReachOnlyEachOtherReportNoUpstream(t *testing.T) {
	w := newWorld(t)
	a, b := w.addRelay(), w.addRelay()
	n := w.addLeaf(w.addRelay())
	n.cfg.Sources = func() protocols.Group { return protocols.Group{a.id, b.id} }
	a.down = true
	for range 30 {
		w.run(2 * tickPeriod)
		require.NotEqual(t, protocols.Nobody, n.Status().Upstream)
	}
	b.down = true
	w.run(contactTimeout + timeStep)
	require.Equal(t, protocols.Nobody, n.Status().Upstream)
}

func TestPatientFollowerPullsOnlyWhatGossipMissed(t *testing.T) {
	w := newWorld(t)
	relay := w.addRelay()
	n := w.addLeaf(relay)
	n.SetPatience(2 * time.Second)
	w.run(time.Second)
	w.publish(1, 1000, relay)
	w.publish(9, 1000, relay, n)
	w.run(2*time.Second - timeStep)
	require.Zero(t, n.Status().Applied)
	w.run(3 * timeStep)
	w.requireCaughtUp(n)
	require.Less(t, relay.sentBytes, 2*testBlockLength*1000)

	w.publish(1, 1000, relay) // no later piece reveals this loss
	w.run(5 * time.Second)
	w.requireCaughtUp(n)
	require.Equal(t, []uint64{9, 2}, []uint64{n.Status().Offered, n.Status().Pulled})
}

func TestUrgentPullIsSentOnlyIfTheProofNeedsMissingRequests(t *testing.T) {
	for position, pulls := range map[uint64]int{testBlockLength: 0, testBlockLength + 1: 1} {
		w := newWorld(t)
		source := w.addRelay()
		n := w.addLeaf(w.addRelay())
		n.cfg.Sources = func() protocols.Group { return protocols.Group{source.id} }
		n.SetPatience(2 * time.Second)
		w.publish(1, 8, n)
		n.host.Sends = nil
		n.urgentPull.challenge = &challenge{createdAt: w.now, urgent: true, bestProofPosition: position}
		n.pullUrgently()
		require.Len(t, n.host.Sends, pulls, "proof for position %d", position)
	}
}

func TestFallbackIsUsedOnlyWhilePreferredPeersAreBehind(t *testing.T) {
	w := newWorld(t)
	agent, relay := w.addRelay(), w.addRelay()
	n := w.add(Config{Peers: func(*epoch.Record) (_, _ protocols.Group) {
		return protocols.Group{relay.id}, protocols.Group{agent.id}
	}}, "")
	block := w.certifyNextBlock(8)
	agent.OfferPiece(0, block)
	w.run(20 * time.Second)
	w.requireCaughtUp(n)
	relay.OfferPiece(0, block)
	w.run(maxFallbackTime + maxPullWait)
	require.Equal(t, relay.id, n.Status().Upstream)
}

// A leaf must catch up at 32 kbit/s. At that rate, one piece takes several times the initial timeout, and a state
// transfer takes ten times initialTimeAllowance.
func TestCatchUpOverAThinLink(t *testing.T) {
	for name, retain := range map[string]int{"blocks": 1 << 30, "state": 1} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a, b := w.add(Config{Retain: retain}, ""), w.add(Config{Retain: retain}, "")
			w.publish(10, 30_000, a, b)
			leaf := w.addLeaf(a, b)
			leaf.downlinkRate = 4000
			w.run(400 * time.Second) // the payload alone takes 300 s
			w.requireCaughtUp(leaf)
			require.Empty(t, leaf.Status().Suspects)
		})
	}
}

func TestRetryDelayGrowsQuadraticallyUpToALimit(t *testing.T) {
	w := newWorld(t)
	leaf := w.addLeaf(w.addRelay())
	for _, factor := range []int{0, 1, 4, 9, 16, 16} {
		leaf.onUpstreamFailure()
		require.Equal(t, time.Duration(factor)*retryDelay, leaf.upstream.notBefore.Sub(w.now))
	}
}
