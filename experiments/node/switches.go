// SPDX-License-Identifier: Apache-2.0

package node

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// maxInstanceSwitches is the number of recent switches between protocol instances that a replica keeps. The load
// generator polls this list every second.
const maxInstanceSwitches = 256

// Switch describes a switch between the instances of a composed protocol, as reported by a replica that stopped the old
// instance.
type Switch struct {
	Epoch    uint64 `json:"epoch"`
	Instance uint64 `json:"instance"`
	Reason   string `json:"reason"`
	// History is the number of requests in the replica's history.
	History uint64 `json:"history"`
	// Age is the time since the switch, so that the reader needs no synchronised clock.
	Age time.Duration `json:"age_ns"`

	at time.Time
}

func (w *executionRecorder) observeSwitch(ev *protocols.Event) {
	e, ok := ev.Numbers.(protocols.InstanceEnded)
	if !ok || w.isReplaying != nil && w.isReplaying() {
		return
	}
	s := Switch{Epoch: epoch.OfPath(ev.Path), Instance: e.Instance, Reason: e.Reason, History: e.History, at: time.Now()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.switches = appendBounded(w.switches, s, maxInstanceSwitches)
}

// latestSwitches returns the replica's recent switches between protocol instances, oldest first.
func (w *executionRecorder) latestSwitches() []Switch {
	w.mu.Lock()
	defer w.mu.Unlock()
	list, now := slices.Clone(w.switches), time.Now()
	for i := range list {
		list[i].Age = now.Sub(list[i].at)
	}
	return list
}
