// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// probeRig is a verifier of one hired camera, with a delay of 500 ms and an interval of 2 s.
type probeRig struct {
	*verifier
	terms  service
	stream frameStream
	broker *heartbeat
	nowMS  uint64
}

func newProbeRig(ownBroker bool) *probeRig {
	r := &probeRig{terms: service{Active: 3, EpochMS: 60_000, Epochs: 1, DelayMS: 500, Resolution: 240, Hire: true}}
	elapsed := func() uint64 { return r.nowMS }
	r.broker, r.stream.listening = newHeartbeat(elapsed), true
	r.verifier = &verifier{
		party: new(party), observations: new(persistentList[observation]),
		assignments: map[id]*assignment{{}: {provider: 3, stream: &r.stream, inspector: newFrameInspector()}},
		elapsedMS:   elapsed, processHeartbeat: newHeartbeat(elapsed),
		brokerWatches: map[brokerInfo]*brokerWatch{{}: {heartbeat: r.broker}},
	}
	if ownBroker {
		r.ownBrokers.addressByKey = map[[32]byte]string{{}: ""}
	}
	return r
}

// advance moves the clock to the given time. Meanwhile it records the heartbeats of the broker and the process, except
// during the given stalls.
func (r *probeRig) advance(to uint64, broker, process span) {
	for r.nowMS < to {
		r.nowMS += 100
		for h, stall := range map[*heartbeat]span{r.broker: broker, r.processHeartbeat: process} {
			if r.nowMS <= stall[0] || r.nowMS >= stall[1] {
				h.beat(false)
			}
		}
	}
}

// The probe is taken at 30 s.
func TestStallsVoidOnlyWhatTheyExplain(t *testing.T) {
	good, pause := testFrame(t, 240), span{29_000, 30_000}
	frame := func(captured, arrived uint64) feed.Frame {
		return feed.Frame{Image: good, Captured: captured, Arrived: arrived}
	}
	delayed, small := frame(29_000, 30_000), feed.Frame{Image: testFrame(t, 120), Captured: 29_000, Arrived: 30_000}
	for name, c := range map[string]struct {
		frame           feed.Frame
		broker, process span
		foreign, moved  bool
		messages        uint64
		want            Findings
	}{
		"late":                  {frame: delayed, want: Findings{Late: 1}},
		"late in a stall":       {frame: delayed, broker: pause},
		"verifier starved":      {frame: delayed, process: pause, foreign: true},
		"stall in progress":     {frame: frame(25_000, 25_000), broker: span{25_500, 40_000}},
		"earlier stall":         {frame: delayed, broker: span{20_000, 25_000}, want: Findings{Late: 1}},
		"backdated":             {frame: frame(20_000, 30_000), broker: span{20_000, 25_000}, want: Findings{Late: 1}},
		"postdated":             {frame: frame(31_000, 30_000), broker: pause, want: Findings{Late: 1}},
		"silent before a stall": {frame: frame(20_000, 20_000), broker: pause, want: Findings{Missing: 1}},
		"small in a stall":      {frame: small, broker: pause, want: Findings{LowResolution: 1}},
		"stall from a flood":    {frame: delayed, broker: pause, messages: 100_000, want: Findings{Late: 1}},
		"camera moved":          {frame: delayed, broker: pause, moved: true, want: Findings{Late: 1, Doubtful: 1}},
		"provider's broker":     {frame: delayed, broker: pause, foreign: true, want: Findings{Late: 1, Doubtful: 1}},
	} {
		r := newProbeRig(!c.foreign)
		r.advance(30_000, c.broker, c.process)
		r.stream.assembler.Latest, r.stream.lastFrameAt, r.stream.messageCount = c.frame, c.frame.Arrived, c.messages
		r.stream.cameraRecordChanged = c.moved
		r.observe(&r.terms, r.nowMS)
		r.finishProbes()
		require.Equal(t, c.want, append(r.observations.list, observation{})[0].findings(), name)
	}
}

func TestVerifierDoesNotBlameTheProviderForItsOwnOutage(t *testing.T) {
	r := newProbeRig(true)
	for r.nowMS < 15_000 {
		r.advance(r.nowMS+probeIntervalMS, span{}, span{})
		r.observe(&r.terms, r.nowMS)
	}
	require.Equal(t, Findings{Missing: 2}, r.observations.list[0].findings(), "not in the grace time")
	require.False(t, r.observations.list[0].isConclusive())
	r.stream.listening, r.stream.interrupted = false, true
	r.observe(&r.terms, r.nowMS)
	require.Empty(t, r.observations.list)
}

func TestDoubtfulStallsEarnNothingAndFailWhenTheyPersist(t *testing.T) {
	s := newCameraFixture(t, 6, market.Uptime)
	s.tick(80_000) // epochs 0 and 1 have no verdict
	w := s.startScriptedVerifier(2, new(uint64))
	defer w.observations.close()
	for _, c := range []struct {
		epoch   uint32
		total   Findings
		reports bool
	}{
		{1, Findings{Good: 19, Late: 1, Doubtful: 1}, true},
		{1, Findings{Good: 15, Late: 5, Doubtful: 5}, false},
		{1, Findings{Good: 15, Late: 5, Doubtful: 1}, true},
		{2, Findings{Good: 15, Late: 5, Doubtful: 5}, true},
	} {
		reason, err := w.inconclusiveReason(t.Context(), &service{Hire: true, UptimeBps: 9000}, &observation{
			Device: id(s.cameras[3]), Service: id(s.service), Epoch: c.epoch, Provider: 3, Probes: 20, Total: c.total,
		})
		require.NoError(t, err)
		require.Equal(t, c.reports, reason == "", c)
	}
}

func TestHeartbeatFollowsABroker(t *testing.T) {
	s := newCameraFixture(t, 5, market.Uptime)
	var now atomic.Uint64
	h := newHeartbeat(func() uint64 { return now.Add(1) })
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer runInBackground(t.Context(), &tasks, func(ctx context.Context) { h.watchBroker(ctx, s.broker.Address) })()
	testenv.Eventually(t, "three beats", func() bool { return now.Load() > 3 })
	require.Empty(t, h.stallsSince(reconnectGraceMS+1), "the connection lasts")
}

func TestHeartbeatsDoNotAccumulateWhileAStreamLacksItsBroker(t *testing.T) {
	r, running := newProbeRig(false), 0
	r.spawn = func(context.Context, func(context.Context)) context.CancelFunc {
		running++
		return func() { running-- }
	}
	own, moving := brokerInfo{"mqtt://own.invalid", [32]byte{1}}, new(frameStream)
	r.ownBrokers.addressByKey = map[[32]byte]string{own.key: own.address}
	r.assignments[id{1}] = &assignment{stream: moving}
	moving.broker = own
	r.trackBrokers(t.Context())
	for i := range byte(100) {
		moving.broker = brokerInfo{"mqtt://foreign.invalid", [32]byte{2, i}}
		r.trackBrokers(t.Context())
	}
	require.Equal(t, 2, running)
	require.Contains(t, r.brokerWatches, own, "the stream that lacks its broker may need this heartbeat")
	require.Contains(t, r.brokerWatches, moving.broker)
}
