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

// maker makes the operations that a trace asks for.
type maker interface {
	load.Forgetter
	// Make returns the operation of a user with this class, key and size. Key and size are
	// replay.Left where the trace leaves them out.
	Make(user int, class uint8, key, size int) []byte
}

// player plays the part of a trace that is for one process.
type player struct {
	maker
	app    *App
	events []*replay.Event
	now    int
}

// Play implements load.Player.
func (p *player) Play(arrival int) { p.now = arrival }

// Next implements load.Generator.
func (p *player) Next(user int, _ protocols.Time) (uint8, []byte, bool) {
	e := p.events[p.now]
	class := uint8(max(classIndex(p.app.Classes, e.Class), 0))
	return class, p.Make(user, class, e.Key, e.Size), true
}

// classIndex finds the class that a trace names, in any letter case; -1 if there is none.
func classIndex(classes []string, name string) int {
	if i := slices.Index(classes, name); i >= 0 {
		return i
	}
	return slices.IndexFunc(classes, func(class string) bool { return strings.EqualFold(class, name) })
}

// checkTrace refuses traces that the application or the clients cannot play.
func (s *Spec) checkTrace(a *App) error {
	if a.Ledger && s.Own == nil {
		return s.checkTimesOnly(a)
	}
	if a.Replays == (Replays{}) {
		return wrong("trace", "workload %s cannot replay traces; the built-in workloads can", a.Name)
	}
	classes := a.Classes[:a.Replays.Classes]
	for i := range s.Trace.Events {
		e := &s.Trace.Events[i]
		switch {
		case e.Class != "" && classIndex(classes, e.Class) < 0:
			return wrong("trace", "%w", s.Trace.Errorf(e, "%s has no class %q%s", a.Name, e.Class, protocols.Suggest(e.Class, classes)))
		case e.Key != replay.Left && !a.Replays.Keys:
			return wrong("trace", "%w", s.Trace.Errorf(e, "%s has no keys; leave key out", a.Name))
		case e.Key >= s.Keys && a.Replays.Keys:
			return wrong("trace", "%w", s.Trace.Errorf(e, "key %d; there are %d: raise keys", e.Key, s.Keys))
		case e.Size != replay.Left && !a.Replays.Sizes:
			return wrong("trace", "%w", s.Trace.Errorf(e, "operation sizes of %s are not configurable; remove size", a.Name))
		case s.Gateways.Count > 0 && e.Size > gateway.MaxBytes-gateway.Overhead:
			return wrong("trace", "%w", s.Trace.Errorf(e, "size %d; behind a gateway a request is limited to %d bytes",
				e.Size, gateway.MaxBytes-gateway.Overhead))
		}
	}
	return nil
}
