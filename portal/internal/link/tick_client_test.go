// SPDX-License-Identifier: Apache-2.0

package link

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

type pacedEnv struct {
	protocols.Env
	now             protocols.Time
	timers, results int
}

func (e *pacedEnv) Now() protocols.Time           { return e.now }
func (e *pacedEnv) Complete(protocols.Completion) { e.results++ }
func (e *pacedEnv) SetTimer(time.Duration, uint32, uint64) protocols.TimerID {
	e.timers++
	return 1
}

func TestTickClientWithholdsResultForMinPeriod(t *testing.T) {
	for name, then := range map[string]struct{ now, period time.Duration }{
		"period elapsed":  {time.Minute, time.Minute},
		"visitor arrived": {time.Second, 0},
	} {
		env, period, latency := &pacedEnv{now: 5}, time.Minute, time.Duration(0)
		c := &tickClient{env: env, onLatency: func(d time.Duration) { latency += d }}
		c.minPeriod = func() time.Duration { return period }
		(&tickEnv{env, c}).Complete(protocols.Completion{})
		require.Zero(t, env.results, name)
		env.now, period = protocols.Time(then.now), then.period
		c.release()
		require.Equal(t, []int{1, 1, 5}, []int{env.timers, env.results, int(latency)}, name)
	}
}
