// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Size limits of a history. It stores two generations of up to historyDevicesPerGeneration devices, and up to
// maxMeansPerDevice means per device. That takes at most about 35 MB.
const (
	maxMeansPerDevice           = 60
	historyDevicesPerGeneration = 1 << 14
)

// history stores each device's latest one-minute means, which arrive on the topic feed.Minute. Anyone can read the
// history, so messages of other topics must never be added.
type history struct {
	mu                sync.Mutex
	current, previous map[market.ID][]feed.Mean
}

// addMean appends the value in a message to a device's history. It ignores a message that is not a finite number.
func (h *history) addMean(device market.ID, message []byte, now time.Time) {
	value, err := strconv.ParseFloat(string(bytes.TrimSpace(message)), 64)
	if err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	means, ok := h.current[device]
	if !ok {
		means = h.previous[device]
		if h.current == nil || len(h.current) == historyDevicesPerGeneration {
			h.previous, h.current = h.current, make(map[market.ID][]feed.Mean)
		}
	}
	// Times stay strictly ascending, even if the clock is set back.
	means = slices.DeleteFunc(means, func(m feed.Mean) bool { return m.Time >= now.Unix() })
	if len(means) == maxMeansPerDevice {
		means = slices.Delete(means, 0, 1)
	}
	h.current[device] = append(means, feed.Mean{Time: now.Unix(), Value: value})
}

// Means implements Broker.
func (h *history) Means(device market.ID) []feed.Mean {
	h.mu.Lock()
	defer h.mu.Unlock()
	means, ok := h.current[device]
	if !ok {
		means = h.previous[device]
	}
	return slices.Clone(means)
}
