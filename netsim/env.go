// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// env implements protocols.Env for one lane or client. Each nested protocol has its own env, identified by its path.
type env struct {
	sim         *Sim
	lane        *lane
	endpoint    int32
	self        protocols.NodeID
	path        string
	auth        *auth.Auth
	rand        *rand.Rand
	incarnation uint32
	// children caches the results of Sub by label. It stays small because a protocol uses a bounded number of labels.
	children map[string]*env
	keys     auth.Keys
}

var (
	_ protocols.Env      = (*env)(nil)
	_ protocols.Tamper   = (*env)(nil)
	_ protocols.PointEnv = (*env)(nil)
	_ protocols.StateEnv = (*env)(nil)
	_ protocols.QueueEnv = (*env)(nil)
)

func newEnv(s *Sim, l *lane, ep int32, keys auth.Keys) *env {
	return &env{
		sim: s, lane: l, endpoint: ep, self: s.endpoints[ep].id, keys: keys,
		auth: s.newAuth(keys, ""), incarnation: l.proc.incarnation,
	}
}

// newAuth returns the Auth that a node's handlers use.
func (s *Sim) newAuth(keys auth.Keys, path string) *auth.Auth {
	a := auth.New(keys, path, s.chargeCPU).Surcharging(s.chargeExtraCPU)
	if s.cfg.OnStep != nil {
		a.Reporting(s.recordVerdict)
	}
	return a
}

func (e *env) Self() protocols.NodeID { return e.self }
func (e *env) Lane() int              { return e.lane.index }
func (e *env) Path() string           { return e.path }
func (e *env) Now() protocols.Time    { return protocols.Time(e.sim.current.start) }
func (e *env) Auth() protocols.Auth   { return e.auth }

func (e *env) Clock() protocols.Time {
	return protocols.Time(e.lane.host.clock.read(e.sim.current.start))
}

func (e *env) Rand() *rand.Rand {
	if e.rand == nil {
		a, b := e.sim.seedFor(drawNodeSeed, e.endpoint, int32(e.lane.index), e.path)
		e.rand = rand.New(rand.NewPCG(a, b+uint64(e.incarnation)))
	}
	return e.rand
}

// checkInHandler checks that the Env is used inside a handler of its own lane.
func (e *env) checkInHandler(method string) bool {
	c := &e.sim.current
	if c.active && c.lane == e.lane && e.incarnation == e.lane.proc.incarnation {
		return true
	}
	e.sim.fail(fmt.Errorf("netsim: node %d lane %d calls Env.%s outside its handlers", e.self, e.lane.index, method))
	return false
}

func (e *env) Send(to protocols.NodeID, m protocols.WireMessage) {
	if e.checkInHandler("Send") {
		e.sim.send(e, to, m, nil)
	}
}

func (e *env) Multicast(to protocols.Group, m protocols.WireMessage) {
	if e.checkInHandler("Multicast") {
		e.sim.multicast(e, to, m, nil)
	}
}

// MulticastBad implements protocols.Tamper.
func (e *env) MulticastBad(to protocols.Group, m protocols.WireMessage, bad func(to protocols.NodeID) bool) {
	if e.checkInHandler("MulticastBad") {
		e.sim.multicast(e, to, m, bad)
	}
}

func (e *env) Post(lane int, m protocols.Message) {
	if !e.checkInHandler("Post") {
		return
	}
	p := e.lane.proc
	if lane < 0 || lane >= len(p.lanes) {
		e.sim.fail(fmt.Errorf("netsim: node %d posts to lane %d; it has lanes 0 to %d", e.self, lane, len(p.lanes)-1))
		return
	}
	e.sim.current.outputHash = foldHash(foldHash(e.sim.current.outputHash, uint64(lane)), uint64(m.Tag()))
	e.sim.sendLocal(e, p.lanes[lane], localMessage{
		msg: m, fromLane: int32(e.lane.index), endpoint: e.endpoint, path: e.path,
	})
}

func (e *env) SetTimer(d time.Duration, kind uint32, arg uint64) protocols.TimerID {
	if !e.checkInHandler("SetTimer") {
		return 0
	}
	d = max(d, 1)
	c := &e.sim.current
	at := c.start + int64(d)
	if at < c.start { // overflow
		at = 1<<63 - 1
	}
	c.outputHash = foldHash(foldHash(foldHash(c.outputHash, uint64(d)), uint64(kind)), arg)
	return e.lane.timers.set(e, at, kind, arg)
}

func (e *env) CancelTimer(id protocols.TimerID) {
	if e.checkInHandler("CancelTimer") && e.lane.timers.cancel(id) {
		e.sim.current.outputHash = foldHash(e.sim.current.outputHash, 0xca)
	}
}

func (e *env) Log(m protocols.WireMessage) {
	if e.checkInHandler("Log") {
		e.sim.log(e, m, logSync)
	}
}

func (e *env) LogLazily(m protocols.WireMessage) {
	if e.checkInHandler("LogLazily") {
		e.sim.log(e, m, logLazy)
	}
}

func (e *env) Compact(m protocols.WireMessage) {
	if e.checkInHandler("Compact") {
		e.sim.log(e, m, logCompact)
	}
}

func (e *env) Emit(ev protocols.Event) {
	if e.checkInHandler("Emit") {
		ev.Path = e.path
		e.sim.emit(e, &ev)
		// EventUnfit means that the node cannot use its stored state. In a simulation the same binary wrote that state,
		// so this is a bug and fails the run.
		if ev.Kind == protocols.EventUnfit {
			failure := "cannot start"
			if !e.sim.status.booting {
				failure = "cannot continue"
			} else if e.lane.proc.bootKind() == protocols.Recovered {
				failure = "cannot recover from its own log"
			}
			e.sim.fail(fmt.Errorf("netsim: node %d %s: %s", e.self, failure, ev.Note))
		}
	}
}

func (e *env) Complete(c protocols.Completion) {
	if !e.checkInHandler("Complete") {
		return
	}
	pool := e.lane.proc.pool
	if pool == nil {
		e.sim.fail(fmt.Errorf("netsim: node %d completes operation %d but is not a client", e.self, c.ID))
		return
	}
	e.sim.current.outputHash = foldHash(foldHash(e.sim.current.outputHash, c.ID), uint64(len(c.Result)))
	pool.complete(e.sim, e.endpoint, c)
}

func (e *env) Sub(label string) protocols.Env {
	if k := e.children[label]; k != nil {
		return k
	}
	if !protocols.IsLabel(label) {
		e.sim.fail(fmt.Errorf("netsim: node %d asks for Sub(%q); a label has 1 to 16 letters, digits or '-'", e.self,
			label))
		label = "bad"
	}
	path := label
	if e.path != "" {
		path = e.path + "/" + label
	}
	if len(path) > 255 {
		e.sim.fail(fmt.Errorf("netsim: node %d nests to path %q of %d bytes; at most 255", e.self, path, len(path)))
		path = "bad"
	}
	k := &env{
		sim: e.sim, lane: e.lane, endpoint: e.endpoint, self: e.self, path: path, keys: e.keys,
		auth: e.sim.newAuth(e.keys, path), incarnation: e.incarnation,
	}
	if e.children == nil {
		e.children = make(map[string]*env)
	}
	e.children[label] = k
	return k
}
