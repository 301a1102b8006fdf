// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestResendThrottleWaitsOnlyForItsOwnQueuedCopy(t *testing.T) {
	for delay, allowed := range map[time.Duration]bool{time.Second - 1: true, time.Second: false} {
		r := startStubbed(t, stubSetup{})
		throttle := r.newResendThrottle()
		r.advance(time.Second)
		r.link.delay = delay
		require.Equal(t, allowed, throttle.allow(r.Replica), "queue delay %v", delay)
	}
}

func TestResendThrottleResetShortensCurrentWait(t *testing.T) {
	r := startStubbed(t, stubSetup{})
	throttle := r.newResendThrottle()
	for range 4 {
		r.advance(time.Second)
		require.True(t, throttle.allow(r.Replica))
	}
	r.advance(r.opt.resendInterval)
	require.False(t, throttle.allow(r.Replica))
	throttle.resetBackoff(r.opt.resendInterval)
	require.True(t, throttle.allow(r.Replica))
}
