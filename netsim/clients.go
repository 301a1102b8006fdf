// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// clientPool is a process of many clients on one event loop, with the load that
// drives them.
type clientPool struct {
	sim           *Sim
	proc          *proc
	lane          *lane
	spec          ClientsSpec
	nodes         []protocols.Node // the clients, decorated by an adversary or tap if there is one
	clients       []protocols.Client
	envs          []*env
	decoratedEnvs []protocols.Env
	load          protocols.Load
	operations    protocols.Turns

	wakeTimer   protocols.TimerID
	loadStarted bool
}

// AddClients puts a process of clients on a host. The clients share its lane; their messages travel on the connections
// of the process.
func (s *Sim) AddClients(spec ClientsSpec) error {
	h, err := s.host(spec.Host)
	if err != nil {
		return err
	}
	if s.status.started {
		return fmt.Errorf("netsim: clients added at %d ns; they are added before the first Run", s.now)
	}
	last := spec.First + protocols.NodeID(spec.Count) - 1
	if spec.Count < 1 || !spec.First.IsClient() || !last.IsClient() {
		return fmt.Errorf("netsim: clients %d to %d; ids of clients are %d to %d", spec.First, last,
			protocols.FirstClient, protocols.FirstAgent-1)
	}
	if spec.New == nil {
		return fmt.Errorf("netsim: clients %d to %d have no constructor; set ClientsSpec.New", spec.First, last)
	}
	for i := range s.directory.clients {
		if r := &s.directory.clients[i]; spec.First < r.first+protocols.NodeID(r.count) && r.first <= last {
			return fmt.Errorf("netsim: clients %d to %d exist already", max(r.first, spec.First),
				min(last, r.first+protocols.NodeID(r.count)-1))
		}
	}
	if spec.Outstanding == 0 {
		spec.Outstanding = 1
	}
	p := &proc{id: int32(len(s.procs)), host: h, node: spec.First, disk: procDisk{maxLogBytes: unlimitedLogBytes}}
	pool := &clientPool{
		sim: s, proc: p, spec: spec, load: spec.Load,
		operations: protocols.Turns{Outstanding: spec.Outstanding, Open: make([]int32, spec.Count)},
	}
	p.pool = pool
	s.procs = append(s.procs, p)
	h.procs = append(h.procs, p)
	l := s.newLane(p, 0)
	p.lanes = []*lane{l}
	p.stats.LaneCPU = make([]int64, 1)
	pool.lane = l
	l.endpoint = int32(len(s.endpoints))
	for i := range spec.Count {
		id := spec.First + protocols.NodeID(i)
		ep := int32(len(s.endpoints))
		s.endpoints = append(s.endpoints, s.newEndpoint(id, p, int32(i)))
		p.endpoints = append(p.endpoints, ep)
	}
	pool.createClients()
	s.directory.clients = append(s.directory.clients, idRange{
		first: spec.First, count: spec.Count, endpoints: p.endpoints,
	})
	return nil
}

// createClients creates the clients of a new incarnation.
func (c *clientPool) createClients() {
	c.clients, c.envs, c.decoratedEnvs, c.nodes = nil, nil, nil, nil
	for i, ep := range c.proc.endpoints {
		id := c.spec.First + protocols.NodeID(i)
		e := newEnv(c.sim, c.lane, ep, c.sim.keyring.Keys(id))
		client := c.spec.New(id)
		c.clients = append(c.clients, client)
		c.envs = append(c.envs, e)
		var outer protocols.Env = e
		var n protocols.Node = client
		if a := c.spec.Adversary; a != nil {
			outer = c.sim.withIntendedSendRecorder(a.Env(i, e))
			n = a.Node(i, client)
		} else if tap := c.sim.cfg.Tap; tap != nil {
			outer, n = tap.Env(i, e), tap.Node(i, client)
		}
		c.decoratedEnvs = append(c.decoratedEnvs, outer)
		c.nodes = append(c.nodes, n)
	}
}

// crash discards the outstanding operations and the load generator's wake-up timer. The generator keeps its state,
// because it models the users, who outlive the client process.
func (c *clientPool) crash() {
	c.operations.Forget()
	c.wakeTimer = 0
}

