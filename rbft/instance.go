// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// instance is one of the f+1 instances of PBFT at this node: an orderer of identifiers, and its
// shell. Number 0 is the master, whose order is executed; of the others a checkpoint is the
// digest of their order.
type instance struct {
	cfg     *protocols.Config
	number  int
	orderer *pbft.Orderer
	env     protocols.Env
	inner   string // path of the orderer
	log     bool
	boot    protocols.Boot // until begun
	begun   bool
	learns  bool                // the orderer has said that it may not vote yet
	early   []protocols.Message // posts that came before
	every   uint64              // slots between two checkpoints
	resend  time.Duration

	held map[protocols.RequestKey][]Ident // f+1 copies are here, and it is not ordered yet
	done marks
	// recent has the batches above the last stable checkpoint. view indexes recent[:indexed]; it is filled on demand,
	// because a request is rarely proposed twice.
	indexed int
	view    map[Ident]uint64
	recent  []*OrderedRecord

	place   PlaceRecord // the last stable slot, and what the execution's saved state lacks
	chain   protocols.Digest
	last    uint64  // slot delivered
	missing []Ident // proposed, and not held
	timer   protocols.TimerID
}

const timerMissing uint32 = 0x0520

// missingMax bounds what an instance asks for at a time.
const missingMax = 4096

func newInstance(c *protocols.Config, number int) *instance {
	oc := orderer(c, number)
	return &instance{
		cfg: c, number: number, orderer: pbft.NewOrderer(oc), log: oc.Log, every: uint64(oc.Interval), resend: oc.Resend,
		held: make(map[protocols.RequestKey][]Ident), done: make(marks), view: make(map[Ident]uint64),
	}
}

// Backlog implements protocols.Queued. What the master orders is executed; the other instances order the same requests.
func (x *instance) Backlog() int {
	if x.number > 0 {
		return 0
	}
	return len(x.held)
}

// primary is the node that leads an instance in a view: no node leads two.
func primary(c *protocols.Config, instance int, view uint64) protocols.NodeID {
	return protocols.NodeID((view%uint64(c.N) + uint64(instance)) % uint64(c.N))
}

// Start implements protocols.Node. After a restart the execution says how to go on: a disk is
// lost for all instances or for none.
func (x *instance) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.boot = env, boot
	if boot.Kind == protocols.Fresh {
		x.begin(false)
	}
}

// begin takes up the log. What that holds of the master's order goes to the execution, which
// knows what it has executed.
func (x *instance) begin(lost bool) {
	env, boot := x.env, x.boot
	x.boot = protocols.Boot{}
	if lost {
		boot.Kind, boot.Records = protocols.Wiped, nil
	}
	for _, r := range boot.For(env.Path()).Records {
		switch m := r.Message.(type) {
		case *PlaceRecord:
			x.place.Slot, x.place.Digest = m.Slot, m.Digest
			if len(m.Ordered) > 0 {
				x.place.Ordered = m.Ordered
			}
		case *OrderedRecord:
			x.place.Ordered = append(x.place.Ordered, *m)
		}
	}
	x.chain, x.last = x.place.Digest, x.place.Slot
	x.place.Ordered = x.before(x.place.Slot)
	for _, m := range x.place.Ordered {
		x.env.Post(laneExecution, &delivered{&m})
	}
	if x.place.Slot > 0 && x.number == 0 {
		x.env.Post(laneExecution, &stable{x.place.Slot, x.place.Digest})
	}
	x.orderer.Begin(x, x.place.Slot, x.place.Digest)
	sub := env.Sub(label(x.number))
	x.inner = sub.Path()
	x.orderer.Start(watched{sub, x}, boot.For(x.inner))
	x.begun = true
	if lost {
		x.env.Post(laneExecution, &noted{x.number})
	}
	if boot.Kind != protocols.Fresh && !x.learns {
		x.env.Post(laneExecution, &able{})
	}
	x.tell(x.orderer.View(), true)
	for _, m := range x.early {
		x.receive(m)
	}
	x.early = nil
}

// before returns a record of each slot up to one: the log may hold what a life before has
// delivered again, and the orderer delivers the rest anew.
func (x *instance) before(slot uint64) []OrderedRecord {
	list := slices.DeleteFunc(x.place.Ordered, func(m OrderedRecord) bool { return m.Slot > slot })
	slices.SortStableFunc(list, func(a, b OrderedRecord) int { return cmp.Compare(a.Slot, b.Slot) })
	return slices.CompactFunc(list, func(a, b OrderedRecord) bool { return a.Slot == b.Slot })
}

// Receive implements protocols.Node.
func (x *instance) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch b, ok := m.(*begin); {
	case ok && e.Local:
		x.begin(b.lost)
	case !x.begun: // what other nodes say now is lost, as if it had come a moment earlier
		if e.Local {
			x.early = append(x.early, m)
		}
	case e.Path == x.inner:
		if identifiers(m) {
			x.orderer.Receive(e, m, v)
		}
	case e.Path == x.env.Path() && e.Local:
		x.receive(m)
	}
}

