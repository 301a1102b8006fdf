// SPDX-License-Identifier: Apache-2.0

package devicerelay

import (
	"maps"
	"slices"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

const maxTrackedChannels = 1024

// Payment is the public part of an accepted promise, as the device reported it.
type Payment struct {
	Count, Cum uint64
	Time       time.Time
}

// Traffic holds the latest payments of a channel, newest first. Unused entries are zero.
type Traffic [4]Payment

// Record adds a payment to a channel's history, unless the payment is a duplicate. If too many channels are stored, it
// evicts the channel that has been idle longest.
func (r *Relay) Record(channel market.ID, p Payment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.traffic == nil {
		r.traffic = make(map[market.ID]*Traffic)
	}
	t := r.traffic[channel]
	if t == nil {
		if len(r.traffic) == maxTrackedChannels {
			delete(r.traffic, slices.MinFunc(slices.Collect(maps.Keys(r.traffic)), func(a, b market.ID) int {
				return r.traffic[a][0].Time.Compare(r.traffic[b][0].Time)
			}))
		}
		t = new(Traffic)
		r.traffic[channel] = t
	}
	if p.Cum > t[0].Cum {
		copy(t[1:], t[:])
		t[0] = p
	}
}

// Traffic returns a copy of the recorded payments.
func (r *Relay) Traffic() map[market.ID]Traffic {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[market.ID]Traffic, len(r.traffic))
	for id, t := range r.traffic {
		all[id] = *t
	}
	return all
}
