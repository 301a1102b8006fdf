// SPDX-License-Identifier: Apache-2.0

package hostprobe

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProbeServesOnlyItsTokenAndEndsWithItsInput(t *testing.T) {
	near, far := net.Pipe()
	done := make(chan error)
	go func() { done <- Serve(far, far) }()
	client, peer := NewClient(near), &Probe{Token: Token{1}}
	listening, err := client.Do(t.Context(), Request{Listen: &Listen{Address: "127.0.0.1:0", Token: peer.Token}})
	require.NoError(t, err)
	_, err = client.Do(t.Context(), Request{})
	require.ErrorContains(t, err, "empty probe request")

	ping := Request{Ping: &Ping{To: listening.Address, Bytes: 2000}}
	r, err := peer.Do(t.Context(), ping)
	require.NoError(t, err)
	require.Len(t, r.RTTs, MinPings)
	_, err = new(Probe).Do(t.Context(), ping)
	require.ErrorContains(t, err, "no answer from "+listening.Address)

	pull := Request{Transfer: &Transfer{From: []string{listening.Address}, Duration: 2 * SampleInterval}}
	r, err = peer.Do(t.Context(), pull)
	require.NoError(t, err)
	require.Len(t, r.Samples, 2)

	open, err := peer.dial(t.Context(), listening.Address, header{Role: roleSink})
	require.NoError(t, err)
	require.NoError(t, near.Close())
	require.NoError(t, <-done)
	_, err = open.Read(make([]byte, 1))
	require.Error(t, err)
}

func TestAbandonedProbeEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer near.Close()
		require.ErrorContains(t, Serve(far, far), "no probe request")
	})
}

func TestProbeRejectsOtherVersions(t *testing.T) {
	require.Contains(t, new(Probe).answer(t.Context(), Request{Version: Version + 1}).Error, "one release")
}

func TestSummariseFindsRateAndQueue(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		sent  uint32
		queue time.Duration
		want  Arrivals
	}{
		"overflow":    {1000, 50 * ms, Arrivals{500, 50 * ms}},
		"large queue": {1000, time.Hour, Arrivals{500, 0}},
		"too few":     {10, 50 * ms, Arrivals{}},
	} {
		// A datagram is sent every millisecond, but the link takes 2 ms per datagram.
		var list []arrival
		var free time.Duration
		for i := range c.sent {
			if sent := time.Duration(i) * ms; free-sent <= c.queue {
				free += 2 * ms
				list = append(list, arrival{sequence: i, sentAt: sent, receivedAt: time.Minute + free})
			}
		}
		got := summarise(list)
		require.InDelta(t, c.want.PerSecond, got.PerSecond, 0.01, name)
		require.Equal(t, c.want.FullQueue, got.FullQueue, name)
	}
}
