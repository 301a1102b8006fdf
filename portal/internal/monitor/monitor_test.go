// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestObserveRecordsAgreedChanges(t *testing.T) {
	at := func(view uint64, leader int) *Position { return &Position{View: view, Leader: leader} }
	chain := []string{"chain", "backup"}
	for name, c := range map[string]struct {
		instances []string
		reports   [4]*Position // nil means that the validator is down
		agreed    *Position
		events    []string
	}{
		"one false report": {nil, [4]*Position{at(9, 1), {}, {}, {}}, at(0, 0), nil},
		"no agreement":     {nil, [4]*Position{{}, at(1, 1), at(2, 2), at(3, 3)}, nil, nil},
		"no leader":        {nil, [4]*Position{{}, {}, at(1, 99), at(1, 99)}, at(1, -1), nil},
		"view change": {
			nil, [4]*Position{nil, at(1, 1), at(1, 1), {}}, at(1, 1), []string{"Validator 0 down", "View change: leader 1"},
		},
		"switch":      {chain, [4]*Position{at(2, 1), at(2, 1), {}, {}}, at(2, 1), []string{"Switch to backup (2)"}},
		"switch back": {chain, [4]*Position{{}, {}, at(3, 1), at(3, 0)}, at(3, -1), []string{"Switch to chain (3)"}},
		"new epoch":   {nil, [4]*Position{{}, {}, {Epoch: 1}, {Epoch: 1}}, &Position{Epoch: 1}, []string{"Reconfiguration 1"}},
	} {
		m := New("test", c.instances)
		for _, round := range [][4]*Position{{{}, {}, {}, {}}, c.reports, c.reports} {
			list := make([]Validator, len(round))
			for i, p := range round {
				if list[i].ID = i; p != nil {
					list[i].Up, list[i].Position = true, *p
				}
			}
			m.Observe(time.Unix(1, 0), 1, list)
		}
		var events []string
		for _, e := range m.Snapshot().Events {
			events = append(events, e.Label)
		}
		require.Equal(t, c.events, events, name)
		require.Equal(t, c.agreed, m.Snapshot().Agreed, name)
	}
}

func TestSamplesAreRatesInABoundedHistory(t *testing.T) {
	m := New("test", nil)
	m.Sample(time.Unix(1, 0), 100)
	m.Complete(2 * time.Millisecond)
	m.Complete(4 * time.Millisecond)
	m.Sample(time.Unix(3, 0), 110)
	m.Sample(time.Unix(4, 0), 110)
	early := m.Snapshot()
	for i := range int64(maxSamples) {
		m.Sample(time.Unix(5+i, 0), 110)
	}
	require.Equal(t, []Sample{{3, 5, new(3.0)}, {4, 0, nil}}, early.Samples)
	require.Len(t, m.Snapshot().Samples, maxSamples)
}

func TestHistoryKeepsItsAgesAcrossAWallClockStep(t *testing.T) {
	const start, day = 1_000_000, 86_400
	for _, step := range []int64{day, -day} {
		m, monotonic := New("test", nil), make(map[time.Time]time.Duration)
		m.elapsed = func(now, earlier time.Time) time.Duration { return monotonic[now] - monotonic[earlier] }
		read := func(second, offset int64) time.Time {
			now := time.Unix(start+second+offset, 0)
			monotonic[now] = time.Duration(second) * time.Second
			return now
		}
		m.Sample(read(0, 0), 0)
		m.Observe(read(0, 0), 0, []Validator{{Up: true}})
		m.Sample(read(1, 0), 5)
		m.Observe(read(1, 0), 0, []Validator{{}})
		before := m.Snapshot()
		m.Sample(read(2, step), 10)
		m.Sample(read(3, step), 15)
		at := float64(start + step)
		require.Equal(t, []Sample{{at + 1, 5, nil}, {at + 2, 5, nil}, {at + 3, 5, nil}}, m.Snapshot().Samples)
		require.Equal(t, []Event{{at + 1, "Validator 0 down"}}, m.Snapshot().Events)
		require.Equal(t, []Sample{{start + 1, 5, nil}}, before.Samples)
	}
}
