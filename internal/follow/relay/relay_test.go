// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

var seeds = flag.Int("seeds", 0, "number of runs of TestRandomFaults and TestMemberSurvivesFault")

func TestGossipCarriesBlocks(t *testing.T) {
	for _, way := range []string{wayPAG, wayPush} {
		t.Run(way, func(t *testing.T) {
			w := newWorld(t, setup{relays: 12, deliveryMode: way})
			pulled := func() (sum uint64) {
				for _, r := range w.relay {
					sum += r.Follower().Status().Pulled
				}
				return sum
			}
			w.runTo(3, 0)
			before := pulled()
			w.runTo(7, 0)
			w.requireStandings(Member, nil)
			w.requireConvictedOnly()
			require.Less(t, pulled()-before, uint64(12), "of about 380 deliveries")
		})
	}
}

func TestFreshReadDoesNotWaitForGossip(t *testing.T) {
	w := newWorld(t, setup{round: 8 * time.Second, blockLength: 1, proveAge: true})
	w.runTo(3, 0)
	w.inject(netsim.Fault{Kind: netsim.FaultCrash}, agentID(1))
	w.Run(t, w.round/2+time.Second)
	met := make([]func() bool, len(w.relay))
	for i, r := range w.relay {
		w.actions[relayID(i)] = func() { met[i] = r.Follower().Demand(0) }
	}
	w.Run(t, w.round/4)
	for i := range met {
		require.True(t, met[i](), "relay %d", i)
	}
	w.runTo(5, 0)
	w.requireConvictedOnly()
}

func TestRelaysPullWithoutGossip(t *testing.T) {
	for n := 1; n <= 4; n++ {
		w := newWorld(t, setup{relays: n})
		w.runTo(3, 1)
		w.requireStandings(TooFew, nil)
		require.False(t, w.reports[0].Active)
	}
	w := newWorld(t, setup{deliveryMode: "unicast"})
	w.runTo(3, 1)
	w.requireStandings(Joining, nil)
}

func TestSourceIsSilentWithoutRelays(t *testing.T) {
	w := newWorld(t, setup{})
	w.inject(netsim.Fault{Kind: netsim.FaultCrash}, w.tier().relays...)
	w.relays = 0
	w.runTo(0, 1)
	w.sentMessages = nil
	clear(w.rosters)
	w.runTo(3, 0)
	require.Empty(t, w.sentMessages)
	require.Empty(t, w.rosters, "a poll that finds no new epoch reports no roster")
}

func TestRelayWithWrongClockStaysOutOfRoster(t *testing.T) {
	const years = 36 * 365 * 24 * time.Hour // the most that the simulator allows
	w := newWorld(t, setup{relays: 10, clockOffsets: map[protocols.NodeID]time.Duration{
		relayID(0): 5 * time.Second, relayID(1): -5 * time.Second, relayID(2): -years, relayID(3): years,
		relayID(4): 20 * time.Millisecond, agentID(3): 5 * time.Second,
	}})
	w.runTo(7, 1)
	w.requireStandings(Member, map[int]string{0: Clock, 1: Clock, 2: Clock, 3: Clock})
	w.requireConvictedOnly()
	require.Equal(t, []uint64{2, 3, 4, 5, 6, 7}, w.membershipTerms(relayID(4)))
}

func TestDelayOf200ms(t *testing.T) {
	for _, tc := range []struct {
		round time.Duration
		want  string
	}{{500 * time.Millisecond, Delay}, {2 * time.Second, Delay}, {5 * time.Second, Member}} {
		w := newWorld(t, setup{round: tc.round})
		w.inject(netsim.Fault{Kind: netsim.FaultDelay, Delay: 200 * time.Millisecond}, w.tier().relays...)
		w.runTo(4, 1)
		w.requireStandings(tc.want, nil)
		w.requireConvictedOnly()
	}
}

// A fault that begins in the middle of a term must not get any relay convicted. The affected relay must rejoin once the
// fault ends.
func TestMemberSurvivesFault(t *testing.T) {
	others := protocols.Group{relayID(1), relayID(2), relayID(3), relayID(4), relayID(5), relayID(6), relayID(7)}
	const long, delay = 6 * time.Second, 200 * time.Millisecond
	for name, f := range map[string]netsim.Fault{
		"delay":           {Kind: netsim.FaultDelay, For: long, Delay: delay},
		"delay to relays": {Kind: netsim.FaultDelay, For: long, Delay: delay, Peers: others},
		"clock ahead":     {Kind: netsim.FaultClock, For: long, Clock: netsim.ClockSpec{Offset: 5e9}},
		"clock behind":    {Kind: netsim.FaultClock, For: long, Clock: netsim.ClockSpec{Offset: -5e9}},
		"restart":         {Kind: netsim.FaultCrash, For: time.Millisecond},
		"pause":           {Kind: netsim.FaultPause, For: time.Second},
		"partition":       {Kind: netsim.FaultPartition, For: long},
	} {
		t.Run(name, func(t *testing.T) {
			for i := range max(testenv.Size(1, 2), *seeds) {
				w := newWorld(t, setup{})
				w.runTo(2, 2)
				f.At = protocols.Time(time.Duration(i) * 1130 * time.Millisecond % (4 * time.Second))
				w.inject(f, relayID(0))
				w.runTo(9, 1)
				w.requireConvictedOnly()
				w.requireStandings(Member, nil)
			}
		})
	}
}

