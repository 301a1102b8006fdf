// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"sync"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// activityDevicesPerGeneration is the capacity of an activityGeneration. When the current generation is full, it
// replaces the previous generation, so at most two are stored.
const activityDevicesPerGeneration = 1 << 16

// activity records the time of each device's last live reading.
type activity struct {
	mu                sync.Mutex
	current, previous activityGeneration
}

type activityGeneration struct {
	since         time.Time
	lastReadingAt map[market.ID]time.Time
}

func newActivity(now time.Time) *activity {
	return &activity{
		current: activityGeneration{now, make(map[market.ID]time.Time)}, previous: activityGeneration{since: now},
	}
}

func (a *activity) recordReading(device market.ID, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.current.lastReadingAt) == activityDevicesPerGeneration {
		a.previous, a.current = a.current, activityGeneration{now, make(map[market.ID]time.Time)}
	}
	a.current.lastReadingAt[device] = now
}

// LastHeard implements Broker.
func (a *activity) LastHeard(device market.ID) (at, since time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	at, ok := a.current.lastReadingAt[device]
	if !ok {
		at = a.previous.lastReadingAt[device]
	}
	return at, a.previous.since
}
