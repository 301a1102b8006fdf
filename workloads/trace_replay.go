// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/replay"
)

// operationMaker builds the operations that a trace specifies.
type operationMaker interface {
	load.Forgetter
	// Make returns a user's operation with this class, key and size. key and size are replay.Left if the trace omits
	// them.
	Make(user int, class uint8, key, size int) []byte
}

// tracePlayer replays one process's part of a trace.
type tracePlayer struct {
	operationMaker
	app          *App
	events       []*replay.Event
	currentEvent int
}

// Play implements load.Player.
func (p *tracePlayer) Play(arrival int) { p.currentEvent = arrival }

// Next implements load.Generator.
func (p *tracePlayer) Next(user int, _ protocols.Time) (uint8, []byte, bool) {
	e := p.events[p.currentEvent]
	class := uint8(max(classIndex(p.app.Classes, e.Class), 0))
	return class, p.Make(user, class, e.Key, e.Size), true
}

// classIndex returns the index of the named class, ignoring case, or -1 if it is unknown.
func classIndex(classes []string, name string) int {
	if i := slices.Index(classes, name); i >= 0 {
		return i
	}
	return slices.IndexFunc(classes, func(class string) bool { return strings.EqualFold(class, name) })
}

// checkTrace rejects traces that the application or the clients cannot replay.
func (s *Spec) checkTrace(a *App) error {
	if a.Ledger && s.Own == nil {
		return s.checkTimesOnly(a)
	}
	if a.Replays == (Replays{}) {
		return fieldError("trace", "workload %s cannot replay traces; the built-in workloads can", a.Name)
	}
	classes := a.Classes[:a.Replays.Classes]
	for i := range s.Trace.Events {
		e := &s.Trace.Events[i]
		switch {
		case e.Class != "" && classIndex(classes, e.Class) < 0:
			return fieldError("trace", "%w", s.Trace.Errorf(e, "%s has no class %q%s", a.Name, e.Class, protocols.Suggest(e.Class, classes)))
		case e.Key != replay.Left && !a.Replays.Keys:
			return fieldError("trace", "%w", s.Trace.Errorf(e, "%s has no keys; leave key out", a.Name))
		case e.Key >= s.Keys && a.Replays.Keys:
			return fieldError("trace", "%w", s.Trace.Errorf(e, "key %d is out of range for %d keys; raise keys", e.Key, s.Keys))
		case e.Size != replay.Left && !a.Replays.Sizes:
			return fieldError("trace", "%w", s.Trace.Errorf(e, "operation sizes of %s are not configurable; remove size", a.Name))
		case s.Gateways.Count > 0 && e.Size > gateway.MaxBytes-gateway.Overhead:
			return fieldError("trace", "%w", s.Trace.Errorf(e, "size %d; behind a gateway a request is limited to %d bytes",
				e.Size, gateway.MaxBytes-gateway.Overhead))
		}
	}
	return nil
}
