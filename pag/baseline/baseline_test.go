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

// world spreads one update per round among n members, from one source.
type world struct {
	n, f, window, rounds int
	size                 int // of an update in bytes
	lossPPM              int64
	riders               int // per cent of the members that forward nothing
	node                 func(c *pag.Config) protocols.Node
}

// spread is what came of it. Only updates that had the time to expire count.
type spread struct {
	started  float64 // share of the updates that more than a tenth of the members got
	delivery float64 // share of members that got one of these
	to99     float64 // rounds until 99 % had it, over the updates that came so far
	reached  float64 // share of the updates that did
	copies   float64 // of an update, sent for each member
	latency  float64 // until a member has an update, in seconds
}

const (
	sourceID = protocols.FirstAgent
	expiry   = 14
)

func (w world) run(t *testing.T) spread {
	scheme, err := sethash.New("modelled-ristretto255")
	require.NoError(t, err)
	buffermap, err := sethash.NewBuffermap("mac", scheme)
	require.NoError(t, err)
	took := make([][expiry + 1]int, w.rounds) // members that got an update after so many rounds
	var waited time.Duration
	var config *pag.Config
	config = &pag.Config{
		Relations: pag.Relations{Successors: w.f, Monitors: 1, Targets: w.f},
		Genesis:   &pag.Epoch{Members: protocols.Replicas(w.n), Sources: []protocols.NodeID{sourceID}},
		Scheme:    scheme, Buffermap: buffermap, Window: w.window, Expiry: expiry, Memory: 4,
		Round: time.Second, Start: protocols.Time(time.Second),
		Produce: func(_ protocols.NodeID, round uint64) [][]byte {
			if round >= uint64(w.rounds) {
				return nil
			}
			return [][]byte{make([]byte, w.size)}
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
	for _, id := range append(protocols.Replicas(w.n), sourceID) {
		host, err := sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		spec := netsim.NodeSpec{ID: id, Host: host, New: func() []protocols.Node { return []protocols.Node{w.node(config)} }}
		if id != sourceID && int(id)*37%100 < w.riders {
			spec.Adversary = ride.New(&protocols.Config{Self: id, N: w.n, Replicas: protocols.Replicas(w.n)}, options, nil)
		}
		_, err = sim.AddNode(spec)
		require.NoError(t, err)
	}
	require.NoError(t, sim.Run(config.Start.Add(time.Duration(w.rounds+expiry)*config.Round)))

	var s spread
	got, all := 0, 0
	for _, list := range took {
		have := 0
		for rounds, members := range list {
			if have*100 < w.n*99 && (have+members)*100 >= w.n*99 {
				s.to99 += float64(rounds)
				s.reached++
			}
			have += members
		}
		all += have
		if have*10 > w.n {
			got += have
			s.started++
		}
	}
	s.delivery = float64(got) / (float64(w.n) * s.started)
	s.started /= float64(w.rounds)
	s.to99 /= s.reached
	s.reached /= float64(w.rounds)
	s.latency = waited.Seconds() / float64(all)
	for _, m := range sim.Stats().Types {
		if m.Name == "PUSH" {
			s.copies = float64(m.Bytes) / float64(w.size*w.n*w.rounds)
		}
	}
	return s
}

func plain(c *pag.Config) protocols.Node   { return NewPush(c, false) }
func offered(c *pag.Config) protocols.Node { return NewPush(c, true) }
func fabric(c *pag.Config) protocols.Node  { return NewLedger(c, Fabric()) }

// TestEpidemic compares with the numbers of a model of an epidemic without any protocol.
func TestEpidemic(t *testing.T) {
	for _, c := range testenv.Sample([]struct {
		n, f, window     int
		delivery, rounds float64 // 0 rounds: 99 % are never reached
		copies           float64
	}{
		{432, 3, 2, 0.997, 6.2, 1.56},
		{1000, 3, 1, 0.939, 0, 1.21},
		{1000, 3, 2, 0.9975, 7.0, 1.56},
		{1000, 5, 1, 0.993, 5.3, 1.69},
		{1000, 5, 2, 1, 5.0, 2.03},
	}, 1) {
		t.Run(fmt.Sprintf("n=%d f=%d W=%d", c.n, c.f, c.window), func(t *testing.T) {
			got := world{n: c.n, f: c.f, window: c.window, rounds: 15, size: 10_000, node: offered}.run(t)
			t.Logf("%+v", got)
			require.EqualValues(t, 1, got.started)
			require.InDelta(t, c.delivery, got.delivery, 0.01)
			require.InDelta(t, c.copies, got.copies, 0.1)
			if c.rounds == 0 {
				require.Zero(t, got.reached)
				return
			}
			require.InDelta(t, c.rounds, got.to99, 1)
		})
	}
}

// TestFreeRiders: nobody notices them, and the more there are, the fewer updates arrive. (An
// update may meet free riders only, and not spread at all.)
func TestFreeRiders(t *testing.T) {
	for _, riders := range testenv.Sample([]int{10, 20, 30, 50}, 1) {
		got := world{n: 1000, f: 3, window: 2, rounds: 20, size: 10, riders: riders, node: plain}.run(t)
		want := 1.0
		for range 100 { // s = 1 - e^(-f W s (1-x))
			want = 1 - math.Exp(-6*want*float64(100-riders)/100)
		}
		t.Logf("%d %%: %+v, want %.4f", riders, got, want)
		require.InDelta(t, want, got.delivery, 0.01)
	}
}

// TestLedger: pushing once leaves out some members, as with f = 3 and W = 1, and those get the
// update much later, when they pull.
func TestLedger(t *testing.T) {
	w := world{n: 300, f: 3, window: 2, rounds: 20, size: 10_000}
	w.node = func(c *pag.Config) protocols.Node {
		l := Fabric()
		l.Every = time.Hour
		return NewLedger(c, l)
	}
	pushed := w.run(t)
	w.node = fabric
	repaired := w.run(t)
	w.lossPPM = 50_000
	lossy := w.run(t)
	t.Logf("push alone %+v\nand pull %+v\nwith loss %+v", pushed, repaired, lossy)
	require.InDelta(t, 0.94, pushed.delivery, 0.02)
	require.Less(t, pushed.latency, 0.2, "six hops of 20 ms")
	require.EqualValues(t, 1, repaired.delivery)
	require.Less(t, repaired.copies, pushed.copies+0.1)
	require.Greater(t, repaired.latency, pushed.latency+0.05, "one in 17 waits for seconds")
	require.Greater(t, lossy.delivery, 0.9999)
}

// TestUnicast: the source sends as much as there are members, and nobody repairs a loss.
func TestUnicast(t *testing.T) {
	w := world{n: 300, f: 3, window: 2, rounds: 20, size: 10_000, node: NewUnicast}
	got := w.run(t)
	require.EqualValues(t, 1, got.delivery)
	require.InDelta(t, 1, got.copies, 0.02)
	require.InDelta(t, 0.01, got.latency, 0.001)
	w.lossPPM = 50_000
	require.InDelta(t, 0.95, w.run(t).delivery, 0.01)
}
