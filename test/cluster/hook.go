// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Hook is called once per recipient for each message that a node sends. It returns the message to send instead, or nil
// to drop the message. Use a Hook in Setup.Liars or Setup.Taps.
type Hook func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage

// Env implements protocols.Adversary.
func (h Hook) Env(_ int, inner protocols.Env) protocols.Env { return hookedEnv{inner, h} }

// Node implements protocols.Adversary.
func (h Hook) Node(_ int, inner protocols.Node) protocols.Node { return inner }

type hookedEnv struct {
	protocols.Env
	hook Hook
}

func (e hookedEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	if m = e.hook(e.Env, to, m); m != nil {
		e.Env.Send(to, m)
	}
}

func (e hookedEnv) Multicast(to protocols.Group, m protocols.WireMessage) {
	for _, id := range to {
		if id != e.Self() {
			e.Send(id, m)
		}
	}
}

func (e hookedEnv) Sub(label string) protocols.Env { return hookedEnv{e.Env.Sub(label), e.hook} }

// QueueDelay implements protocols.QueueEnv.
func (e hookedEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}
