// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// tickingLoad schedules wake-ups a fraction of a millisecond apart. Each of these wake-ups replaces a previously
// scheduled wake-up, which must then not fire.
type tickingLoad struct {
	env          protocols.LoadEnv
	due          protocols.Time
	earlyWakeUps int
	wakeUpsLeft  int
	done         chan struct{}
}

func (m *tickingLoad) Start(env protocols.LoadEnv, _ int) {
	m.env = env
	m.scheduleNext()
}

func (m *tickingLoad) scheduleNext() {
	m.due = m.env.Now().Add(200 * time.Microsecond)
	m.env.WakeAt(m.env.Now().Add(time.Hour))
	m.env.WakeAt(m.due)
}

func (m *tickingLoad) Wake(now protocols.Time) {
	if now < m.due {
		m.earlyWakeUps++
	}
	if m.wakeUpsLeft--; m.wakeUpsLeft > 0 {
		m.scheduleNext()
		return
	}
	close(m.done)
}

func (m *tickingLoad) Completed(int, protocols.Completion) {}

// A load is woken by a high-resolution timer where available, once per deadline and never early.
func TestLoadsAreWokenOnTime(t *testing.T) {
	c := newCluster(t, 4, nil, 1)
	c.startAll()
	m := &tickingLoad{wakeUpsLeft: 50, done: make(chan struct{})}
	h := c.startClients(0, 1, 1, func(s *ClientsSpec) { s.Load = m }).host
	<-m.done
	require.Zero(t, m.earlyWakeUps)
	h.Do(protocols.FirstClient, func(env protocols.LoadEnv) { env.WakeAt(env.Now().Add(time.Hour)) })
	c.stop(h)
	h.clientPools[0].WakeAt(1) // the event loop may still call WakeAt while the host stops
	require.Equal(t, runtime.GOOS == "linux", h.clientPools[0].loadTimer != nil)
}
