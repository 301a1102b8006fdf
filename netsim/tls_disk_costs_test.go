// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

func TestTLSIsChargedAtBothEnds(t *testing.T) {
	s := newTestSim(t, Config{Profile: &profile.Profile{TLSPerByte: 8000}})
	s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) { p.send(1, 1, 10_000) }})
	s.addStubNode(1, &stubNode{})
	for _, n := range s.run(time.Second).Nodes {
		require.InEpsilon(t, 80_000, n.CPU, 0.02)
	}
}

func TestSyncPaysForEveryKindOfRecordOnce(t *testing.T) {
	s := newTestSim(t, Config{Profile: &profile.Profile{DiskPerByte: 30_000}})
	var a arrivalRecorder
	s.addStubNode(0, &stubNode{
		start: func(p *stubNode, _ protocols.Boot) {
			p.env.LogLazily(record(1))
			p.env.Log(record(2))
			p.env.SetTimer(1, 0, 0)
		},
		timeout: func(p *stubNode, _ protocols.Timer) {
			p.env.Compact(record(3))
			p.send(1, 1, 0)
		},
	})
	s.addStubNode(1, &stubNode{receive: a.receive})
	n := s.run(time.Second).Nodes[0]
	require.EqualValues(t, 2, n.Fsyncs)
	require.Equal(t, protocols.Time(ms)+protocols.Time(30*n.LogBytes), a.times[0])
}

func TestSlowSyncsOccurAtConfiguredRates(t *testing.T) {
	tail := []profile.SlowSync{{PPM: 100_000, Extra: 1e9}, {PPM: 20_000, Extra: 3e9}}
	s := newTestSim(t, Config{Profile: &profile.Profile{SlowSyncs: tail}})
	var a arrivalRecorder
	s.addStubNode(0, &stubNode{
		start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(10*ms, 0, 0) },
		timeout: func(p *stubNode, _ protocols.Timer) {
			p.env.Compact(record(1))
			p.send(1, 1, 0)
			p.env.SetTimer(10*ms, 0, 0)
		},
	})
	s.addStubNode(1, &stubNode{receive: a.receive})
	s.run(100 * time.Second)
	count := map[time.Duration]int{}
	for _, at := range a.times {
		count[time.Duration(at).Round(ms)%(10*ms)-ms]++
	}
	require.Len(t, count, 3)
	require.InEpsilon(t, 800, count[ms], 0.15)
	require.InEpsilon(t, 200, count[3*ms], 0.25)
}

func TestModesAgreeWithTLSAndDiskCosts(t *testing.T) {
	for _, p := range []*profile.Profile{testProfile(), {}} {
		p.TLSPerByte, p.DiskPerByte, p.SlowSyncs = 50*p.Send.Byte, 30_764, []profile.SlowSync{{PPM: 200_000, Extra: 3e8}}
		run := func(cfg Config) string {
			cfg.Profile, cfg.Topology = p, jitteredTopology(3, 250*us, 200*us, 1e9)
			_, st := runPBFTPattern(t, cfg, 7, 5, 10*ms, func(r *pbftNode) { r.logsRecords = true })
			return st.TraceHash
		}
		want := run(Config{Mode: Exact, Streams: StreamsOff})
		for i, cfg := range []Config{{Mode: Fast}, {Streams: StreamsOn}, {Wire: true}, {RealCrypto: true}, {windows: windowsAlways}} {
			require.Equal(t, want, run(cfg), i)
		}
	}
}
