// SPDX-License-Identifier: Apache-2.0

package batcher

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// AddClient adds a protocol client as a sender, and returns a wrapper of that client. The host must run the wrapper
// instead of inner, and must not call the wrapper's Invoke method.
func (b *Batcher) AddClient(inner protocols.Client) protocols.Client {
	var last uint64
	s := b.AddSender(func(op []byte) {
		last++
		inner.Invoke(last, op)
	})
	client := &interceptedClient{inner, func(now protocols.Time, c protocols.Completion) { s.Complete(now, c, nil) }}
	if b.cfg.SetTimer != nil {
		return client
	}
	owner := &timerClient{interceptedClient: client, batcher: b}
	b.cfg.SetTimer = owner.setTimer
	return owner
}

// timerClient is the first client of a batcher. It owns the timer of Config.Interval.
type timerClient struct {
	*interceptedClient
	batcher  *Batcher
	env      protocols.Env
	timerEnv protocols.Env // nil until the first timer, so that a run without an interval has no further path
}

// Start implements protocols.Node.
func (c *timerClient) Start(env protocols.Env, boot protocols.Boot) {
	c.env = env
	c.interceptedClient.Start(env, boot)
}

func (c *timerClient) setTimer(d time.Duration) {
	if c.timerEnv == nil {
		c.timerEnv = c.env.Sub("interval")
	}
	c.timerEnv.SetTimer(d, 1, 0)
}

// Timeout implements protocols.Node.
func (c *timerClient) Timeout(t protocols.Timer) {
	if c.timerEnv != nil && t.Path == c.timerEnv.Path() {
		c.batcher.OnTimer(c.env.Now())
		return
	}
	c.interceptedClient.Timeout(t)
}

// Intercept returns a client that passes its completions to a function instead of to the host.
func Intercept(inner protocols.Client, onComplete func(protocols.Time, protocols.Completion)) protocols.Client {
	return &interceptedClient{inner, onComplete}
}

type interceptedClient struct {
	protocols.Client
	onComplete func(protocols.Time, protocols.Completion)
}

// Start implements protocols.Node.
func (c *interceptedClient) Start(env protocols.Env, boot protocols.Boot) {
	c.Client.Start(&interceptingEnv{env, c}, boot)
}

// Bounds implements protocols.Bounded.
func (c *interceptedClient) Bounds(dst []protocols.Bound) []protocols.Bound {
	if b, ok := c.Client.(protocols.Bounded); ok {
		return b.Bounds(dst)
	}
	return dst
}

type interceptingEnv struct {
	protocols.Env
	client *interceptedClient
}

func (e *interceptingEnv) Complete(c protocols.Completion) { e.client.onComplete(e.Now(), c) }

func (e *interceptingEnv) Sub(label string) protocols.Env {
	return &interceptingEnv{e.Env.Sub(label), e.client}
}

// Admit implements protocols.PeerEnv.
func (e *interceptingEnv) Admit(peers []protocols.Peer) { protocols.Admit(e.Env, peers) }

// QueueDelay implements protocols.QueueEnv.
func (e *interceptingEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}

// NewState implements protocols.StateEnv.
func (e *interceptingEnv) NewState() protocols.State { return protocols.NewState(e.Env) }

// TickClient returns the client through which the collector of clock readings submits clock ticks, one at a time. Each
// tick goes into the next request of any sender.
//
// The ticks have no separate protocol client, because such a client's requests would overlap with the senders'
// requests. A Backup instance counts such overlap as contention, so the replicas would never switch back to the Quorum
// protocol.
func (b *Batcher) TickClient() protocols.Client { return &tickClient{batcher: b} }

type tickClient struct {
	batcher *Batcher
	env     protocols.Env
}

func (c *tickClient) Start(env protocols.Env, _ protocols.Boot)                        { c.env = env }
func (*tickClient) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {}
func (*tickClient) Timeout(protocols.Timer)                                            {}

func (c *tickClient) Invoke(id uint64, op []byte) {
	c.batcher.addTick(Submission{Op: op, OnResult: func(result []byte, err error) {
		if err != nil { // retry: the collector needs the result, and a tick executes at most once
			c.Invoke(id, op)
			return
		}
		c.env.Complete(protocols.Completion{ID: id, Result: result})
	}})
	c.batcher.Flush(c.env.Now())
}
