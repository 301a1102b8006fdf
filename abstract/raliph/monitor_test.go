// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// script gives a monitor the feedback of clients for two seconds, and returns its first verdict. Client i tells of an answer
// once in gaps[i], and has waited for a share of that. grows is by how much the history grows each time.
func script(bar uint64, gaps []time.Duration, waits func(client int, gap time.Duration) time.Duration, grows uint64) string {
	l := limits{band: 500, interval: 1, grace: 500 * ms, checkpoint: time.Hour, starvation: time.Hour}
	w := newMonitor(l, 2, 0, 1000*bar, func(protocols.RequestKey) bool { return true })
	length := uint64(0)
	for at := ms; at <= 2*time.Second; at += ms {
		for i, gap := range gaps {
			if at%gap != 0 {
				continue
			}
			length += grows
			w.answered(protocols.RequestKey{Client: protocols.FirstClient + protocols.NodeID(i), Timestamp: every * uint64(at/gap)}, waits(i, gap), protocols.Time(at))
			if note := w.verdict(protocols.Time(at), length, length); note != "" {
				return note
			}
		}
	}
	return ""
}

func TestVerdicts(t *testing.T) {
	always := func(_ int, gap time.Duration) time.Duration { return gap }
	briefly := func(int, time.Duration) time.Duration { return 10 * ms }
	type gaps = []time.Duration
	require.Empty(t, script(500, gaps{10 * ms}, always, every), "at the bar")
	require.Equal(t, NoteSlow, script(1000, gaps{10 * ms}, always, every), "half of it")
	require.Equal(t, NoteSlow, script(500, gaps{10 * ms}, always, 1), "a client that skips timestamps")
	require.Empty(t, script(520, gaps{10 * ms}, always, every), "what chance explains")
	require.Equal(t, NoteUnfair, script(0, gaps{10 * ms, 10 * ms, 50 * ms}, always, every), "one gets less")
	require.Equal(t, NoteUnfair, script(0, gaps{10 * ms, 20 * ms, 20 * ms, 20 * ms}, always, every), "one gets more")
	require.Empty(t, script(0, gaps{10 * ms, 10 * ms, 50 * ms}, briefly, every), "one asks for less")
}