// start starts all clients and then the load, in one step.
func (c *clientPool) start(s *Sim, boot protocols.Boot) {
	boot.Shared = make(map[any]any)
	for i, n := range c.nodes {
		s.current.endpoint = c.proc.endpoints[i]
		boot.Records = s.bootRecords(c.lane, s.current.endpoint)
		n.Start(c.decoratedEnvs[i], boot)
	}
	switch {
	case c.load == nil:
	case !c.loadStarted:
		c.loadStarted = true
		c.load.Start(c, len(c.nodes))
	default:
		if err := c.load.(protocols.Restarter).Restarted(); err != nil {
			s.fail(fmt.Errorf("netsim: client %d cannot restart: %w", c.spec.First, err))
		}
	}
}

// complete queues a completion, which is passed to the load after the handler returns.
func (c *clientPool) complete(s *Sim, ep int32, done protocols.Completion) {
	if err := c.operations.Complete(int(s.endpoints[ep].clientIndex), done); err != nil {
		s.fail(fmt.Errorf("netsim: clients from %d: %w", c.spec.First, err))
	}
}

// finishStep processes the queued completions and invocations at the end of every step.
func (c *clientPool) finishStep() { c.operations.Settle(c.onCompleted, c.invoke) }

func (c *clientPool) onCompleted(client int, done protocols.Completion) {
	if cur := &c.sim.current; cur.host.profile != nil {
		cur.workPicos += cur.host.profile.StepClient
		if c.sim.cfg.Ledger {
			cur.workPicos += cur.host.profile.Ledger.Client
		}
	}
	if s := c.sim; s.causalGraph != nil {
		s.lastCriticalPath = s.causalGraph.Complete(c.spec.First+protocols.NodeID(client), done.ID)
	}
	if c.spec.OnComplete != nil {
		c.spec.OnComplete(protocols.Time(c.sim.current.start), c.spec.First+protocols.NodeID(client), done)
	}
	if c.load != nil {
		c.load.Completed(client, done)
	}
}

func (c *clientPool) invoke(client int, id uint64, op []byte) {
	cur := &c.sim.current
	if cur.host.profile != nil {
		cur.workPicos += cur.host.profile.StepBase
	}
	cur.outputHash = foldHash(foldHash(cur.outputHash, uint64(client)), id)
	cur.endpoint = c.proc.endpoints[client]
	if c.sim.causalGraph != nil {
		c.sim.causalGraph.Invoke(c.spec.First+protocols.NodeID(client), id)
	}
	c.client(client).Invoke(id, op)
}

// client returns the adversary's or tap's wrapper of client i if it implements protocols.Client, and otherwise the
// client itself.
func (c *clientPool) client(i int) protocols.Client {
	if x, ok := c.nodes[i].(protocols.Client); ok {
		return x
	}
	return c.clients[i]
}

// Now implements protocols.LoadEnv.
func (c *clientPool) Now() protocols.Time { return protocols.Time(c.sim.current.start) }

// WakeAt implements protocols.LoadEnv.
func (c *clientPool) WakeAt(t protocols.Time) {
	if c.wakeTimer != 0 {
		c.lane.timers.cancel(c.wakeTimer)
	}
	at := max(int64(t), c.sim.current.start)
	c.wakeTimer = c.lane.timers.set(nil, at, 0, 0)
	if !c.sim.current.active || c.sim.current.lane != c.lane {
		c.sim.scheduleWake(c.lane, max(at, c.sim.now))
	}
}

// Invoke implements protocols.LoadEnv.
func (c *clientPool) Invoke(client int, id uint64, op []byte) {
	if err := c.operations.Invoke(client, id, op); err != nil {
		c.sim.fail(fmt.Errorf("netsim: %w", err))
	}
}

// Scheme implements protocols.LoadEnv.
func (c *clientPool) Scheme() protocols.AppScheme { return c.sim.keyring.App() }

// Stream implements protocols.LoadEnv.
func (c *clientPool) Stream(purpose string) (uint64, uint64) {
	return c.sim.seedFor(drawLoadSeed, int32(c.spec.First), 0, purpose)
}

// Record implements protocols.LoadEnv.
func (c *clientPool) Record(x protocols.Sample) {
	if c.spec.Record != nil {
		c.spec.Record(x)
	}
}

// Clock implements protocols.LoadEnv.
func (c *clientPool) Clock() protocols.Time {
	return protocols.Time(c.proc.host.clock.read(c.sim.current.start))
}
