// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"time"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// Events is an observer that keeps the events of the replicas.
type Events []Event

// Event is a protocol event with its node and time.
type Event struct {
	protocols.Event
	Node protocols.NodeID
	At   protocols.Time
}

// Watch registers l as an observer. Use it as Setup.Config.
func (l *Events) Watch(c *netsim.Config) { c.Observers = append(c.Observers, l) }

// With returns a Setup.Config that registers l as an observer and injects faults.
func (l *Events) With(faults ...netsim.Fault) func(*netsim.Config) {
	return func(c *netsim.Config) {
		l.Watch(c)
		c.Faults = append(c.Faults, faults...)
	}
}

// Observe implements protocols.Observer.
func (l *Events) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if node.IsReplica() {
		*l = append(*l, Event{*ev, node, at})
	}
}

// Finish implements protocols.Observer.
func (*Events) Finish(protocols.Time) []protocols.Violation { return nil }

// Of returns the events of the given kind.
func (l Events) Of(kind protocols.EventKind) (matching Events) {
	for _, e := range l {
		if e.Kind == kind {
			matching = append(matching, e)
		}
	}
	return matching
}

// At returns the events of the given replica.
func (l Events) At(node protocols.NodeID) (matching Events) {
	for _, e := range l {
		if e.Node == node {
			matching = append(matching, e)
		}
	}
	return matching
}

// Views returns the view number of each event.
func (l Events) Views() (views []uint64) {
	for _, e := range l {
		views = append(views, e.View)
	}
	return views
}

// Crash returns a fault that crashes replicas at the given time. The argument "down" is their downtime; 0 means that
// they never restart.
func Crash(at, down time.Duration, replicas ...protocols.NodeID) netsim.Fault {
	return netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(at), For: down, Nodes: replicas}
}
