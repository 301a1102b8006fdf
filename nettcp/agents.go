// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// AgentSpec describes an agent: an auxiliary node that runs in a replica's process.
type AgentSpec struct {
	// ID is the agent's id. Home(ID) must be this host's replica.
	ID protocols.NodeID
	// New creates the agent.
	New func() protocols.Node
	// Adversary, if set, makes the agent Byzantine.
	Adversary protocols.Adversary
}

// agent is an auxiliary node in a replica's process, with its own lane. It has no disk, so it always boots fresh.
type agent struct {
	spec AgentSpec
	lane *lane
	env  *env
}

// AddAgent adds an agent to the replica's process. It must be called before Start.
func (h *Host) AddAgent(spec AgentSpec) error {
	switch {
	case h.started:
		return fmt.Errorf("nettcp: agents must be added before Start")
	case spec.ID < protocols.FirstAgent || Home(spec.ID) != h.self.First:
		return fmt.Errorf("nettcp: agent %d does not belong to %s; its id must be %d plus a multiple of %d", spec.ID, h.self, protocols.FirstAgent+h.self.First, protocols.MaxReplicas)
	case spec.New == nil:
		return fmt.Errorf("nettcp: AgentSpec.New is missing")
	}
	for _, a := range h.agents {
		if a.spec.ID == spec.ID {
			return fmt.Errorf("nettcp: agent %d already exists", spec.ID)
		}
	}
	keys, err := h.newKeyRing()
	if err != nil {
		return err
	}
	a := &agent{spec: spec, lane: newLane(h, 0, spec.ID)}
	a.lane.node, a.lane.nodeLanes = spec.New(), []*lane{a.lane}
	a.env = newEnv(a.lane, 0, spec.ID, keys(spec.ID), "")
	a.lane.wrappedEnv = a.env
	if adversary := spec.Adversary; adversary != nil {
		a.lane.wrappedEnv, a.lane.node = adversary.Env(0, a.env), adversary.Node(0, a.lane.node)
	}
	h.agents = append(h.agents, a)
	h.lanes = append(h.lanes, a.lane)
	return nil
}

func (a *agent) start() {
	boot := incarnationAt(a.lane.h.wallClock())
	a.lane.push(queueLocal, item{kind: itemCall, call: func() { a.lane.node.Start(a.lane.wrappedEnv, boot) }})
	a.lane.h.spawn(a.lane.run)
}