// Monitors on slow links must leave gossip before they accuse a correct member whose answers reach them late.
func TestSlowLinksBetweenRelaysCauseNoSuspension(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 1)
	relays := w.tier().relays
	w.inject(netsim.Fault{Kind: netsim.FaultDelay, Delay: 260 * time.Millisecond, Peers: relays}, relays[:3]...)
	w.runTo(4, 0)
	w.requireConvictedOnly()
}

func TestShortStallKeepsMembership(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 2)
	afterPing := protocols.Time(w.round*6/10 + time.Millisecond)
	w.inject(netsim.Fault{Kind: netsim.FaultPause, At: afterPing, For: w.round * 55 / 100}, relayID(0))
	w.runTo(3, 1)
	w.requireStandings(Member, nil)
}

func TestGossipResumesAfterAllRestart(t *testing.T) {
	for _, agents := range []bool{false, true} {
		w := newWorld(t, setup{})
		w.runTo(2, 5)
		if w.restart(w.tier().relays...); agents {
			w.restart(w.tier().agents...)
		}
		w.runTo(6, 1)
		w.requireStandings(Member, nil)
		w.requireConvictedOnly()
	}
}

// Under any benign faults and one equivocating agent, no relay is convicted of cheating.
func TestRandomFaults(t *testing.T) {
	for seed := range uint64(max(testenv.Size(2, 8), *seeds)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w, r := newWorld(t, setup{relays: 10, seed: seed}), rand.New(rand.NewPCG(seed, 1))
			w.hook = w.equivocate
			upTo := func(d time.Duration) time.Duration { return 1 + time.Duration(r.Int64N(int64(d))) }
			nodes := slices.Concat(w.tier().relays, w.tier().agents)
			w.runTo(2, 0)
			for range 10 {
				f := []netsim.Fault{
					{Kind: netsim.FaultCrash},
					{Kind: netsim.FaultPause},
					{Kind: netsim.FaultPartition},
					{Kind: netsim.FaultDelay, Delay: upTo(w.round)},
					{Kind: netsim.FaultClock, Clock: netsim.ClockSpec{Offset: int64(upTo(4*w.round) - 2*w.round)}},
				}[r.IntN(5)]
				f.At, f.For = protocols.Time(upTo(48*w.round)), upTo(6*w.round)
				w.inject(f, nodes[r.IntN(len(nodes))])
			}
			w.runTo(9, 0)
			w.hook = nil
			w.runTo(14, 1)
			for _, c := range slices.Concat(w.convictions[:]...) {
				require.False(t, c.Verdict.Kind.Cheating(), "%v of %s", c.Verdict.Kind, c.Verdict.Accused.Name())
			}
			require.True(t, w.reports[0].Active)
		})
	}
}

func TestOutboxLimits(t *testing.T) {
	var o outbox
	small, large := make([]byte, 100), make([]byte, maxBytesPerRound/2)
	o.add([][]byte{large, large}, 4)
	require.Empty(t, o.take(), "a block above the limit is left to pulling")
	o.add([][]byte{small, small, large}, 4)
	o.add([][]byte{small}, 4)
	bundles := o.take()
	require.Len(t, bundles, 2)
	require.Equal(t, [][]byte{small, small}, slices.Collect(unbundle(bundles[0])))
	require.Equal(t, [][]byte{large}, slices.Collect(unbundle(bundles[1])))
}

func FuzzUnbundle(f *testing.F) {
	f.Add([]byte{0, 0, 0, 1, 7, 255, 255, 255, 255, 1})
	f.Add([]byte{0, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		if pieces := slices.Collect(unbundle(b)); len(b) > 0 {
			require.True(t, bytes.HasSuffix(b, pieces[len(pieces)-1]), "no byte is skipped")
			require.LessOrEqual(t, len(pieces), len(b)/lengthPrefixBytes+1)
		}
	})
}
