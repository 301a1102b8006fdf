// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"time"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// Events is an observer that keeps the events of the replicas.
type Events []Event

// Event is one with its place and time.
type Event struct {
	protocols.Event
	Node protocols.NodeID
	At   protocols.Time
}

// Watch is a Setup.Config.
func (l *Events) Watch(c *netsim.Config) { c.Observers = append(c.Observers, l) }

// With returns a Setup.Config that has faults, too.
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

// Of returns those of a kind.
func (l Events) Of(kind protocols.EventKind) (some Events) {
	for _, e := range l {
		if e.Kind == kind {
			some = append(some, e)
		}
	}
	return some
}

// At returns those of a replica.
func (l Events) At(node protocols.NodeID) (some Events) {
	for _, e := range l {
		if e.Node == node {
			some = append(some, e)
		}
	}
	return some
}

// Views returns the view of each.
func (l Events) Views() (views []uint64) {
	for _, e := range l {
		views = append(views, e.View)
	}
	return views
}

// Crash returns the fault of replicas that crash; for good if they are down for 0.
func Crash(at, down time.Duration, replicas ...protocols.NodeID) netsim.Fault {
	return netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(at), For: down, Nodes: replicas}
}
