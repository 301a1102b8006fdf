// SPDX-License-Identifier: Apache-2.0

package load

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestRecoveryLastsUntilBacklogHasDrained(t *testing.T) {
	const second = protocols.Time(time.Second)
	o := outageDetector{smoothedLatency: 10 * time.Millisecond}
	o.onQueued(second)
	o.onReply(2*second, never, second, 0)
	o.onQueueEmpty(1, 64)
	require.True(t, o.isStalled(3*second), "the queue is empty, but nearly all users wait")
	require.False(t, o.isStalled(13*second), "a pool that stays full is too small")
	o.onQueueEmpty(32, 64)
	require.False(t, o.isStalled(3*second))
}

func TestOutageIsRecognisedIfThePoolFillsLate(t *testing.T) {
	const second = protocols.Time(time.Second)
	for sent, want := range map[protocols.Time]bool{second: true, 5 * second: false} {
		o := outageDetector{smoothedLatency: time.Second}
		o.onQueued(6 * second)
		o.onReply(7*second, never, sent, 0)
		require.Equal(t, want, o.isStalled(8*second), sent)
	}
}

func TestShortOutageIsRecognisedOnlyIfThePoolWasLargeEnough(t *testing.T) {
	const second = protocols.Time(time.Second)
	for _, c := range []struct {
		idle    int
		silence protocols.Time
		want    bool
	}{{32, 3 * second, true}, {31, 3 * second, false}, {32, 2 * second, false}} {
		o := outageDetector{smoothedLatency: time.Second}
		o.onQueueEmpty(c.idle, 64)
		o.onReply(c.silence, never, 0, 0)
		require.Equal(t, c.want, o.isStalled(4*second), c)
	}
}
