// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/consensus/mutation"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Limits on the work of restartChecker.
const (
	maxRebuildsPerReplica = 150 // a replica is rebuilt after every handler call, up to this many times
	maxInboxMessages      = 24  // recent messages that a rebuilt replica may receive again
	timersPerRebuild      = 24  // timers that fire in a rebuilt replica
)

func (*Space) enableRestartCheck(f *faultDraw) {
	f.s.Checks.Restarts, f.s.Workload.ReplyBytes = !f.volatile, 0
}

// restartChecker implements the scenario key checks.restarts. After each call of a replica's handler, the checker
// starts a copy of the replica from the durable log, outside the simulation, and tries to make the copy contradict the
// original. To that end, the checker fires the copy's timers and redelivers recent messages in a different order,
// mutating the messages of one Byzantine sender.
type restartChecker struct {
	x            *simulation
	random       *rand.Rand
	replicas     []replicaHistory
	rebuildCount int
	violations   []protocols.Violation
}

type replicaHistory struct {
	rebuildCount int
	inbox, sent  []netsim.Transit
}

func newRestartChecker(x *simulation) *restartChecker {
	return &restartChecker{x: x, random: rand.New(rand.NewPCG(uint64(x.s.Seed), hashString("restarts"))), replicas: make([]replicaHistory, x.s.N)}
}

// Sent implements protocols.SendObserver.
func (r *restartChecker) Sent(_ protocols.Time, node protocols.NodeID, path string, mt *protocols.MessageType, m protocols.WireMessage) {
	if node.IsReplica() && r.replicas[node].rebuildCount < maxRebuildsPerReplica {
		r.replicas[node].sent = append(r.replicas[node].sent, netsim.Transit{Path: path, Type: mt, Message: m})
	}
}

// Observe implements protocols.Observer.
func (*restartChecker) Observe(protocols.Time, protocols.NodeID, *protocols.Event) {}

// Finish implements protocols.Observer.
func (r *restartChecker) Finish(protocols.Time) []protocols.Violation { return r.violations }

// onStep implements netsim.Config.OnStep. It rebuilds the replica that has just run a handler, and checks the copy.
func (r *restartChecker) onStep(t netsim.Transit) {
	if !t.To.IsReplica() || !r.x.Correct(t.To) || len(r.violations) > 0 {
		return
	}
	h := &r.replicas[t.To]
	if t.Message != nil {
		h.inbox = append(h.inbox[max(0, len(h.inbox)+1-maxInboxMessages):], t)
	}
	if len(h.sent) == 0 || h.rebuildCount >= maxRebuildsPerReplica {
		return
	}
	h.rebuildCount++
	r.rebuildCount++
	if invariant, detail := r.rebuild(t.To, t.At, h); detail != "" {
		r.violations = []protocols.Violation{{Invariant: invariant, At: t.At, Node: t.To, Detail: "if it restarts from its log here, it " + detail}}
	}
}

// rebuild returns the invariant that a copy of the replica violates, or "".
func (r *restartChecker) rebuild(id protocols.NodeID, at protocols.Time, h *replicaHistory) (invariant, detail string) {
	boots, err := r.x.Sim.Boots(id)
	if err != nil {
		return "contract", "fails: " + err.Error()
	}
	config, table := r.x.Config, r.x.Kernel.Table
	config.Self = id
	c := scripted.Start(r.x.Entry.NewReplica(&config), boots, at, netsim.KeysOf(&r.x.Kernel, id), table, config.N)
	inputs := r.feedInputs(c, h)

	checker := observe.New(observe.Config{N: config.N, Table: table})
	for _, p := range h.sent {
		checker.Sent(at, id, p.Path, p.Type, p.Message)
	}
	for _, lane := range c.Hosts {
		if i := slices.IndexFunc(lane.Events, func(ev protocols.Event) bool { return ev.Kind == protocols.EventUnfit }); i >= 0 {
			return "contract", "cannot recover: " + lane.Events[i].Note
		}
		for _, s := range lane.Sends {
			checker.Sent(at, id, s.Path, table.Lookup(s.Message.Tag()), s.Message)
		}
	}
	if found := checker.Finish(at); len(found) > 0 {
		return found[0].Invariant, found[0].Detail + " (input after the restart: " + strings.Join(inputs, ", ") + ")"
	}
	return "", ""
}

// feedInputs feeds timeouts and messages to a rebuilt replica, and returns a description of these inputs.
func (r *restartChecker) feedInputs(c *scripted.Replica, h *replicaHistory) (inputs []string) {
	timeouts := func() {
		for range timersPerRebuild {
			c.FireTimer()
		}
		inputs = append(inputs, "timeouts")
	}
	if r.random.IntN(4) == 0 {
		timeouts()
	}
	byzantine := protocols.Nobody
	if r.x.Entry.FaultModel != protocols.Crash && len(r.x.s.Adversaries) == 0 {
		byzantine = protocols.NodeID(r.random.IntN(r.x.s.N))
	}
	for _, i := range r.random.Perm(len(h.inbox))[:r.random.IntN(len(h.inbox)+1)] {
		t := h.inbox[i]
		input := t.Type.Name + " from " + t.From.Name()
		if t.From == byzantine {
			t.Message, input = r.mutate(t), "altered "+input
		}
		if t.Message != nil {
			c.Deliver(t.From, t.Path, t.Message)
			inputs = append(inputs, input)
		}
	}
	timeouts()
	return inputs
}

// mutate returns a mutant of a message, authenticated with the sender's keys, or nil.
func (r *restartChecker) mutate(t netsim.Transit) protocols.WireMessage {
	keys := netsim.KeysOf(&r.x.Kernel, t.From)
	sender := &mutation.Accomplices{
		Nodes: protocols.Group{t.From},
		Auth:  func(_ protocols.NodeID, path string) protocols.Auth { return auth.New(keys, path, nil) },
	}
	mutator := mutation.New(r.x.Kernel.Table, r.x.Config.Replicas, sender)
	original := mutation.Original{Message: t.Message, From: t.From, To: protocols.Group{t.To}, Path: t.Path, Hasher: keys}
	if declared := t.Type.Mutations; len(declared) > 0 && r.random.IntN(2) == 0 {
		return mutator.Renew(original, declared[r.random.IntN(len(declared))].Apply(t.Message, r.random))
	}
	return mutator.Mutate(original, mutation.Content, r.random.Uint64())
}
