// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	crand "crypto/rand"
	"encoding/binary"
	"fmt"
	"hash/fnv"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// ClientsSpec describes clients on one event loop, and the load generator that drives them.
type ClientsSpec struct {
	// First and Count define the range of client ids, which must be within the range granted to this process.
	First protocols.NodeID
	Count int
	// New returns a client.
	New func(id protocols.NodeID) protocols.Client
	// Load drives the clients. If Load is nil, the clients are idle until they are used through Host.Do.
	Load protocols.Load
	// Hold delays the start of the load generator until Host.StartLoads is called.
	Hold bool
	// Outstanding is the maximum number of operations in flight per client; 0 means 1.
	Outstanding int
	// Scheme signs the operations of the accounts that the load simulates; nil means Ed25519.
	Scheme protocols.AppScheme
	// Seed initializes the load generator's random number streams; 0 picks a random seed.
	Seed uint64
	// Record is called with each sample that the load records. OnComplete is called whenever a client completes an
	// operation. Both run on the event loop.
	Record     func(protocols.Sample)
	OnComplete func(at protocols.Time, client protocols.NodeID, c protocols.Completion)
	// Adversary makes the clients Byzantine.
	Adversary protocols.Adversary
}

// clientPool runs many clients on one lane.
type clientPool struct {
	h                *Host
	lane             *lane
	spec             ClientsSpec
	nodes            []protocols.Node
	unwrappedClients []protocols.Client
	envs             []*env
	wrappedEnvs      []protocols.Env
	queuedCalls      protocols.Turns
	wakeTimer        protocols.TimerID
	loadTimer        *loadTimer // if nil, the load is woken by wakeTimer, an ordinary lane timer
}

// AddClients adds a pool of clients with its own event loop. It must be called before Start.
func (h *Host) AddClients(spec ClientsSpec) error {
	last := spec.First + protocols.NodeID(spec.Count) - 1
	switch {
	case h.started:
		return fmt.Errorf("nettcp: clients must be added before Start")
	case h.self.First.IsReplica():
		return fmt.Errorf("nettcp: the process of %s cannot run clients", h.self)
	case spec.Count < 1 || !h.self.Has(spec.First) || !h.self.Has(last):
		return fmt.Errorf("nettcp: clients %d to %d are out of range; this process was granted %s", spec.First, last, h.self)
	case spec.New == nil:
		return fmt.Errorf("nettcp: ClientsSpec.New is missing")
	}
	for _, p := range h.clientPools {
		if spec.First < p.spec.First+protocols.NodeID(p.spec.Count) && p.spec.First <= last {
			return fmt.Errorf("nettcp: some of the clients %d to %d already exist", spec.First, last)
		}
	}
	if spec.Outstanding == 0 {
		spec.Outstanding = 1
	}
	if spec.Scheme == nil {
		spec.Scheme = auth.RealApp()
	}
	if spec.Seed == 0 {
		var b [8]byte
		if _, err := crand.Read(b[:]); err != nil {
			return err
		}
		spec.Seed = binary.BigEndian.Uint64(b[:])
	}
	p := &clientPool{h: h, spec: spec, lane: newLane(h, 0, spec.First), queuedCalls: protocols.Turns{Outstanding: spec.Outstanding, Open: make([]int32, spec.Count)}}
	p.lane.clientPool, p.lane.nodeLanes = p, []*lane{p.lane}
	keys, err := h.newKeyRing()
	if err != nil {
		return err
	}
	for i := range spec.Count {
		id := spec.First + protocols.NodeID(i)
		e := newEnv(p.lane, int32(i), id, keys(id), "")
		c := spec.New(id)
		var outer protocols.Env = e
		var n protocols.Node = c
		if a := spec.Adversary; a != nil {
			outer, n = a.Env(i, e), a.Node(i, c)
		}
		p.unwrappedClients, p.envs = append(p.unwrappedClients, c), append(p.envs, e)
		p.wrappedEnvs, p.nodes = append(p.wrappedEnvs, outer), append(p.nodes, n)
	}
	h.clientPools = append(h.clientPools, p)
	h.lanes = append(h.lanes, p.lane)
	return nil
}

