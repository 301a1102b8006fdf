// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"context"
	"errors"
	"time"

	"github.com/edgebft/edgebft/internal/measure/hostprobe"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

const (
	simulatedPingCount = 101
	// A simulated transfer sends chunks of chunkBytes bytes. Each connection has minChunks chunks in flight, plus as much
	// data as it transmits in sendBufferDuration. This limit models a socket's send buffer. Without it, a large network
	// queue would keep growing during the measurement.
	chunkBytes, minChunks, maxChunks, sendBufferDuration = 8 << 10, 8, 512, 500 * time.Millisecond
	// The warm-up and the measurement of a transfer each end after phaseDuration or phaseBytes.
	phaseDuration, phaseBytes = 5 * time.Second, 32 << 20
	simulationStep            = time.Millisecond
	// maxSimulatedTime is the virtual time after which a simulation is aborted because its traffic has not arrived.
	maxSimulatedTime = time.Hour
	tlsOverheadBytes = 22
)

// simulatedNetwork has one host at each place of a topology.
type simulatedNetwork struct {
	topology *topology.Topology
	// costs is the hosts' hardware profile, or nil. It applies only to pings, because its costs per byte include TLS,
	// which the real transfers do not use.
	costs *profile.Profile
}

func (n simulatedNetwork) ping(ctx context.Context, flows []flow, bytes int, pause time.Duration) ([]rttQuantiles, error) {
	result := make([]rttQuantiles, len(flows))
	// Simulate one flow at a time. Concurrent simulated pings would stay in lockstep and always collide.
	for i, f := range flows {
		var times []time.Duration
		var sent protocols.Time
		nodes := make([]node, len(n.topology.Places))
		nodes[f.from].onTimer = func(env protocols.Env) {
			sent = env.Now()
			env.Send(protocols.NodeID(f.to), &message{bytes})
		}
		nodes[f.to].onMessage = func(env protocols.Env, from protocols.NodeID) {
			env.Send(from, &message{hostprobe.PongBytes})
		}
		nodes[f.from].onMessage = func(env protocols.Env, _ protocols.NodeID) {
			times = append(times, env.Now().Sub(sent))
			env.SetTimer(pause, 0, 0)
		}
		done := func(time.Duration) bool { return len(times) >= simulatedPingCount }
		if err := n.run(ctx, nodes, n.costs, done); err != nil {
			return nil, err
		}
		result[i] = quantiles(times)
	}
	return result, nil
}

func (n simulatedNetwork) transfer(ctx context.Context, flows []flow) (goodput float64, err error) {
	var received int64
	sent, delivered := make(map[flow]int64), make(map[flow]int64)
	nodes := make([]node, len(n.topology.Places))
	for host := range nodes {
		nodes[host].onMessage = func(_ protocols.Env, from protocols.NodeID) {
			delivered[flow{int(from), host}]++
			received += chunkBytes
		}
		nodes[host].onTimer = func(env protocols.Env) {
			for _, f := range flows {
				if f.from != host {
					continue
				}
				window := min(minChunks+delivered[f]*int64(sendBufferDuration)/int64(env.Now()+1), maxChunks)
				for ; sent[f]-delivered[f] < window; sent[f]++ {
					env.Send(protocols.NodeID(f.to), &message{chunkBytes})
				}
			}
			env.SetTimer(simulationStep, 0, 0)
		}
	}
	var start time.Duration
	err = n.run(ctx, nodes, nil, func(now time.Duration) bool {
		if now-start < phaseDuration && received < phaseBytes || received == 0 {
			return false
		}
		warm := start > 0
		goodput, start, received = 8*float64(received)/(now-start).Seconds(), now, 0
		return warm
	})
	return goodput, err
}

// run simulates until done returns true.
func (n simulatedNetwork) run(
	ctx context.Context, nodes []node, costs *profile.Profile, done func(now time.Duration) bool,
) error {
	sim, err := netsim.New(netsim.Config{
		Seed: 1, Table: messageTable, Topology: n.topology, Profile: costs, Transport: netsim.TCP, Sched: netsim.Fair,
		NoRing: true,
	})
	if err != nil {
		return err
	}
	for i := range nodes {
		host, err := sim.AddHost(netsim.HostSpec{Place: i})
		if err != nil {
			return err
		}
		lanes := func() []protocols.Node { return []protocols.Node{&nodes[i]} }
		if _, err := sim.AddNode(netsim.NodeSpec{ID: protocols.NodeID(i), Host: host, New: lanes}); err != nil {
			return err
		}
	}
	for now := simulationStep; now < maxSimulatedTime; now += simulationStep {
		if err := errors.Join(ctx.Err(), sim.Run(protocols.Time(now))); err != nil || done(now) {
			return err
		}
	}
	return errors.New("the simulated probe traffic did not arrive")
}

// node is a simulated host. It calls onTimer when it starts and whenever a timer fires, and onMessage for each message.
type node struct {
	env       protocols.Env
	onTimer   func(protocols.Env)
	onMessage func(env protocols.Env, from protocols.NodeID)
}

func (n *node) Start(env protocols.Env, _ protocols.Boot) {
	if n.env = env; n.onTimer != nil {
		n.onTimer(env)
	}
}

func (n *node) Timeout(protocols.Timer) { n.onTimer(n.env) }

func (n *node) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if _, ok := m.(*message); ok {
		n.onMessage(n.env, e.From)
	}
}

// message is a dummy message that has only a size. The size includes the framing that the simulator adds.
type message struct{ bytes int }

const messageTag protocols.Tag = 0x7f01

func (*message) Tag() protocols.Tag { return messageTag }

func (m *message) Msgsize() int {
	return m.bytes - tlsOverheadBytes - protocols.FrameSize("", 0, protocols.SealNone)
}

func (m *message) MarshalMsg(dst []byte) ([]byte, error) {
	return append(dst, make([]byte, m.Msgsize())...), nil
}

func (*message) UnmarshalMsg([]byte) ([]byte, error) { return nil, errors.ErrUnsupported }

var messageTable = protocols.NewMessageTable([]protocols.MessageType{{
	Tag: messageTag, Name: "PROBE", Class: protocols.ClassOrder, Seal: protocols.SealNone,
	New: func() protocols.WireMessage { return new(message) },
}})
