// SPDX-License-Identifier: Apache-2.0

package baseline

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// simulation describes a run in which one source sends one update per round to n members.
type simulation struct {
	memberCount, fanout, window, rounds int
	updateSize                          int // in bytes
	lossPPM                             int64
	freeRiderPercent                    int // per cent of the members that forward nothing
	newNode                             func(c *pag.Config) protocols.Node
}

// disseminationStats is the result of a simulation, which runs until all updates have expired.
type disseminationStats struct {
	shareOfUpdatesSpread   float64 // share of the updates that more than a tenth of the members got
	deliveryRatio          float64 // mean share of the members reached, over the updates that spread
	roundsToReach99Percent float64 // mean rounds to reach 99 % of the members, over the updates that did so
	shareReaching99Percent float64 // share of the updates that reached 99 % of the members
	copiesPerMember        float64 // copies sent per update and member
	latency                float64 // mean time from creation to delivery, in seconds
}

const (
	sourceID = protocols.FirstAgent
	expiry   = 14
)

func (w simulation) run(t *testing.T) disseminationStats {
	scheme, err := sethash.New("modelled-ristretto255")
	require.NoError(t, err)
	buffermap, err := sethash.NewBuffermap("mac", scheme)
	require.NoError(t, err)
	took := make([][expiry + 1]int, w.rounds) // number of deliveries, by update and delay in rounds
	var waited time.Duration
	var config *pag.Config
	config = &pag.Config{
		Relations: pag.Relations{Successors: w.fanout, Monitors: 1, Targets: w.fanout},
		Genesis:   &pag.Epoch{Members: protocols.Replicas(w.memberCount), Sources: []protocols.NodeID{sourceID}},
		Scheme:    scheme, Buffermap: buffermap, Window: w.window, Expiry: expiry, Memory: 4,
		Round: time.Second, Start: protocols.Time(time.Second),
		Produce: func(_ protocols.NodeID, round uint64) [][]byte {
			if round >= uint64(w.rounds) {
				return nil
			}
			return [][]byte{make([]byte, w.updateSize)}
		},
		Deliver: func(_ protocols.NodeID, now protocols.Time, round uint64, u *pag.Update) {
			took[u.Created][round-u.Created]++
			waited += now.Sub(config.Start.Add(time.Duration(u.Created) * config.Round))
		},
	}
	require.NoError(t, config.Check())
	here := topology.Place{Name: "here"}
	here.Link.MTU = 65536
	path := topology.Path{Floor: int64(10 * time.Millisecond), LossPPM: w.lossPPM, Burst: 1}
	sim, err := netsim.New(netsim.Config{
		Seed: 1, Table: protocols.NewMessageTable(MessageTypes()), NoRing: true, Transport: netsim.Datagram,
		Topology: &topology.Topology{Places: []topology.Place{here}, Paths: [][]topology.Path{{path}}},
	})
	require.NoError(t, err)
	ride := FreeRide()
	options, err := protocols.ResolveOptions(ride.Options, nil)
	require.NoError(t, err)
	for _, id := range append(protocols.Replicas(w.memberCount), sourceID) {
		host, err := sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		spec := netsim.NodeSpec{ID: id, Host: host, New: func() []protocols.Node {
			return []protocols.Node{w.newNode(config)}
		}}
		if id != sourceID && int(id)*37%100 < w.freeRiderPercent {
			spec.Adversary = ride.New(&protocols.Config{Self: id, N: w.memberCount, Replicas: protocols.Replicas(w.memberCount)}, options,
				nil)
		}
		_, err = sim.AddNode(spec)
		require.NoError(t, err)
	}
	require.NoError(t, sim.Run(config.Start.Add(time.Duration(w.rounds+expiry)*config.Round)))

	var s disseminationStats
	got, all := 0, 0
	for _, list := range took {
		have := 0
		for rounds, members := range list {
			if have*100 < w.memberCount*99 && (have+members)*100 >= w.memberCount*99 {
				s.roundsToReach99Percent += float64(rounds)
				s.shareReaching99Percent++
			}
			have += members
		}
		all += have
		if have*10 > w.memberCount {
			got += have
			s.shareOfUpdatesSpread++
		}
	}
	s.deliveryRatio = float64(got) / (float64(w.memberCount) * s.shareOfUpdatesSpread)
	s.shareOfUpdatesSpread /= float64(w.rounds)
	s.roundsToReach99Percent /= s.shareReaching99Percent
	s.shareReaching99Percent /= float64(w.rounds)
	s.latency = waited.Seconds() / float64(all)
	for _, m := range sim.Stats().Types {
		if m.Name == "PUSH" {
			s.copiesPerMember = float64(m.Bytes) / float64(w.updateSize*w.memberCount*w.rounds)
		}
	}
	return s
}

