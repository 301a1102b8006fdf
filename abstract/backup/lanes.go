// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// laneMux runs all lanes of an inner protocol on the composition's single lane. It routes each message, timer and log
// record to its lane.
type laneMux struct {
	table       *protocols.MessageTable
	lanes       []protocols.Node
	env         protocols.Env
	timerLanes  map[protocols.TimerID]int // the lane of each pending timer
	checks      map[uint64]pendingCheck
	lastCheckID uint64 // the last id passed to Env.Check
}

type pendingCheck struct {
	lane int
	id   uint64
}

// laneMessage is a message from one inner lane to another.
type laneMessage struct {
	from, to int
	path     string
	message  protocols.Message
}

// Tag implements protocols.Message.
func (*laneMessage) Tag() protocols.Tag { return 0 }

// multiplexLanes combines the lanes of a protocol into one node.
func multiplexLanes(inner *protocols.Entry, lanes []protocols.Node) protocols.Node {
	if len(lanes) == 1 {
		return lanes[0]
	}
	return &laneMux{
		table: inner.Messages(), lanes: lanes, timerLanes: make(map[protocols.TimerID]int),
		checks: make(map[uint64]pendingCheck),
	}
}

// Start implements protocols.Node.
func (f *laneMux) Start(env protocols.Env, boot protocols.Boot) {
	f.env = env
	for i, lane := range f.lanes {
		own := boot
		own.Records = nil
		for _, r := range boot.Records {
			if path, ok := strings.CutPrefix(r.Path, env.Sub(laneLogLabel(i)).Path()); ok &&
				(path == "" || path[0] == '/') {
				r.Path = env.Path() + path
				own.Records = append(own.Records, r)
			}
		}
		lane.Start(f.newLaneEnv(i), own)
	}
}

// laneLogLabel returns the path label of a lane's log. Separate paths keep a lane from compacting the records of
// others.
func laneLogLabel(lane int) string { return "lane" + strconv.Itoa(lane) }

func (f *laneMux) newLaneEnv(i int) protocols.Env {
	return &laneEnv{Env: f.env, logEnv: f.env.Sub(laneLogLabel(i)), mux: f, lane: i}
}

// Receive implements protocols.Node.
func (f *laneMux) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	lane := 0
	switch m := m.(type) {
	case *laneMessage:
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
func (f *laneMux) Timeout(t protocols.Timer) {
	if lane, ok := f.timerLanes[t.ID]; ok {
		delete(f.timerLanes, t.ID)
		f.lanes[lane].Timeout(t)
	}
}

// Bounds implements protocols.Bounded.
func (f *laneMux) Bounds(dst []protocols.Bound) []protocols.Bound {
	for _, lane := range f.lanes {
		if b, ok := lane.(protocols.Bounded); ok {
			dst = b.Bounds(dst)
		}
	}
	return dst
}

// Backlog implements protocols.Queued.
func (f *laneMux) Backlog() (n int) {
	for _, lane := range f.lanes {
		if q, ok := lane.(protocols.Queued); ok {
			n += q.Backlog()
		}
	}
	return n
}

// laneEnv is the environment of an inner lane.
type laneEnv struct {
	protocols.Env
	logEnv protocols.Env
	mux    *laneMux
	lane   int
}

// Lane implements protocols.Env.
func (e *laneEnv) Lane() int { return e.lane }

// Post implements protocols.Env.
func (e *laneEnv) Post(lane int, m protocols.Message) {
	e.mux.env.Post(e.mux.env.Lane(), &laneMessage{e.lane, lane, e.Path(), m})
}

// SetTimer implements protocols.Env.
func (e *laneEnv) SetTimer(d time.Duration, kind uint32, arg uint64) protocols.TimerID {
	id := e.Env.SetTimer(d, kind, arg)
	e.mux.timerLanes[id] = e.lane
	return id
}

// CancelTimer implements protocols.Env.
func (e *laneEnv) CancelTimer(id protocols.TimerID) {
	e.Env.CancelTimer(id)
	delete(e.mux.timerLanes, id)
}

// Check implements protocols.Env.
func (e *laneEnv) Check(id uint64, checks []protocols.SigCheck) {
	e.mux.lastCheckID++
	e.mux.checks[e.mux.lastCheckID] = pendingCheck{e.lane, id}
	e.Env.Check(e.mux.lastCheckID, checks)
}

// Log implements protocols.Env.
func (e *laneEnv) Log(m protocols.WireMessage) { e.logEnv.Log(m) }

// LogLazily implements protocols.Env.
func (e *laneEnv) LogLazily(m protocols.WireMessage) { e.logEnv.LogLazily(m) }

// Compact implements protocols.Env.
func (e *laneEnv) Compact(m protocols.WireMessage) { e.logEnv.Compact(m) }

// Sub implements protocols.Env.
func (e *laneEnv) Sub(label string) protocols.Env {
	return &laneEnv{Env: e.Env.Sub(label), logEnv: e.logEnv.Sub(label), mux: e.mux, lane: e.lane}
}

// Points implements protocols.PointEnv.
func (e *laneEnv) Points() *protocols.Points { return protocols.PointsOf(e.Env) }

// NewState implements protocols.StateEnv.
func (e *laneEnv) NewState() protocols.State { return protocols.NewState(e.Env) }

// QueueDelay implements protocols.QueueEnv.
func (e *laneEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}
