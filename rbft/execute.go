// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// execution executes what the master orders: it is the replica of a protocol whose orderer is
// on other lanes.
type execution struct {
	*smr.Replica
	*remote
	instances []*instance // for Follow, which runs before their lanes start
	voting    int         // instances that have posted able
	recovered bool        // one of them has recovered from a disk loss
}

// remote stands for the master instance. It puts bodies in the place of identifiers.
type remote struct {
	cfg   *protocols.Config
	env   protocols.Env
	shell smr.Shell
	every uint64 // slots between two checkpoints
	log   bool
	// unaware instances have not noted yet that the disk was lost; losses is where that is
	// written.
	unaware int
	losses  protocols.Env
	// replica is the shell, for what was executed.
	replica *smr.Replica
	changes *smr.Changes // nil where the members are fixed
	awaits  bool         // the state to begin with has yet to come
	over    bool         // a change of the members has been executed

	next   uint64 // slot that the shell gets next
	least  uint64 // lowest slot whose state is of use, where that is below next
	view   uint64
	queue  []*OrderedRecord // from next on, or with a gap before
	bodies map[Ident]*protocols.Request
	asked  uint64 // next, when bodies were asked for last
	timer  protocols.TimerID
	proven []stable // states that others vouch for, the last few

	given []executed // to the shell, and not known to be executed
	told  uint64
	saved uint64
}

const (
	timerBodies uint32 = 0x0530
	provenMax   int    = 16
)

func newExecution(c *protocols.Config) *execution {
	in := configure(c)
	oc := pbft.Configure(in)
	r := &remote{cfg: c, log: oc.Log, every: uint64(oc.Interval), bodies: make(map[Ident]*protocols.Request)}
	return &execution{
		remote: r,
		Replica: smr.NewReplica(c, r, smr.ReplicaOptions{
			Window: window, TransferTimeout: 2 * oc.Resend,
			SnapshotEvery: uint64(c.Options.Int("snapshot_every")), Block: uint64(c.Options.Int("block")),
			Certificates: c.Options.Int("certificates"),
		}),
	}
}

// Start implements protocols.Node.
func (x *execution) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.replica = env, x.Replica
	x.Replica.Start(env, boot)
	if boot.Kind != protocols.Fresh {
		x.recall(boot)
	}
	if boot.Kind != protocols.Fresh || x.changes != nil && len(x.changes.Own) > 0 {
		x.tellKnown()
	}
}

// recall decides for all instances whether the node remembers its promises. After a loss the first
// durable record makes the host take the log for whole. So a record of the loss comes before those of
// the instances, and stays until all of them have noted the loss.
func (x *execution) recall(boot protocols.Boot) {
	x.losses = x.env.Sub("loss")
	lost := boot.Kind == protocols.Wiped
	for _, r := range boot.For(x.losses.Path()).Records {
		if m, ok := r.Message.(*LossRecord); ok {
			lost = !m.Over
		}
	}
	if lost && x.log {
		x.losses.Compact(&LossRecord{})
		x.unaware = instances(x.cfg)
	}
	for k := range instances(x.cfg) {
		x.env.Post(laneInstances+k, &begin{lost})
	}
}

// tellKnown tells the other lanes what was executed, before anything that follows from it.
func (x *remote) tellKnown() {
	done := make(marks)
	x.replica.Executor().EachExecuted(func(k protocols.RequestKey) { done.add(k) })
	m := &known{done, x.told}
	x.env.Post(lanePropagation, m)
	x.env.Post(laneMonitor, m)
	for k := range instances(x.cfg) {
		x.env.Post(laneInstances+k, m)
	}
	place := &executed{slot: x.told}
	x.env.Post(lanePropagation, place)
	x.env.Post(laneMonitor, place)
}

