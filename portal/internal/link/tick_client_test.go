// SPDX-License-Identifier: Apache-2.0

package link

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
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
		c.onCompletion(env.now, protocols.Completion{})
		require.Zero(t, env.results, name)
		env.now, period = protocols.Time(then.now), then.period
		c.releaseResultIfDue()
		require.Equal(t, []int{1, 1, 5}, []int{env.timers, env.results, int(latency)}, name)
	}
}

func (e *pacedEnv) Path() string { return "" }

type recordingClient struct {
	protocols.Client
	op []byte
}

func (c *recordingClient) Invoke(_ uint64, op []byte) { c.op = op }

func TestTickClientDeclaresIdleTime(t *testing.T) {
	for rules, declared := range map[uint8]uint64{5: 0, 6: 700} {
		g := &market.Genesis{Chain: 7, Rules: rules, Replicas: []uint64{1}}
		g.Accounts = []market.GenesisAccount{{ID: 1, Key: auth.RealApp().Public([32]byte{1})}}
		l, err := ledger.New(g, auth.RealApp())
		require.NoError(t, err)
		env, inner := new(pacedEnv), new(recordingClient)
		c := &tickClient{Client: inner, env: env, ledger: l, minPeriod: func() time.Duration { return time.Minute }}
		c.releaseResultIfDue()
		// The last delay simulates a suspended process.
		for _, d := range []time.Duration{releaseCheckInterval, releaseCheckInterval, time.Hour} {
			env.now = env.now.Add(d)
			c.Timeout(protocols.Timer{})
		}
		op, err := market.NewClockTick(7, 1, nil)
		require.NoError(t, err)
		for _, want := range []uint64{declared, 0} {
			c.Invoke(1, op)
			_, p, err := market.DecodeTx(inner.op)
			require.NoError(t, err)
			require.Equal(t, want, p.(*market.ClockTick).IdleMS)
		}
	}
}
