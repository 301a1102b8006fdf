// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
)

// TestBrokenProtocolsAreCaught runs protocols with injected bugs under the usual verifier, on every host. Porcupine
// must report each bug, whether or not other checks do.
func TestBrokenProtocolsAreCaught(t *testing.T) {
	for _, tc := range []struct {
		name      string
		injectBug func(e *protocols.Entry)
		run       func(c *cluster)
	}{
		{"one replica answers reads without the others", injectLocalReads, func(c *cluster) {
			behind := c.n - 1
			c.submitAndWait(1)
			c.partition(toNodeIDs(behind), c.allExcept(behind), false)
			c.submitAndWait(15) // keep the count low: each stale read adds a violation, and the checker lists at most 32
			c.heal()
		}},
		{"a request is executed twice", injectDoubleExecution, func(c *cluster) { c.submitAndWait(20) }},
	} {
		for _, h := range hosts {
			t.Run(tc.name+"/"+h.name, func(t *testing.T) {
				t.Parallel()
				e, err := run.Catalog().Registry.Lookup("pbft")
				require.NoError(t, err)
				broken := *e
				tc.injectBug(&broken)
				c := newCluster(t, &broken, spec{clients: 4, sharedRegisters: true, seed: 3}, h.on)
				c.start()
				tc.run(c)
				var details []string
				for _, v := range c.violations() {
					details = append(details, v.Detail)
				}
				require.Contains(t, strings.Join(details, "\n"), "porcupine: no order of the")
			})
		}
	}
}

// injectLocalReads injects a bug: replicas answer reads from their local state, and clients trust a single replica's
// reply.
func injectLocalReads(e *protocols.Entry) {
	newReplica, newClient := e.NewReplica, e.NewClient
	e.NewReplica = func(c *protocols.Config) []protocols.Node {
		x, own := &localReadReplica{}, *c
		own.NewApplication = func() protocols.Application {
			x.app = c.NewApplication()
			return x.app
		}
		x.Node = newReplica(&own)[0]
		return []protocols.Node{x}
	}
	e.NewClient = func(c *protocols.Config) protocols.Client {
		return &localReadClient{Client: newClient(c), cfg: c}
	}
}

type localReadReplica struct {
	protocols.Node
	app protocols.Application
	env protocols.Env
}

func isRead(op []byte) bool {
	in, err := kv.DecodeInput(op)
	return err == nil && in.Kind == kv.Get
}

func (x *localReadReplica) Start(env protocols.Env, boot protocols.Boot) {
	x.env = env
	x.Node.Start(env, boot)
}

func (x *localReadReplica) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if r, ok := m.(*protocols.Request); ok && isRead(r.Op) {
		x.env.Send(r.Client, &protocols.Reply{Client: r.Client, Timestamp: r.Timestamp, Replica: x.env.Self(), Result: x.app.Query(r.Op)})
		return
	}
	x.Node.Receive(e, m, v)
}

type localReadClient struct {
	protocols.Client
	cfg   *protocols.Config
	env   protocols.Env
	reads uint64
	id    uint64
}

func (x *localReadClient) Start(env protocols.Env, boot protocols.Boot) {
	x.env = env
	x.Client.Start(env, boot)
}

func (x *localReadClient) Invoke(id uint64, op []byte) {
	if !isRead(op) {
		x.Client.Invoke(id, op)
		return
	}
	x.reads++
	x.id = id
	r := &protocols.Request{Client: x.cfg.Self, Timestamp: 1<<62 + x.reads, Op: op}
	d := r.Digest(x.env.Auth())
	r.Auth = x.env.Auth().MACs(protocols.TagRequest, x.cfg.Replicas, d)
	x.env.Emit(protocols.Event{Kind: protocols.EventInvoked, Client: x.cfg.Self, Timestamp: r.Timestamp, Digest: d})
	x.env.Send(protocols.NodeID(int(x.cfg.Self)%x.cfg.N), r)
}

func (x *localReadClient) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if r, ok := m.(*protocols.Reply); ok && r.Timestamp == 1<<62+x.reads {
		x.env.Complete(protocols.Completion{ID: x.id, Result: r.Result})
		return
	}
	x.Client.Receive(e, m, v)
}

// injectDoubleExecution injects a bug: every compare-and-swap returns the result of executing it a second time.
func injectDoubleExecution(e *protocols.Entry) {
	newReplica := e.NewReplica
	e.NewReplica = func(c *protocols.Config) []protocols.Node {
		own := *c
		own.NewApplication = func() protocols.Application { return &doubleExecutingApp{c.NewApplication()} }
		return newReplica(&own)
	}
}

type doubleExecutingApp struct{ protocols.Application }

// Apply implements protocols.Application. The second execution does not increment the version.
func (a *doubleExecutingApp) Apply(op []byte, v protocols.Verify) []byte {
	result := a.Application.Apply(op, v)
	in, out, err := kv.Decode(op, result)
	if err != nil || in.Kind != kv.CAS || out.Status != kv.OK {
		return result
	}
	return append([]byte{byte(kv.Mismatch)}, op[len(op)-8:]...)
}
