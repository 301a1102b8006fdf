// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/contention"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// manualLoad invokes operations only when the test calls Invoke.
type manualLoad struct{ protocols.LoadEnv }

func (i *manualLoad) Start(env protocols.LoadEnv, _ int)  { i.LoadEnv = env }
func (i *manualLoad) Wake(protocols.Time)                 {}
func (i *manualLoad) Completed(int, protocols.Completion) {}

// fakeClockEnv is a fake LoadEnv with a settable time.
type fakeClockEnv struct {
	protocols.LoadEnv
	now protocols.Time
}

func (c *fakeClockEnv) Now() protocols.Time        { return c.now }
func (c *fakeClockEnv) Invoke(int, uint64, []byte) {}

// A load finishes by its own clock, which starts slightly after the call to start it. Until then its clients may invoke
// operations, even if none is outstanding.
func TestLoadFinishesByItsOwnClock(t *testing.T) {
	s := &scenario.Scenario{}
	s.Window.Measure = strict.Duration(time.Second)
	total := protocols.Time(s.Window.Total())
	env, asks := &fakeClockEnv{now: 100}, &manualLoad{}
	l := (&loadRun{
		scenario: s, hosts: clientHosts{{}}, monitor: new(monitor),
		contentionMeter: contention.NewMeter(nil, 0, total),
	}).newProcessLoad(asks, protocols.FirstClient, nil)
	l.Start(env, 1)
	require.False(t, l.isFinished(total), "clients may still invoke operations")
	asks.Invoke(0, 1, nil)
	require.False(t, l.isFinished(100+total))
	l.Completed(0, protocols.Completion{ID: 1})
	require.False(t, l.isFinished(99+total))
	require.True(t, l.isFinished(100+total))
}