func newPlainPush(c *pag.Config) protocols.Node { return NewPush(c, false) }
func newOfferPush(c *pag.Config) protocols.Node { return NewPush(c, true) }
func newFabric(c *pag.Config) protocols.Node    { return NewLedger(c, Fabric()) }

// Delivery, speed and redundancy of push gossip match an abstract epidemic model.
func TestPushMatchesEpidemicModel(t *testing.T) {
	for _, c := range testenv.Sample([]struct {
		n, f, window     int
		delivery, rounds float64 // rounds is 0 if updates never reach 99 % of the members
		copies           float64
	}{
		{432, 3, 2, 0.997, 6.2, 1.56},
		{1000, 3, 1, 0.939, 0, 1.21},
		{1000, 3, 2, 0.9975, 7.0, 1.56},
		{1000, 5, 1, 0.993, 5.3, 1.69},
		{1000, 5, 2, 1, 5.0, 2.03},
	}, 1) {
		t.Run(fmt.Sprintf("n=%d f=%d W=%d", c.n, c.f, c.window), func(t *testing.T) {
			got := simulation{
				memberCount: c.n, fanout: c.f, window: c.window, rounds: 15, updateSize: 10_000, newNode: newOfferPush,
			}.run(t)
			t.Logf("%+v", got)
			require.EqualValues(t, 1, got.shareOfUpdatesSpread)
			require.InDelta(t, c.delivery, got.deliveryRatio, 0.01)
			require.InDelta(t, c.copies, got.copiesPerMember, 0.1)
			if c.rounds == 0 {
				require.Zero(t, got.shareReaching99Percent)
				return
			}
			require.InDelta(t, c.rounds, got.roundsToReach99Percent, 1)
		})
	}
}

// Delivery falls with the share of free riders as the epidemic model predicts. Updates that reach only free riders and
// never spread are excluded.
func TestFreeRiders(t *testing.T) {
	for _, riders := range testenv.Sample([]int{10, 20, 30, 50}, 1) {
		got := simulation{
			memberCount: 1000, fanout: 3, window: 2, rounds: 20, updateSize: 10, freeRiderPercent: riders,
			newNode: newPlainPush,
		}.run(t)
		want := 1.0
		for range 100 { // s = 1 - e^(-f W s (1-x))
			want = 1 - math.Exp(-6*want*float64(100-riders)/100)
		}
		t.Logf("%d %%: %+v, want %.4f", riders, got, want)
		require.InDelta(t, want, got.deliveryRatio, 0.01)
	}
}

// A single push misses some members, as gossip with f = 3 and W = 1 does. They get the update much later by pulling.
func TestLedgerPullRepairsMissedPushes(t *testing.T) {
	w := simulation{memberCount: 300, fanout: 3, window: 2, rounds: 20, updateSize: 10_000}
	w.newNode = func(c *pag.Config) protocols.Node {
		l := Fabric()
		l.Every = time.Hour
		return NewLedger(c, l)
	}
	pushed := w.run(t)
	w.newNode = newFabric
	repaired := w.run(t)
	w.lossPPM = 50_000
	lossy := w.run(t)
	t.Logf("push alone %+v\nand pull %+v\nwith loss %+v", pushed, repaired, lossy)
	require.InDelta(t, 0.94, pushed.deliveryRatio, 0.02)
	require.Less(t, pushed.latency, 0.2, "six hops of 20 ms")
	require.EqualValues(t, 1, repaired.deliveryRatio)
	require.Less(t, repaired.copiesPerMember, pushed.copiesPerMember+0.1)
	require.Greater(t, repaired.latency, pushed.latency+0.05, "one in 17 waits for seconds")
	require.Greater(t, lossy.deliveryRatio, 0.9999)
}

// With unicast, the source sends one copy per member, and losses are not repaired.
func TestUnicast(t *testing.T) {
	w := simulation{memberCount: 300, fanout: 3, window: 2, rounds: 20, updateSize: 10_000, newNode: NewUnicast}
	got := w.run(t)
	require.EqualValues(t, 1, got.deliveryRatio)
	require.InDelta(t, 1, got.copiesPerMember, 0.02)
	require.InDelta(t, 0.01, got.latency, 0.001)
	w.lossPPM = 50_000
	require.InDelta(t, 0.95, w.run(t).deliveryRatio, 0.01)
}
