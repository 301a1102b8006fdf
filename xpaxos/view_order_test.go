// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestLargeClusterFailsOverInFewViews(t *testing.T) {
	for _, c := range []struct {
		n, maxViews int
		edge        int64
		crashed     nodes
	}{
		{10, 1, 0, nodes{3}},
		{16, 1, 0, nodes{0}},
		{16, 1, 1, nodes{0}},
		{16, 4, 0, nodes{0, 7, 12}},
		{9, 126, 0, nodes{0, 2, 5, 8}},
	} {
		s := setup{N: c.n, F: (c.n - 1) / 2, Clients: 1, PerClient: 10, Options: map[string]int64{"edge": c.edge}}
		s.Replica = func(config *protocols.Config) []protocols.Node {
			config.SingleRelease = c.edge == 0
			return Protocol().NewReplica(config)
		}
		w := newTestCluster(t, s, crash(25*hop, 0, c.crashed...))
		w.finish(t, 3*time.Second)
		require.LessOrEqual(t, len(w.views[1]), c.maxViews, "%+v", c)
		require.Positive(t, w.sentCount("packed VC-FINAL"))
		require.Zero(t, w.sentCount("VC-FINAL"))
	}
}

func TestStridedOrderReachesEveryGroupAndPrimary(t *testing.T) {
	for _, g := range []Groups{{N: 9, T: 4}, {N: 10, T: 4}, {N: 11, T: 5}, {N: 12, T: 1}} {
		g.Rotate = true
		order, seen, view := stridedOrder(&g), map[[2]uint64]bool{}, uint64(0)
		for range g.Period() * uint64(g.T+1) {
			view = order.after(view, 1)
			seen[[2]uint64{view % g.Period(), uint64(g.At(view).Primary)}] = true
		}
		require.Len(t, seen, int(g.Period())*(g.T+1))
		require.Equal(t, g.Period()*order.stride, order.span(view, g.Period()))
		require.False(t, order.upcoming(view, view+1), "SUSPECTs of unused views would be buffered forever")
		require.False(t, order.upcoming(view, order.after(view, maxFutureViews+1)))
	}
}

func TestStridedOrderDoesNotOverflow(t *testing.T) {
	for _, n := range []int{31, 60, 64, 100} {
		order := stridedOrder(&Groups{N: n, T: (n - 1) / 2})
		for i := range uint64(500) {
			require.Less(t, order.viewAt(i), order.viewAt(i+1))
			require.Equal(t, i, order.indexOf(order.viewAt(i)))
		}
	}
}

func TestWipedReplicaAbstainsForAWholeStride(t *testing.T) {
	l := diskLoss{recalls: []*Recall{{Last: 160}, {Last: 100}, nil}}
	view, _ := l.lastPossibleView(&Group{View: 100, Members: protocols.Group{0, 1}}, viewOrder{100, 60}, 3)
	require.EqualValues(t, 220, view)
}

func TestStridesWaitForTheClusterVersion(t *testing.T) {
	for i, c := range []struct {
		n       int
		single  bool
		version uint32
		want    bool
	}{
		{8, true, 0, false},
		{9, true, 0, true},
		{9, true, 1, true},
		{9, false, 0, false},
		{9, false, 4, false},
		{9, false, 5, true},
	} {
		config := &protocols.Config{N: c.n, SingleRelease: c.single, ClusterVersion: c.version}
		require.Equal(t, c.want, isLargeCluster(config), "case %d", i)
	}
}

func TestPackedVCFinalSendsCommonLogsOnce(t *testing.T) {
	a, b, fork := Entry{Seq: 1}, Entry{Seq: 2}, Entry{Seq: 2, View: 1}
	f := &VCFinal{}
	for _, log := range [][]Entry{{a}, {a, b}, nil, {a, fork}, {a, b}, {a}} {
		f.Set = append(f.Set, ViewChange{Log: log})
	}
	want := encode(f)
	p := packVCFinal(f).(*packedVCFinal)
	require.Len(t, p.Shared, 4)
	p.Shared = append(p.Shared, sharedLog{Index: 6}, sharedLog{Source: 6}, sharedLog{Source: 1, Length: 3})
	require.Equal(t, want, encode(p.Unpack()))
	require.Equal(t, want, encode(f))
}

func TestClientFollowsTheViewOrderOfItsCluster(t *testing.T) {
	for version, want := range map[uint32]uint64{4: 1, 5: 125} {
		for _, m := range []protocols.WireMessage{suspectOf(1, 0), chainOf(suspectOf(1, 0))} {
			config := fixtureConfig(t, c0, 9)
			config.ClusterVersion = version
			c, h := newClient(config), scripted.NewHost(fixtureRing.Keys(c0), fixtureTable, 9)
			c.Start(h.Env(""), protocols.Boot{})
			h.Deliver(c, 1, "", m)
			require.Equal(t, want, c.view, "%T in version %d", m, version)
		}
	}
}