// identifiers reports whether all requests in a message are identifiers. With bodies a faulty
// primary could fill the memory of all nodes.
func identifiers(m protocols.Message) bool {
	var list []protocols.Request
	switch m := m.(type) {
	case *pbft.PrePrepare:
		list = m.Requests
	case *pbft.Batch:
		list = m.Requests
	}
	return !slices.ContainsFunc(list, func(r protocols.Request) bool {
		return len(r.Op)+len(r.Auth) > 0 || len(r.Ident) != protocols.DigestSize
	})
}

// receive handles what other lanes say.
func (x *instance) receive(m protocols.Message) {
	switch m := m.(type) {
	case *dispatched:
		x.onDispatched(m)
	case *released:
		for _, id := range m.idents {
			x.done.add(id.key())
			delete(x.held, id.key())
		}
	case *known:
		x.done.merge(m.done)
	case *leave:
		x.orderer.Leave(m.view)
	case *reached:
		x.onReached(m)
	case *stuck:
		if c, holders := x.orderer.Proven(m.slot); c.Seq > 0 {
			x.env.Post(laneExecution, &behind{slot: c.Seq, digest: c.Digest, holders: holders})
		}
	case *saved:
		x.onSaved(m.slot)
	case *jump:
		x.jump(m.slot, m.digest)
	case *protocols.Notice:
		x.orderer.Receive(&protocols.Envelope{Local: true}, m, protocols.Verdicts{})
	}
}

// Timeout implements protocols.Node.
func (x *instance) Timeout(t protocols.Timer) {
	if t.Path == x.inner {
		x.orderer.Timeout(t)
		return
	}
	x.timer = 0
	missing := x.missing[:0]
	for _, id := range x.missing {
		if !x.holds(id) && !x.done.has(id.key()) {
			missing = append(missing, id)
		}
	}
	if x.missing = nil; len(missing) > 0 {
		x.env.Post(lanePropagation, &wanted{idents: missing})
		x.orderer.Recheck() // notes what is missing still
	}
}

func (x *instance) onDispatched(m *dispatched) {
	for i := range m.idents {
		k := m.idents[i].key()
		held := x.held[k]
		if x.done.has(k) || slices.Contains(held, m.idents[i]) {
			continue
		}
		x.held[k] = append(m.idents[i:i+1:i+1], held...) // copies only if the client has signed several bodies
		x.orderer.Submit(&m.requests[i])
	}
	x.orderer.Recheck()
}

func (x *instance) holds(id Ident) bool { return slices.Contains(x.held[id.key()], id) }

// Ready implements smr.Shell: PREPARE waits for f+1 copies of the request at this node
// (step 4). What was ordered in an earlier view may come again, by a new primary that lags, and
// needs no body: it is not executed again. In one view it comes once.
func (x *instance) Ready(r *protocols.Request, _ bool) bool {
	if len(r.Ident) != protocols.DigestSize || len(r.Op) != 0 || !r.Client.IsClient() {
		return false
	}
	id := Ident{r.Client, r.Timestamp, protocols.Digest(r.Ident)}
	if x.done.has(id.key()) {
		return !x.orderedIn(x.orderer.View(), id)
	}
	if x.holds(id) {
		return true
	}
	if len(x.missing) < missingMax && !slices.Contains(x.missing, id) {
		x.missing = append(x.missing, id)
	}
	if x.timer == 0 {
		x.timer = x.env.SetTimer(x.resend, timerMissing, 0)
	}
	return false
}

// orderedIn reports whether a request above the last stable checkpoint was last ordered in this view.
func (x *instance) orderedIn(view uint64, id Ident) bool {
	for _, m := range x.recent[x.indexed:] {
		for _, id := range m.Idents {
			x.view[id] = m.View
		}
	}
	x.indexed = len(x.recent)
	last, ordered := x.view[id]
	return ordered && last == view
}

// Accepted implements smr.Shell.
func (x *instance) Accepted(uint64, protocols.Digest, []protocols.Request) {}

// Deliver implements smr.Shell: the batch is counted, and executed if this is the master.
func (x *instance) Deliver(slot, view uint64, digest protocols.Digest, batch []protocols.Request) {
	x.last = slot
	m := &OrderedRecord{Slot: slot, View: view, Digest: digest, Idents: make([]Ident, 0, len(batch))}
	for i := range batch {
		r := &batch[i]
		id := Ident{r.Client, r.Timestamp, r.Known(x.env.Auth())}
		m.Idents = append(m.Idents, id)
		x.done.add(id.key())
		delete(x.held, id.key())
	}
	x.recent = append(x.recent, m)
	x.env.Post(laneMonitor, &ordered{x.number, slot, m.Idents})
	if x.number > 0 {
		x.chain = x.env.Auth().Digest(append(append(make([]byte, 0, 2*len(digest)), x.chain[:]...), digest[:]...))
		return
	}
	if x.log {
		x.env.LogLazily(m)
	}
	x.place.Ordered = append(x.place.Ordered, *m)
	x.env.Post(laneExecution, &delivered{m})
}

