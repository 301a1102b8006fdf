// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/contention"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/protocols"
)

// idler asks only when the test does.
type idler struct{ protocols.LoadEnv }

func (i *idler) Start(env protocols.LoadEnv, _ int)  { i.LoadEnv = env }
func (i *idler) Wake(protocols.Time)                 {}
func (i *idler) Completed(int, protocols.Completion) {}

// clock is what a load sees of its host.
type clock struct {
	protocols.LoadEnv
	now protocols.Time
}

func (c *clock) Now() protocols.Time        { return c.now }
func (c *clock) Invoke(int, uint64, []byte) {}

// A load is over by its own clock, which starts a little after the load was told to begin. Until then its
// clients may ask, although nothing is open at the moment.
func TestLoadIsOver(t *testing.T) {
	s := &scenario.Scenario{}
	s.Window.Measure = strict.Duration(time.Second)
	total := protocols.Time(s.Window.Total())
	env, asks := &clock{now: 100}, &idler{}
	l := (&drive{s: s, hosts: hosts{{}}, watch: new(watch), meter: contention.NewMeter(nil, 0, total)}).newClients(asks, protocols.FirstClient, nil)
	l.Start(env, 1)
	require.False(t, l.over(total), "nothing is open, and its clients may ask")
	asks.Invoke(0, 1, nil)
	require.False(t, l.over(100+total))
	l.Completed(0, protocols.Completion{ID: 1})
	require.False(t, l.over(99+total))
	require.True(t, l.over(100+total))
}
