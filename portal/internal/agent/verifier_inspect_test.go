// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"net"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/frameimage"
	"github.com/edgebft/edgebft/workloads/market"
)

// No frame is ever decoded in this test. The voter must still act before its deadlines.
func TestVoterKeepsItsBondWhileDecodingIsStuck(t *testing.T) {
	s, good := newCameraFixture(t, 6, market.Voting), testFrame(t, 240)
	var now uint64
	voters := []*verifier{s.startScriptedVerifier(5, &now), s.startScriptedVerifier(6, &now)}
	for now = 18_000; now <= 62_000; now += 2000 {
		s.tick(now)
		for _, w := range voters {
			if a := w.assignments[id(s.service)]; a != nil && a.stream != nil {
				a.stream.assembler.Latest, a.stream.lastFrameAt = feed.Frame{Image: good, Captured: now, Arrived: now}, now
			}
			require.NoError(t, w.step(t.Context()))
		}
	}
	require.Equal(t, market.None, s.state().Verdicts[0].Verdict)
	for _, w := range voters {
		require.Len(t, w.assignments[id(s.service)].inspector.pending, maxPendingProbes)
		self, err := w.readAccount(t.Context(), w.account.Number)
		require.NoError(t, err)
		require.EqualValues(t, 50, self.FreeStake, "the rest is the bond")
		require.NoError(t, w.observations.close())
	}
	require.Equal(t, 2, s.state().Voters, "a silent voter would have lost its seat")
}

func TestProbeThatIsDecodedLateLeavesASealedVoteUnchanged(t *testing.T) {
	r := newProbeRig(true)
	r.advance(30_000, span{}, span{})
	r.stream.assembler.Latest, r.stream.lastFrameAt = feed.Frame{Image: testFrame(t, 240)}, r.nowMS
	r.observe(&r.terms, r.nowMS)
	r.observations.list[0].Sealed = true
	sealed := r.observations.list[0]
	r.finishProbes()
	require.Equal(t, sealed, r.observations.list[0])
}

func TestVerifierDecodesInTheBackground(t *testing.T) {
	s := newCameraFixture(t, 6, market.Uptime)
	s.tick(20_000)
	w := s.startConnectedVerifier(s.verifier(2))
	require.NoError(t, w.step(t.Context()))
	x, frame := w.assignments[id(s.service)].stream, feed.Frame{Image: testFrame(t, 240)}
	testenv.Eventually(t, "a probe is recorded", func() bool {
		x.update(func() { x.assembler.Latest, x.lastFrameAt = frame, w.elapsedMS() })
		require.NoError(t, w.step(t.Context()))
		return len(w.observations.list) > 0 && w.observations.list[0].Total.Good > 0
	})
}

// The decoder can prefer only images that wait for it, so no job may wait for an earlier job of its stream.
func TestInspectorRunsAllJobsAtOnceAndKeepsTheirOrder(t *testing.T) {
	images := [][]byte{testFrame(t, 9), testFrame(t, 18)}
	synctest.Test(t, func(t *testing.T) {
		in := newFrameInspector()
		for _, img := range images {
			require.True(t, in.submit(probeResult{frame: &feed.Frame{Image: img}}))
		}
		ctx := &stallingContext{Context: t.Context(), resume: make(chan struct{})}
		go in.run(ctx, new(frameimage.Decoder))
		synctest.Wait()
		stalled := ctx.stalled.Load()
		close(ctx.resume)
		synctest.Wait()
		require.EqualValues(t, len(images), stalled)
		results := in.takeDecoded()
		require.Len(t, results, len(images))
		require.Less(t, results[0].image.lines, results[1].image.lines)
	})
}

// stallingContext stops each decodeJob before it completes, until resume is closed.
type stallingContext struct {
	context.Context
	stalled atomic.Int32
	resume  chan struct{}
}

func (c *stallingContext) Err() error {
	c.stalled.Add(1)
	<-c.resume
	return c.Context.Err()
}

func TestClientSkipsAFloodOfFrames(t *testing.T) {
	frame := feed.Frame{Image: testFrame(t, 9)}
	synctest.Test(t, func(t *testing.T) {
		w := &serviceWatcher{callbacks: make(chan func() error, 1000)}
		handle := w.frameHandler(t.Context(), market.ID{}, defaultFrameIntervalMS)
		for range cap(w.callbacks) {
			handle(frame)
		}
		require.Len(t, w.callbacks, maxFrameBurst)
	})
}

// connectToScriptedBroker connects a client to a broker that accepts the connection and sends the given bytes. The
// channel reports the loss of the connection.
func connectToScriptedBroker(t *testing.T, script []byte) (*paho.ClientOptions, <-chan error) {
	near, far := net.Pipe()
	lost := make(chan error, 1)
	o := mqttOptions(&url.URL{Scheme: "mqtt", Host: "broker.invalid"}).SetAutoReconnect(false).
		SetCustomOpenConnectionFn(func(*url.URL, paho.ClientOptions) (net.Conn, error) { return near, nil }).
		SetConnectionLostHandler(func(_ paho.Client, err error) { lost <- err })
	c := paho.NewClient(o)
	c.Connect()
	t.Cleanup(func() { c.Disconnect(0) })
	t.Cleanup(func() { _ = far.Close() })
	_, err := packets.ReadPacket(far)
	require.NoError(t, err)
	require.NoError(t, packets.NewControlPacket(packets.Connack).Write(far))
	_, err = far.Write(script)
	require.NoError(t, err)
	return o, lost
}

func TestBrokerCannotFillItsClientsMemory(t *testing.T) {
	_, lost := connectToScriptedBroker(t, []byte{packets.Publish << 4, 0xff, 0xff, 0xff, 0x7f})
	require.ErrorIs(t, <-lost, packets.ErrPacketTooLarge)

	var script bytes.Buffer
	for i := range uint16(10) {
		p := packets.NewControlPacket(packets.Publish).(*packets.PublishPacket)
		p.Qos, p.MessageID, p.TopicName, p.Payload = 2, i+1, "unrequested", []byte("x")
		require.NoError(t, p.Write(&script))
	}
	o, _ := connectToScriptedBroker(t, script.Bytes())
	require.Empty(t, o.Store.All())
}
