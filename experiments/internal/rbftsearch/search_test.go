// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestSearchReturnsTheStrongestConfirmedAttack(t *testing.T) {
	throttle := strategies(measurement{goodput: 3200})[0]
	minRate := map[trial]int{probeTrial: 1050, confirmationTrial: 1150}
	simulate := func(a *attack, t trial) (measurement, error) {
		return measurement{detected: a.proposalRate < minRate[t], goodput: float64(a.proposalRate)}, nil
	}
	best, err := throttle.search(attack{}, simulate)
	require.NoError(t, err)
	require.Equal(t, &finding{attack{proposalRate: 1200}, 1200}, best)

	minRate[confirmationTrial] = 2350
	best, err = throttle.search(attack{}, simulate)
	require.NoError(t, err)
	require.Equal(t, 2400, best.attack.proposalRate, "no probe is confirmed")

	minRate[confirmationTrial] = 3200
	best, err = throttle.search(attack{}, simulate)
	require.NoError(t, err)
	require.Nil(t, best)
}

func TestBenchmarksResolve(t *testing.T) {
	for _, b := range benchmarks {
		s, err := scenario.Parse(b.name, []byte(b.scenarioText(&attack{1, time.Second, time.Second, time.Second, true}, probeTrial)))
		require.NoError(t, err)
		require.NoError(t, s.Resolve(run.Catalog()))
	}
}

func TestOnlyStallsBeyondLambdaAreDetected(t *testing.T) {
	testenv.Campaign(t)
	b := benchmark{"small", "topology: lan-1ms, clients: 2", "[0]", 0, 6 * time.Second}
	stalling := func(d time.Duration) measurement {
		m, err := b.simulate(&attack{stallTime: d, serveTime: 2 * time.Second}, probeTrial)
		require.NoError(t, err)
		return m
	}
	require.InDelta(t, 0.7, stalling(900*time.Millisecond).goodput/stalling(0).goodput, 0.05)
	require.True(t, stalling(1500*time.Millisecond).detected)
}
