// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

func TestWindowBecomesFinalAtBoundOfHeldSamples(t *testing.T) {
	recorder, err := result.NewRecorder(result.RecorderConfig{End: time.Second, Timeout: time.Second})
	require.NoError(t, err)
	x := &run{recorder: recorder, adaptive: &adaptiveWindow{}}
	sample := protocols.Sample{Finished: protocols.Time(time.Millisecond), Outcome: protocols.Done}
	for range maxHeldSamples {
		x.record(sample)
	}
	require.NotNil(t, x.adaptive)
	x.record(sample)
	require.Nil(t, x.adaptive)
	require.EqualValues(t, maxHeldSamples+1, recorder.Finish().Total.Committed)
}

func TestLivenessCheckCoversExtendedLoad(t *testing.T) {
	const second = protocols.Time(time.Second)
	x := &run{checker: observe.New(observe.Config{N: 4, Deadline: second}), progress: newProgressTracker(4, 0, second)}
	x.checker.Observe(2*second, protocols.FirstClient, &protocols.Event{Kind: protocols.EventInvoked, Timestamp: 1})
	x.setLoadEnd(3 * time.Second)
	x.checker.Finish(4 * second)
	require.EqualValues(t, result.Fail, x.checker.Report().Liveness)
}