// Receive implements protocols.Node.
func (x *execution) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *ready:
		for i, id := range m.idents {
			x.bodies[id] = m.requests[i]
			if x.over {
				x.changes.Late(id.Client)
			}
		}
		x.proceed()
	case *released:
		for _, id := range m.idents {
			delete(x.bodies, id)
		}
	case *repeat:
		x.Repeat(m.key)
	case *able:
		x.onAble(m)
	case *noted:
		if x.unaware--; x.unaware == 0 {
			x.losses.Compact(&LossRecord{Over: true})
		}
	case *delivered:
		x.onDelivered(m.OrderedRecord)
	case *stable:
		x.onStable(m)
	case *behind:
		x.least = m.wrong
		x.vouch(stable{m.slot, m.digest})
		if m.slot < x.next && m.wrong == 0 { // the state has been there
			x.env.Post(laneInstances, &reached{m.slot, m.digest, true})
			break
		}
		x.shell.Behind(m.slot, m.digest, m.holders)
	default:
		x.Replica.Receive(e, m, v)
		x.proceed()
	}
	x.report()
}

// onAble reports the recovery from a disk loss once all instances vote. The master does so only after a stable
// checkpoint, whose state the execution has reached.
func (x *execution) onAble(m *able) {
	x.recovered = x.recovered || m.recovered
	if x.voting++; x.voting != instances(x.cfg) {
		return
	}
	if x.recovered {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.told, Note: protocols.NoteRecovered})
	}
	if x.changes != nil {
		x.changes.Recovered()
	}
}

// Timeout implements protocols.Node.
func (x *execution) Timeout(t protocols.Timer) {
	if t.Kind == timerBodies && t.Path == x.env.Path() {
		stands := x.next == x.asked
		x.timer, x.asked = 0, x.next
		x.proceed()
		if stands && x.timer != 0 { // nobody may have the bodies any more, or the state to begin with
			x.env.Post(laneInstances, &stuck{x.next})
		}
	} else {
		x.Replica.Timeout(t)
	}
	x.report()
}

// report tells the other lanes how far the execution is.
func (x *execution) report() {
	done := x.next - 1 - uint64(x.Waiting())
	if done <= x.told {
		return
	}
	x.told = done
	var idents []Ident
	n := 0
	for ; n < len(x.given) && x.given[n].slot <= done; n++ {
		idents = append(idents, x.given[n].idents...)
	}
	x.given = append(x.given[:0], x.given[n:]...)
	m := &executed{done, idents}
	x.env.Post(lanePropagation, m)
	x.env.Post(laneMonitor, m)
}

func (r *remote) onDelivered(m *OrderedRecord) {
	if m.Slot < r.next || len(r.queue) > 0 && m.Slot <= r.queue[len(r.queue)-1].Slot {
		return
	}
	r.queue = append(r.queue, m)
	r.proceed()
}

// proceed hands to the shell what is complete, and asks for bodies that are missing.
func (r *remote) proceed() {
	if r.awaits {
		if len(r.queue) > 0 { // the others go on, and may have later states only
			r.ask()
		}
		return
	}
	for len(r.queue) > 0 && r.queue[0].Slot == r.next {
		m := r.queue[0]
		batch := make([]protocols.Request, 0, len(m.Idents))
		for _, id := range m.Idents {
			if b := r.bodies[id]; b != nil {
				batch = append(batch, *b)
			} else if r.executed(id) {
				batch = append(batch, id.request()) // is not executed again
			}
		}
		if len(batch) < len(m.Idents) {
			if r.replica.Waiting() == 0 { // otherwise they may be among what waits
				r.ask()
			}
			return
		}
		r.queue = r.queue[1:]
		for _, id := range m.Idents {
			delete(r.bodies, id)
		}
		r.view = m.View
		r.next++
		r.given = append(r.given, executed{m.Slot, m.Idents})
		r.shell.Deliver(m.Slot, m.View, m.Digest, batch)
		if m.Slot%r.every == 0 {
			r.shell.CheckpointDue(m.Slot)
		}
	}
}

func (r *remote) executed(id Ident) bool {
	_, _, done := r.replica.Executor().Lookup(id.key())
	return done
}

