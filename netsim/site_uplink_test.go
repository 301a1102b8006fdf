// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/topology"
)

func constantUplink(up, down int64) *topology.Uplink {
	return &topology.Uplink{Up: topology.ConstantRate(up), Down: topology.ConstantRate(down)}
}

// newUplinkSim returns a simulation of two places with the given kind of uplink, and a third without one. The first is
// also on a Wi-Fi channel if wifi is set.
func newUplinkSim(t *testing.T, uplink string, wifi bool) *testSim {
	top, err := topology.Parse("sites.yaml", []byte(`{schema: 1, name: sites, doc: d, replicas: [a], clients: [a],
links: {lan: {up: 20Mbit/s, down: 20Mbit/s}}, within: {delay: {median: 1ms}}, default: {delay: {median: 2ms}},
places: [{name: a, link: lan, uplink: u}, {name: b, link: lan, uplink: u}, {name: cloud, link: lan}],
uplinks: {u: {`+uplink+`}}}`))
	require.NoError(t, err)
	if wifi {
		top.Channels, top.Places[0].Channel = []topology.Channel{{Name: "wifi", Rate: 72e6, Queue: 1 << 20}}, "wifi"
	}
	return newTestSim(t, Config{Transport: TCP, Topology: top})
}

func TestHostsOfAPlaceShareItsUplink(t *testing.T) {
	const total = 20 * time.Second
	for name, c := range map[string]struct {
		routes [][2]int
		wifi   bool
		want   float64 // Mbit/s in total
	}{
		"one sender":       {routes: [][2]int{{0, 2}}, want: 2},
		"three senders":    {routes: [][2]int{{0, 2}, {0, 2}, {0, 1}}, want: 2},
		"behind Wi-Fi":     {routes: [][2]int{{0, 2}, {0, 1}}, wifi: true, want: 2},
		"two places":       {routes: [][2]int{{0, 2}, {1, 2}}, want: 4},
		"downloads":        {routes: [][2]int{{2, 0}, {2, 0}}, want: 5},
		"Wi-Fi downloads":  {routes: [][2]int{{2, 0}, {2, 0}}, wifi: true, want: 5},
		"within the place": {routes: [][2]int{{0, 0}}, want: 20},
	} {
		s := newUplinkSim(t, "up: 2Mbit/s, down: 5Mbit/s", c.wifi)
		var transfers []*arrivalRecorder
		for i, r := range c.routes {
			transfers = append(transfers, s.addBulkTransfer(2*i, HostSpec{Place: r[0]}, HostSpec{Place: r[1]}))
		}
		s.run(total)
		var mbit float64
		for _, a := range transfers {
			mbit += a.bulkMbit(0, total)
		}
		require.InEpsilon(t, c.want, mbit/total.Seconds(), 0.04, name)
		require.Empty(t, s.Overruns(), name)
	}
}

func TestUplinkAddsItsDelayAtEachEnd(t *testing.T) {
	for place, want := range []time.Duration{ms, 42 * ms, 22 * ms} {
		s := newUplinkSim(t, "up: 1Gbit/s, down: 1Gbit/s, rtt: {median: 40ms}", false)
		var a arrivalRecorder
		s.addStubNode(0, newPeriodicSender(100*ms, 1))
		s.addStubNodeOnHost(s.addHost(HostSpec{Place: place}), 1, &stubNode{receive: a.receive})
		s.run(time.Second)
		require.InDelta(t, 100*ms+want, time.Duration(a.times[0]), float64(200*us))
	}
}

func TestUplinkLosesItsShareAndKeepsOrder(t *testing.T) {
	s := newUplinkSim(t, "up: 1Gbit/s, down: 1Gbit/s, rtt: {median: 4ms, p99: 12ms}, loss_ppm: 50000", false)
	var a arrivalRecorder
	s.addStubNode(0, newPeriodicSender(5*ms, 1))
	s.addStubNodeOnHost(s.addHost(HostSpec{Place: 2}), 1, &stubNode{receive: a.receive})
	sent := s.run(time.Minute).Uplinks[0].Up.Bytes
	require.InDelta(t, 0.95, float64(s.tcp.uplinks[0].up.meter.bytes)/float64(sent), 0.01)
	require.IsIncreasing(t, a.seqs)
	require.EqualValues(t, len(a.seqs), a.seqs[len(a.seqs)-1])
}

func TestUplinkFollowsARepeatingTrace(t *testing.T) {
	s := newUplinkSim(t, "up: t, up_steps: 125000 2000 8 2000 0 2000 2, down: 5Mbit/s, queue: 1000000", false)
	a := s.addBulkTransfer(0, HostSpec{}, HostSpec{Place: 2})
	up := s.run(12 * time.Second).Uplinks[0].Up
	for i, mbit := range []float64{8, 0, 2, 8, 0, 2} {
		from := time.Duration(i) * 2 * time.Second
		require.InDelta(t, mbit, a.bulkMbit(from, from+2*time.Second), 0.4, "from %v", from)
	}
	require.EqualValues(t, 20*125000, up.Capacity)
	require.InEpsilon(t, up.Capacity, up.Bytes, 0.01)
}

func TestUplinkNeedsTCP(t *testing.T) {
	top := flatTopology(2, ms, 0)
	top.Places[1].Uplink = constantUplink(1e6, 1e6)
	_, err := New(Config{Table: testTable(), Topology: top})
	require.ErrorContains(t, err, `the uplink of b needs transport "tcp"`)
}
