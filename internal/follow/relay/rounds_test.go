// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/evidence"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/xpaxos"
)

const longestRound = 8 * time.Second

func (w *world) delayRelays(delay, duration time.Duration) {
	w.inject(netsim.Fault{Kind: netsim.FaultDelay, Delay: delay, For: duration}, w.tier().relays...)
}

func (w *world) requireRound(want time.Duration) {
	w.t.Helper()
	for i, r := range w.relay {
		require.Equal(w.t, want, r.gossip.tier.roundLength, "relay %d", i)
	}
	require.Equal(w.t, want, w.reports[0].Round)
}

func TestRoundFollowsDelay(t *testing.T) {
	const ms = time.Millisecond
	for delay, round := range map[time.Duration]time.Duration{10 * ms: 500 * ms, 50 * ms: 2000 * ms, 200 * ms: 8000 * ms} {
		w := newWorld(t, setup{relays: 5, maxRound: longestRound})
		w.delayRelays(delay, 0)
		term := int(round / w.round)
		require.Equal(t, 100, w.minMemberPercent(2*term, 3*term+2), delay)
		w.requireRound(round)
		w.requireConvictedOnly()
	}
}

func TestRoundGrowsAndShrinksDespiteErraticAgent(t *testing.T) {
	for _, s := range []setup{{}, {protocol: xpaxos.Protocol}} {
		s.relays, s.maxRound = 5, longestRound
		w := newWorld(t, s)
		w.hook = w.sendErratically()
		w.delayRelays(30*time.Millisecond, 8*time.Second)
		require.Equal(t, 100, w.minMemberPercent(4, 2*termsBeforeShortening))
		w.requireRound(time.Second)
		require.Equal(t, 100, w.minMemberPercent(2*termsBeforeShortening+6, 2*termsBeforeShortening+8))
		w.requireRound(w.round)
		w.requireConvictedOnly()
	}
}

func TestRoundGrowsOnThinLinks(t *testing.T) {
	w := newWorld(t, setup{maxRound: longestRound})
	w.runTo(3, 0)
	w.inject(netsim.Fault{Kind: netsim.FaultCapacity, Rate: 80_000, OneWay: true}, w.tier().relays...)
	w.runTo(5, 0)
	serves := sentMessagesOfType(w, func(*pag.Serve) bool { return true })
	exchanges := map[pag.Exchange]bool{}
	for _, m := range serves {
		exchanges[m.Attestation.Exchange] = true
	}
	require.Equal(t, len(exchanges), len(serves), "a queued SERVE is not repeated")
	require.Equal(t, 100, w.minMemberPercent(16, 24))
	require.Greater(t, w.reports[0].Round, w.round)
}

func TestRoundDoesNotGrowForTheBurstsOfABusyLedger(t *testing.T) {
	for opBytes, grows := range map[int]bool{16: true, 200_000: false} {
		w := newWorld(t, setup{relays: 5, maxRound: longestRound, opBytes: opBytes})
		w.runTo(3, 0)
		relays := w.tier().relays
		w.inject(netsim.Fault{Kind: netsim.FaultDelay, Delay: w.round / 8, Peers: relays}, relays...)
		w.runTo(5, 0)
		require.Equal(t, grows, w.reports[0].Round > w.round, "operations of %d bytes", opBytes)
	}
}

func TestLedgerIsBusyOnceTheAverageRoundReachesTheThreshold(t *testing.T) {
	var d linkMeasurements
	for i := range d.blockBytes {
		d.blockBytes[i] = busyRoundBytes
	}
	require.True(t, d.isLedgerBusy())
	d.blockBytes[0]--
	require.False(t, d.isLedgerBusy())
}

func TestFalseClaimsCannotInflateRounds(t *testing.T) {
	for _, tc := range []struct {
		faulty      protocols.Group
		claim, want time.Duration
	}{
		{protocols.Group{agentID(3), relayID(0)}, longestRound, 500 * time.Millisecond},
		{protocols.Group{agentID(3), relayID(0), relayID(1)}, math.MaxInt64, 500 * time.Millisecond},
		{protocols.Group{agentID(3), relayID(0), relayID(1)}, math.MinInt64, 500 * time.Millisecond},
		{protocols.Group{relayID(0), relayID(1)}, longestRound, longestRound},  // a quarter of the relays
		{protocols.Group{agentID(2), agentID(3)}, math.MaxInt64, longestRound}, // more than f agents
	} {
		w := newWorld(t, setup{maxRound: longestRound})
		w.hook = func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if m.Tag() == tagRoundLength && tc.faulty.Index(env.Self()) >= 0 {
				return &RoundLength{Nanoseconds: int64(tc.claim)}
			}
			return m
		}
		w.runTo(2, 1)
		w.requireRound(tc.want)
	}
}

func TestConvictionUnderLongerRounds(t *testing.T) {
	w := newWorld(t, setup{relays: 6, maxRound: longestRound, realCrypto: true, attacks: attackByFirstRelay("hoard")})
	w.delayRelays(30*time.Millisecond, 0)
	w.runTo(6, 0)
	w.restart(w.tier().agents...)
	w.runTo(12, 2)
	w.requireRound(time.Second)
	w.requireStandings(Member, map[int]string{0: Barred})
	w.requireConvictedOnly(relayID(0))

	c := w.convictions[0][0]
	require.Zero(t, c.RecordEpoch)
	group, err := evidence.NewGroup(&w.config.Gossip, cluster.ID, Path, c.Epochs, w.Sim.Public)
	require.NoError(t, err)
	judge, err := group.Judge()
	require.NoError(t, err)
	require.NoError(t, judge.Prove(c.Verdict))
}