// ask asks for the bodies that the next slots lack, once in a while.
func (r *remote) ask() {
	if r.timer != 0 {
		return
	}
	var missing []Ident
	for _, m := range r.queue {
		for _, id := range m.Idents {
			if r.bodies[id] == nil && !r.executed(id) {
				missing = append(missing, id)
			}
		}
		if len(missing) >= propagateMax {
			break
		}
	}
	if len(missing) > 0 {
		r.env.Post(lanePropagation, &wanted{missing, true})
	}
	r.timer = r.env.SetTimer(r.cfg.Options.Duration("resend")/4, timerBodies, 0)
}

// onStable makes the state at a slot final, and fetches it if there is a gap before it.
func (r *remote) onStable(m *stable) {
	r.vouch(*m)
	if m.slot >= r.next && (len(r.queue) == 0 || r.queue[0].Slot > r.next) {
		all := make([]int, r.cfg.N)
		for i := range all {
			all[i] = i
		}
		r.shell.Behind(m.slot, m.digest, all)
		return
	}
	if r.shell.Stable(m.slot, m.digest) && m.slot > r.saved {
		r.save(m.slot)
	}
	r.env.Post(lanePropagation, &stable{m.slot, m.digest})
}

func (r *remote) save(slot uint64) {
	r.saved = slot
	r.env.Post(laneInstances, &saved{slot})
	r.env.Post(lanePropagation, &saved{slot})
}

func (r *remote) vouch(s stable) {
	if !slices.Contains(r.proven, s) {
		if len(r.proven) == provenMax {
			r.proven = r.proven[1:]
		}
		r.proven = append(r.proven, s)
	}
}

// Begin implements smr.Orderer.
func (r *remote) Begin(shell smr.Shell, slot uint64, _ protocols.Digest) {
	r.shell, r.next, r.told, r.saved = shell, slot+1, slot, slot
}

// Start implements protocols.Node: the instance starts by itself.
func (r *remote) Start(protocols.Env, protocols.Boot) {}

// Receive implements protocols.Node: notices of lost messages concern the instances and the propagation.
func (r *remote) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if n, ok := m.(*protocols.Notice); ok {
		for k := range instances(r.cfg) {
			r.env.Post(laneInstances+k, n)
		}
		r.env.Post(lanePropagation, n)
	}
}

// Timeout implements protocols.Node.
func (r *remote) Timeout(protocols.Timer) {}

// Submit implements smr.Orderer; requests come by PROPAGATE.
func (r *remote) Submit(*protocols.Request) {}

// Pending implements smr.Orderer.
func (r *remote) Pending(protocols.RequestKey) *protocols.Request { return nil }

// Recheck implements smr.Orderer.
func (r *remote) Recheck() {}

// Checkpoint implements smr.Orderer.
func (r *remote) Checkpoint(slot uint64, digest protocols.Digest) {
	r.env.Post(laneInstances, &reached{slot, digest, false})
}

// Vouched implements smr.Orderer.
func (r *remote) Vouched(slot uint64, digest protocols.Digest) bool {
	return slices.Contains(r.proven, stable{slot, digest})
}

// Least implements smr.Orderer.
func (r *remote) Least() uint64 {
	if r.awaits {
		return 0
	}
	if r.least > 0 && r.least < r.next {
		return r.least
	}
	return r.next
}

// Jump implements smr.Orderer: the state came from others, and is durable.
func (r *remote) Jump(slot uint64, digest protocols.Digest) {
	r.next, r.least, r.told, r.awaits = slot+1, 0, slot, false
	r.given = r.given[:0]
	for len(r.queue) > 0 && r.queue[0].Slot <= slot {
		r.queue = r.queue[1:]
	}
	r.tellKnown()
	if slot > 0 { // otherwise it is the state to begin with, which is no checkpoint of the master
		r.env.Post(laneInstances, &reached{slot, digest, true})
		r.save(slot)
	}
	r.proceed()
}

// View implements smr.Orderer.
func (r *remote) View() uint64 { return r.view }

// Primary implements smr.Orderer.
func (r *remote) Primary() protocols.NodeID { return primary(r.cfg, 0, r.view) }
