// SPDX-License-Identifier: Apache-2.0

package link

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// holdCheck is the interval at which a withheld result is reconsidered.
const holdCheck = 100 * time.Millisecond

// tickClient submits the collector's clock ticks, one at a time, and reports their latency. It delays the next tick by
// withholding the result of the last, so that each tick still carries fresh clock readings.
type tickClient struct {
	protocols.Client
	onLatency func(time.Duration)
	minPeriod func() time.Duration // may be nil
	env       protocols.Env
	invoked   protocols.Time
	result    protocols.Completion
}

// Start implements protocols.Node.
func (c *tickClient) Start(env protocols.Env, boot protocols.Boot) {
	c.env = env.Sub("pace")
	c.Client.Start(&tickEnv{env, c}, boot)
}

// Invoke implements protocols.Client.
func (c *tickClient) Invoke(id uint64, op []byte) {
	c.invoked = c.env.Now()
	c.Client.Invoke(id, op)
}

// Timeout implements protocols.Node.
func (c *tickClient) Timeout(t protocols.Timer) {
	if t.Path == c.env.Path() {
		c.release()
	} else {
		c.Client.Timeout(t)
	}
}

func (c *tickClient) release() {
	if c.minPeriod != nil && c.env.Now().Sub(c.invoked) < c.minPeriod() {
		c.env.SetTimer(holdCheck, 1, 0)
	} else {
		c.env.Complete(c.result)
	}
}

type tickEnv struct {
	protocols.Env
	client *tickClient
}

func (e *tickEnv) Complete(r protocols.Completion) {
	e.client.onLatency(e.Now().Sub(e.client.invoked))
	e.client.result = r
	e.client.release()
}

func (e *tickEnv) Sub(label string) protocols.Env { return &tickEnv{e.Env.Sub(label), e.client} }

// Admit implements protocols.PeerEnv.
func (e *tickEnv) Admit(peers []protocols.Peer) { protocols.Admit(e.Env, peers) }

// QueueDelay implements protocols.QueueEnv.
func (e *tickEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}

// NewState implements protocols.StateEnv.
func (e *tickEnv) NewState() protocols.State { return protocols.NewState(e.Env) }