// start starts the pool's event loop, which waits for awaitBoot and then starts the clients.
func (p *clientPool) start(awaitBoot func() protocols.Boot) {
	p.loadTimer = p.newLoadTimer()
	p.lane.push(queueLocal, item{kind: itemCall, call: func() {
		boot := awaitBoot()
		boot.Shared = make(map[any]any)
		p.lane.time = p.h.now()
		for i, n := range p.nodes {
			n.Start(p.wrappedEnvs[i], boot)
		}
		if p.spec.Load != nil && !p.spec.Hold {
			p.spec.Load.Start(p, len(p.nodes))
		}
	}})
	p.h.spawn(p.lane.run)
}

// StartLoads starts the load generators that have ClientsSpec.Hold set. If a callback is given, StartLoads calls it
// with the start time before any generator runs.
func (h *Host) StartLoads(began func(at protocols.Time)) {
	if began != nil {
		began(h.now())
	}
	for _, p := range h.clientPools {
		if p.spec.Load != nil && p.spec.Hold {
			p.lane.push(queueLocal, item{kind: itemCall, call: func() { p.spec.Load.Start(p, len(p.nodes)) }})
		}
	}
}

// queueCompletion records a completion. The load generator is notified after the current handler returns.
func (p *clientPool) queueCompletion(sub int32, c protocols.Completion) {
	if err := p.queuedCalls.Complete(int(sub), c); err != nil {
		p.lane.panicf("clients from %d: %v", p.spec.First, err)
	}
}

// runQueuedCalls delivers queued completions to the load generator and starts queued operations. The lane calls it
// after every handler.
func (p *clientPool) runQueuedCalls() { p.queuedCalls.Settle(p.onCompleted, p.invoke) }

func (p *clientPool) onCompleted(client int, c protocols.Completion) {
	if p.spec.OnComplete != nil {
		p.spec.OnComplete(p.lane.time, p.spec.First+protocols.NodeID(client), c)
	}
	if p.spec.Load != nil {
		p.spec.Load.Completed(client, c)
	}
}

func (p *clientPool) invoke(client int, id uint64, op []byte) { p.client(client).Invoke(id, op) }

// client returns the client to invoke: the adversary's wrapper if it implements Client, otherwise the unwrapped client.
func (p *clientPool) client(i int) protocols.Client {
	if x, ok := p.nodes[i].(protocols.Client); ok {
		return x
	}
	return p.unwrappedClients[i]
}

// Now implements protocols.LoadEnv.
func (p *clientPool) Now() protocols.Time { return p.lane.time }

// Clock implements protocols.LoadEnv.
func (p *clientPool) Clock() protocols.Time { return p.h.wallTime() }

// WakeAt implements protocols.LoadEnv.
func (p *clientPool) WakeAt(t protocols.Time) {
	if p.loadTimer != nil {
		p.loadTimer.wakeAt(t)
		return
	}
	p.lane.cancelTimer(p.wakeTimer)
	p.wakeTimer = p.lane.setTimer(t.Sub(p.lane.time), &timer{call: func() {
		p.wakeTimer = 0
		p.spec.Load.Wake(p.lane.time)
	}})
}

// Invoke implements protocols.LoadEnv.
func (p *clientPool) Invoke(client int, id uint64, op []byte) {
	if err := p.queuedCalls.Invoke(client, id, op); err != nil {
		p.lane.panicf("%v", err)
	}
}

// Scheme implements protocols.LoadEnv.
func (p *clientPool) Scheme() protocols.AppScheme { return p.spec.Scheme }

// Stream implements protocols.LoadEnv.
func (p *clientPool) Stream(purpose string) (uint64, uint64) {
	f := fnv.New128a()
	fmt.Fprintf(f, "%d %d %s", p.spec.Seed, p.spec.First, purpose)
	sum := f.Sum(nil)
	return binary.BigEndian.Uint64(sum), binary.BigEndian.Uint64(sum[8:])
}

// Record implements protocols.LoadEnv.
func (p *clientPool) Record(x protocols.Sample) {
	if p.spec.Record != nil {
		p.spec.Record(x)
	}
}

// Do runs f on the event loop of the pool that contains the given client, and waits until f returns. It returns false
// if the host stops first.
func (h *Host) Do(client protocols.NodeID, f func(env protocols.LoadEnv)) bool {
	for _, p := range h.clientPools {
		if client < p.spec.First || int(client-p.spec.First) >= p.spec.Count {
			continue
		}
		done := make(chan struct{})
		p.lane.push(queueLocal, item{kind: itemCall, call: func() {
			f(p)
			close(done)
		}})
		select {
		case <-done:
			return true
		case <-h.stopSignal.Done():
			return false
		}
	}
	return false
}
