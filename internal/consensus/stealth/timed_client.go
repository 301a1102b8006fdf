// SPDX-License-Identifier: Apache-2.0

package stealth

import (
	"encoding/binary"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

func timedClientAttack() protocols.Attack {
	size := intOption("bytes", 8, "size of an operation")
	size.Max = protocols.MaxOperation / 2
	return protocols.Attack{
		Name: TimedClient, Doc: "a client sends bursts of its own operations instead of the workload's, and omits its victims",
		Options: []protocols.Option{
			victimsOption(), size, intOption("burst", 1, "requests per burst"),
			durationOption("gap", 100*time.Millisecond, "minimum interval between requests"),
			durationOption("pause", 0, "additional interval between bursts"),
			durationOption("after", 0, "time at which the client starts"),
			durationOption("until", time.Minute, "time at which the client stops"),
		},
		New: func(_ *protocols.Config, o protocols.Options, _ protocols.Group) protocols.Adversary {
			return &timedClient{options: o, nextSendAt: protocols.Time(o.Duration("after"))}
		},
	}
}

// timedClient is a Byzantine client that sends bursts of its own operations on a schedule. One value serves as both the
// protocols.Adversary and the wrapped node, because a Byzantine client has its own process.
type timedClient struct {
	protocols.Client
	options    protocols.Options
	timerEnv   protocols.Env
	sentCount  uint64
	nextSendAt protocols.Time
}

func (c *timedClient) Env(_ int, inner protocols.Env) protocols.Env {
	return &timedEnv{Env: inner, client: c, victims: victimSet(c.options.Int("victims"))}
}

func (c *timedClient) Node(_ int, inner protocols.Node) protocols.Node {
	c.Client = inner.(protocols.Client)
	return c
}

func (c *timedClient) Start(env protocols.Env, boot protocols.Boot) {
	c.timerEnv = env.Sub("adversary")
	c.Client.Start(env, boot)
	c.scheduleNextSend()
}

func (c *timedClient) scheduleNextSend() {
	c.timerEnv.SetTimer(max(c.nextSendAt.Sub(c.timerEnv.Now()), 1), 0, 0)
}

// Invoke discards an operation of the workload.
func (*timedClient) Invoke(uint64, []byte) {}

func (c *timedClient) Timeout(t protocols.Timer) {
	if t.Path != c.timerEnv.Path() {
		c.Client.Timeout(t)
		return
	}
	o, now := c.options, c.timerEnv.Now()
	if time.Duration(now) >= o.Duration("until") {
		return
	}
	c.sentCount, c.nextSendAt = c.sentCount+1, now.Add(o.Duration("gap"))
	if c.sentCount%uint64(o.Int("burst")) == 0 {
		c.nextSendAt = c.nextSendAt.Add(o.Duration("pause"))
	}
	op := make([]byte, o.Int("bytes"))
	binary.BigEndian.PutUint64(op, c.sentCount)
	c.Client.Invoke(c.sentCount, op)
}

// timedEnv is the Env of a timedClient. It drops messages to the victim replicas. It also hides completions from the
// host, because the host did not invoke the attacker's operations.
type timedEnv struct {
	protocols.Env
	client  *timedClient
	victims victimSet
}

func (e *timedEnv) Complete(protocols.Completion) { e.client.scheduleNextSend() }

func (e *timedEnv) Sub(label string) protocols.Env {
	return &timedEnv{Env: e.Env.Sub(label), client: e.client, victims: e.victims}
}

func (e *timedEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	if !e.victims.has(to) {
		e.Env.Send(to, m)
	}
}

func (e *timedEnv) Multicast(to protocols.Group, m protocols.WireMessage) {
	for _, id := range to {
		e.Send(id, m)
	}
}

func (e *timedEnv) NewState() protocols.State { return protocols.NewState(e.Env) }

func (e *timedEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}
