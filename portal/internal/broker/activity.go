// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"sync"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// generationSize is the number of devices in a generation of activity, which stores two generations.
const generationSize = 1 << 16

// activity records the time of each device's last live reading.
type activity struct {
	mu                sync.Mutex
	current, previous generation
}

type generation struct {
	since time.Time
	last  map[market.ID]time.Time
}

func newActivity(now time.Time) *activity {
	return &activity{current: generation{now, make(map[market.ID]time.Time)}, previous: generation{since: now}}
}

func (a *activity) record(device market.ID, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.current.last) == generationSize {
		a.previous, a.current = a.current, generation{now, make(map[market.ID]time.Time)}
	}
	a.current.last[device] = now
}

// LastHeard implements Broker.
func (a *activity) LastHeard(device market.ID) (at, since time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	at, ok := a.current.last[device]
	if !ok {
		at = a.previous.last[device]
	}
	return at, a.previous.since
}