// CheckpointDue implements smr.Shell. The master's answer comes from the execution.
func (x *instance) CheckpointDue(slot uint64) {
	if x.number > 0 {
		x.orderer.Checkpoint(slot, x.chain)
	}
}

// onReached hears how far the execution is.
func (x *instance) onReached(m *reached) {
	if m.moved && m.slot >= x.orderer.Least() {
		x.jump(m.slot, m.digest)
		return
	}
	x.orderer.Checkpoint(m.slot, m.digest)
}

// Stable implements smr.Shell. What the instance had to do up to this slot is to order, and
// that is in the log.
func (x *instance) Stable(slot uint64, digest protocols.Digest) bool {
	x.settle(slot, digest)
	if x.number == 0 {
		x.env.Post(laneExecution, &stable{slot, digest})
	}
	return true
}

func (x *instance) settle(slot uint64, digest protocols.Digest) {
	n := 0
	for n < len(x.recent) && x.recent[n].Slot <= slot {
		n++
	}
	clear(x.view)
	x.indexed = 0
	x.recent = append(x.recent[:0], x.recent[n:]...)
	x.place.Slot, x.place.Digest = slot, digest
	if !x.log {
		return
	}
	rec := &PlaceRecord{Slot: slot, Digest: digest}
	if x.number == 0 {
		x.env.LogLazily(rec)
	} else {
		x.env.Compact(rec)
	}
}

// onSaved forgets what a durable state of the service covers.
func (x *instance) onSaved(slot uint64) {
	n := 0
	for n < len(x.place.Ordered) && x.place.Ordered[n].Slot <= slot {
		n++
	}
	x.place.Ordered = append(make([]OrderedRecord, 0, len(x.place.Ordered)-n), x.place.Ordered[n:]...)
	if x.log {
		rec := x.place
		x.env.Compact(&rec)
	}
}

// Save implements smr.Shell.
func (x *instance) Save(slot uint64) bool { return slot <= x.place.Slot }

// Behind implements smr.Shell: the master needs the state, a backup nothing but its place.
func (x *instance) Behind(slot uint64, digest protocols.Digest, holders []int) {
	if x.number == 0 {
		m := &behind{slot: slot, digest: digest, holders: slices.Clone(holders)}
		if least := x.orderer.Least(); least <= x.last {
			m.wrong = least
		}
		x.env.Post(laneExecution, m)
		return
	}
	x.env.Post(laneInstances+x.number, &jump{slot, digest})
}

func (x *instance) jump(slot uint64, digest protocols.Digest) {
	if slot < x.orderer.Least() {
		return
	}
	x.chain, x.last = digest, slot
	if x.number == 0 {
		x.place.Ordered = slices.DeleteFunc(x.place.Ordered, func(m OrderedRecord) bool { return m.Slot <= slot })
	}
	x.settle(slot, digest)
	x.orderer.Jump(slot, digest)
}

// Done implements smr.Shell.
func (x *instance) Done(k protocols.RequestKey) bool { return x.done.has(k) }

// MayPropose implements smr.Shell: the node has checked the signature.
func (x *instance) MayPropose(*protocols.Request) bool { return true }

// Abandoned implements smr.Shell.
func (x *instance) Abandoned([]protocols.Request) {}

// tell says in which view the orderer is.
func (x *instance) tell(view uint64, active bool) {
	x.env.Post(laneMonitor, &entered{x.number, view, active})
}

// watched is the environment of the orderer; the monitor has to know of its views.
type watched struct {
	protocols.Env
	x *instance
}

// Emit implements protocols.Env.
func (w watched) Emit(ev protocols.Event) {
	if ev.Note == protocols.NoteRecovered { // the execution reports it for the whole node
		w.x.env.Post(laneExecution, &able{recovered: true})
		return
	}
	if ev.Kind == protocols.EventNewView || ev.Kind == protocols.EventViewChange {
		ev.Index = uint64(w.x.number)
	}
	w.Env.Emit(ev)
	switch ev.Kind {
	case protocols.EventViewChange:
		if ev.Note == protocols.NoteLearns {
			w.x.learns = true
			break // that changes nothing for the other instances
		}
		w.x.tell(ev.View, false)
	case protocols.EventNewView:
		w.x.tell(ev.View, true)
	case protocols.EventSuspect:
		if ev.Note == protocols.NoteLost {
			w.x.env.Post(laneMonitor, &lostPrimary{w.x.number, ev.View})
		}
	}
}

// Points implements protocols.PointEnv.
func (w watched) Points() *protocols.Points { return protocols.PointsOf(w.Env) }

// NewState implements protocols.StateEnv.
func (w watched) NewState() protocols.State { return protocols.NewState(w.Env) }

// QueueDelay implements protocols.QueueEnv.
func (w watched) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(w.Env, to)
}
