// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// fold runs the lanes of an inner protocol on the one lane of the composition. It is a host to
// them: it knows which lane a message, a timer and a record is for.
type fold struct {
	table  *protocols.MessageTable
	lanes  []protocols.Node
	env    protocols.Env
	timers map[protocols.TimerID]int // by whom they were set; those that fired or were cancelled are gone
	checks map[uint64]check
	next   uint64 // id of a check
}

type check struct {
	lane int
	id   uint64
}

// posted is a message from one inner lane to another.
type posted struct {
	from, to int
	path     string
	message  protocols.Message
}

// Tag implements protocols.Message.
func (*posted) Tag() protocols.Tag { return 0 }

// together returns the lanes of a protocol as one node.
func together(inner *protocols.Entry, lanes []protocols.Node) protocols.Node {
	if len(lanes) == 1 {
		return lanes[0]
	}
	return &fold{table: inner.Messages(), lanes: lanes, timers: make(map[protocols.TimerID]int), checks: make(map[uint64]check)}
}

// Start implements protocols.Node.
func (f *fold) Start(env protocols.Env, boot protocols.Boot) {
	f.env = env
	for i, lane := range f.lanes {
		own := boot
		own.Records = nil
		for _, r := range boot.Records {
			if path, ok := strings.CutPrefix(r.Path, env.Sub(label(i)).Path()); ok && (path == "" || path[0] == '/') {
				r.Path = env.Path() + path
				own.Records = append(own.Records, r)
			}
		}
		lane.Start(f.laneEnv(i), own)
	}
}

// label is where a lane has its log: what it compacts is its own.
func label(lane int) string { return "lane" + strconv.Itoa(lane) }

func (f *fold) laneEnv(i int) protocols.Env {
	return &folded{Env: f.env, log: f.env.Sub(label(i)), fold: f, lane: i}
}

// Receive implements protocols.Node.
func (f *fold) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	lane := 0
	switch m := m.(type) {
	case *posted:
		f.lanes[m.to].Receive(&protocols.Envelope{From: e.From, To: e.To, Path: m.path, Local: true, FromLane: m.from}, m.message, v)
		return
	case *protocols.Checked:
		c := f.checks[m.ID]
		delete(f.checks, m.ID)
		f.lanes[c.lane].Receive(e, &protocols.Checked{ID: c.id, Bad: m.Bad}, v)
		return
	}
	if mt := f.table.Lookup(m.Tag()); mt != nil && mt.Lane != nil {
		lane = mt.Lane(e, m)
	}
	if lane >= 0 && lane < len(f.lanes) {
		f.lanes[lane].Receive(e, m, v)
	}
}

// Timeout implements protocols.Node.
func (f *fold) Timeout(t protocols.Timer) {
	if lane, ok := f.timers[t.ID]; ok {
		delete(f.timers, t.ID)
		f.lanes[lane].Timeout(t)
	}
}

// Bounds implements protocols.Bounded.
func (f *fold) Bounds(dst []protocols.Bound) []protocols.Bound {
	for _, lane := range f.lanes {
		if b, ok := lane.(protocols.Bounded); ok {
			dst = b.Bounds(dst)
		}
	}
	return dst
}

// Backlog implements protocols.Queued.
func (f *fold) Backlog() (n int) {
	for _, lane := range f.lanes {
		if q, ok := lane.(protocols.Queued); ok {
			n += q.Backlog()
		}
	}
	return n
}

// folded is the environment of an inner lane.
type folded struct {
	protocols.Env
	log  protocols.Env
	fold *fold
	lane int
}

// Lane implements protocols.Env.
func (e *folded) Lane() int { return e.lane }

// Post implements protocols.Env.
func (e *folded) Post(lane int, m protocols.Message) {
	e.fold.env.Post(e.fold.env.Lane(), &posted{e.lane, lane, e.Path(), m})
}

// SetTimer implements protocols.Env.
func (e *folded) SetTimer(d time.Duration, kind uint32, arg uint64) protocols.TimerID {
	id := e.Env.SetTimer(d, kind, arg)
	e.fold.timers[id] = e.lane
	return id
}

// CancelTimer implements protocols.Env.
func (e *folded) CancelTimer(id protocols.TimerID) {
	e.Env.CancelTimer(id)
	delete(e.fold.timers, id)
}

// Check implements protocols.Env.
func (e *folded) Check(id uint64, checks []protocols.SigCheck) {
	e.fold.next++
	e.fold.checks[e.fold.next] = check{e.lane, id}
	e.Env.Check(e.fold.next, checks)
}

// Log implements protocols.Env.
func (e *folded) Log(m protocols.WireMessage) { e.log.Log(m) }

// LogLazily implements protocols.Env.
func (e *folded) LogLazily(m protocols.WireMessage) { e.log.LogLazily(m) }

// Compact implements protocols.Env.
func (e *folded) Compact(m protocols.WireMessage) { e.log.Compact(m) }

// Sub implements protocols.Env.
func (e *folded) Sub(label string) protocols.Env {
	return &folded{Env: e.Env.Sub(label), log: e.log.Sub(label), fold: e.fold, lane: e.lane}
}

// Points implements protocols.PointEnv.
func (e *folded) Points() *protocols.Points { return protocols.PointsOf(e.Env) }

// NewState implements protocols.StateEnv.
func (e *folded) NewState() protocols.State { return protocols.NewState(e.Env) }

// QueueDelay implements protocols.QueueEnv.
func (e *folded) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}
