// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Replica is a node of a cluster whose members change: a member of the present epoch, one that was, or one that may become one. In each
// epoch it runs a replica of the protocol, if it is a member.
//
// Memory: besides that replica a link for every epoch that began, a vote and a draft of the present one, and maxLate clients.
type Replica struct {
	*system
	cfg   protocols.Config
	env   protocols.Env
	own   protocols.Env // of the messages of this package
	boot  protocols.Boot
	lanes int // of the node, of which this is the first

	links  []Link
	record *Record // of the present epoch
	sum    protocols.Digest
	goesOn bool // the present epoch begins here with the own state, which is news to nobody
	lost   bool // this node may have promised something that it does not know any more

	// The replica of the present epoch, nil if there is none, and its Env.
	inner  instance
	at     *place
	former *place // of the epoch before, while the log still has its records

	// How the present epoch ended here.
	end  *smr.End
	next *Record
	said *Handover
	// replays counts the ticks that the replica may take to come to an end again that an earlier life has signed.
	replays int
	// endSigned is true if an earlier incarnation signed the end. Unlike replays, it does not expire.
	endSigned bool
	// diverged is true once reportDivergence has been called in this epoch.
	diverged bool
	// votes of the members for the end, by rank.
	votes []*Handover
	late  []protocols.NodeID // clients whose requests the next epoch will answer

	draft   *drafted
	stale   bool // the log says lost, and that is over
	learns  bool // the replica of the protocol has said that it may not vote yet
	quiet   int  // ticks so far
	told    map[protocols.NodeID]telling
	budget  *budget.Budget // for the links that others ask for
	wait    time.Duration
	waiting protocols.TimerID
}

// Kinds of timer.
const timerTick uint32 = 0x0901

const (
	// tick is how long a replica waits at first before it says again, or asks again, what brings it into the next epoch; the wait
	// doubles up to slowTick.
	tick     = 100 * time.Millisecond
	slowTick = 2 * time.Second
	// quietTicks is after how many ticks a replica looks for links that somebody saved.
	quietTicks = 8
	// replayTicks is about a minute: for so long a replica prefers the state that its log leads to, over links that leave it without one.
	replayTicks = 32
	// draftTicks is about a minute: a draft that is not repeated for so long loses its prepared state.
	draftTicks = 32
	// maxLate bounds the clients that are told of the next epoch. Others find out when they ask again.
	maxLate = 4096
	// maxLinks bounds the links in a message.
	maxLinks = 64
	// maxTold bounds the nodes of which is remembered when they were told last.
	maxTold = 4096
)

var (
	_ protocols.Bounded = (*Replica)(nil)
	_ protocols.Queued  = (*Replica)(nil)
)

// Start implements protocols.Node.
func (x *Replica) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.own, x.boot = env, env.Sub(Path), boot
	x.told, x.budget = make(map[protocols.NodeID]telling), budget.New(x.own, 1, tick)
	x.enter(x.founding, x.founding.Digest(env.Auth()))
	x.lost = boot.Kind == protocols.Wiped
	for _, r := range boot.For(x.own.Path()).Records {
		if c, ok := r.Message.(*Chain); ok {
			x.lost = x.lost || c.Lost
			for i := len(x.links); i < len(c.Links); i++ {
				x.add(c.Links[i])
			}
		} else if _, ended := r.Message.(*Over); ended {
			x.replays, x.endSigned = replayTicks, true
		}
	}
	x.announce()
	if boot.Kind == protocols.Wiped {
		x.note() // also a later life has to know it when the others bring it into another epoch
	}
	forgetBefore(env, x.boot.Records, x.record.Epoch)
	x.resume()
	x.boot.Records = nil
	x.takeSaved()
	x.wait = tick
	x.arm()
	x.settle()
}

// enter makes a record that of the present epoch.
func (x *Replica) enter(r *Record, sum protocols.Digest) {
	x.record, x.sum = r, sum
	r.judgeBy(x.own.Auth())
	x.rosters.enter(r)
	x.votes, x.diverged = make([]*Handover, len(r.Members)), false
	x.end, x.next, x.said, x.draft, x.replays, x.endSigned = nil, nil, nil, nil, 0, false
}

// announce has the host know the present members.
func (x *Replica) announce() {
	protocols.Admit(x.env, present(x.record))
	x.enters(x.record, x.links)
}

// add appends a link that is good.
func (x *Replica) add(l Link) {
	x.links = append(x.links, l)
	r := &x.links[len(x.links)-1].Record
	x.enter(r, r.Digest(x.own.Auth()))
}

// rank of this node in the present epoch, -1 if it is no member.
func (x *Replica) rank() int { return x.record.rank(x.env.Self()) }

// resume goes on with what the log has of the present epoch.
func (x *Replica) resume() {
	if x.rank() < 0 {
		x.own.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Note: protocols.NoteNoMember})
		x.open(nil, x.boot)
		return
	}
	at := x.place()
	boot := x.boot
	known, state, own := false, x.record.Epoch == 0, false
	for _, r := range boot.Records {
		if belongs(r, x.record.Epoch) {
			// What others sent says nothing of votes: the log may have ended right behind it.
			known, state = known || !x.lost || r.Path != at.Path() || !smr.Given(r.Message), state || r.Path == at.Path() && smr.HoldsState(r.Message)
			own = own || r.Path != at.Path() || !smr.Given(r.Message)
			at.holds(inside(x.record.Epoch, r.Path))
		}
	}
	if !known && x.lost {
		boot.Kind = protocols.Wiped
	}
	x.start(at, boot, !state, nil)
	if x.end == nil && (!own || x.learns) { // the protocol keeps no log, so nothing leads to an end that an earlier life has signed
		x.replays = 0
	}
	if known && !x.learns && x.lanes == 1 { // it had recovered, and the log ended before that was noted
		x.recovered()
	}
}

// place makes the Env for the replica of the present epoch.
func (x *Replica) place() *place {
	return newPlace(within(x.env, x.record.Epoch), newTenure(x.record.Group(), x.observe))
}

// start starts the replica of the present epoch. A blank one has no state: it takes part at once, and gets the one that the epoch begins with, or a
// later one, from the other members. end is set if the replica continues from this incarnation's previous one.
func (x *Replica) start(at *place, boot protocols.Boot, blank bool, end *smr.End) {
	if x.record.Version > x.newest() {
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: x.record.Epoch, Note: fmt.Sprintf("the cluster speaks version %d since epoch %d, and this program speaks version %d at most: install the release that the others run", x.record.Version, x.record.Epoch, x.newest())})
		x.open(nil, boot)
		return
	}
	if x.opt.Supports != nil {
		if err := x.opt.Supports(x.record); err != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: x.record.Epoch, Note: err.Error()})
			x.open(nil, boot)
			return
		}
	}
	nodes := x.entry.NewReplica(x.config(&x.cfg, x.record, protocols.NodeID(x.rank())))
	if len(nodes) > x.lanes {
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: x.record.Epoch, Note: fmt.Sprintf("a replica has %d lanes since epoch %d, and this node has %d: start it with the options of the other members", len(nodes), x.record.Epoch, x.lanes)})
		x.open(nil, boot)
		return
	}
	inner, err := firstLane(nodes) // Of has checked the default options only
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: x.record.Epoch, Note: err.Error()})
		x.open(nil, boot)
		return
	}
	x.inner, x.at = inner, at
	changes := &smr.Changes{
		Epoch: x.record.Epoch, Own: x.record.encode(), Applied: (&Trail{links: x.links}).Begun(),
		Version:   x.record.Version,
		Judge:     x.judgeIn(x.record, x.sum),
		Previous:  x.previousEpoch(end),
		Ended:     func(e smr.End) { x.end = &e },
		EndSigned: x.endSigned,
		Late:      x.owe,
		Recovered: x.recovered,
	}
	changes.HasFollowers = x.opt.Readers != nil && len(x.opt.Readers(x.record)) > 0
	changes.LegacyBatchDigest = x.opt.LegacyBatchDigest && x.record.Version < Cofactored
	changes.LegacySnapshots = x.opt.LegacySnapshots && x.record.Version < adaptive
	if x.hasBlocks() && (x.entry.Finality == protocols.Speculative || x.record.Version >= bundling) {
		changes.NextBlock = func(next []byte) uint64 { return decodeRecord(next).blockLength(x.cfg.Options) }
	}
	if x.opt.Migrate != nil {
		changes.Migrate = func(app protocols.Application, next []byte) protocols.Application {
			return x.opt.Migrate(app, decodeRecord(next))
		}
	}
	if blank {
		changes.Missing = &smr.Missing{State: x.links[len(x.links)-1].State}
		for rank := range x.record.Members {
			if rank != x.rank() {
				changes.Missing.Holders = append(changes.Missing.Holders, rank)
			}
		}
	}
	inner.Follow(changes)
	x.own.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Note: protocols.NoteMember})
	if boot.Kind == protocols.Fresh { // which no replica says of itself
		x.own.Emit(protocols.Event{Kind: protocols.EventNewView, Peer: x.record.Members[0].ID})
	}
	x.open(nodes, boot)
	inner.Start(at, boot)
}

// judgeIn returns smr.Changes.Judge for the epoch of a record with this digest.
func (x *Replica) judgeIn(record *Record, sum protocols.Digest) func(op []byte) (answer, next []byte) {
	return func(op []byte) (answer, next []byte) {
		answer, r, _ := record.judge(sum, op, x.own.Auth(), x.entry.Replicas)
		if r != nil {
			next = r.encode()
		}
		return answer, next
	}
}

// previousEpoch returns smr.Changes.Previous.
func (x *Replica) previousEpoch(end *smr.End) *smr.PreviousEpoch {
	current, previous := x.record, x.founding
	if n := len(x.links); n == 0 {
		return nil
	} else if n > 1 {
		previous = &x.links[n-2].Record
	}
	return &smr.PreviousEpoch{
		NewApplication: x.config(&x.cfg, previous, protocols.Nobody).NewApplication,
		Judge:          x.judgeIn(previous, current.Former),
		End:            end,
		Continue: func(app protocols.Application) {
			if x.opt.Prepare != nil {
				x.opt.Prepare(app, current)
			}
		},
	}
}

// observe sees the events of the instance.
func (x *Replica) observe(ev *protocols.Event) bool {
	switch ev.Kind {
	case protocols.EventTransfer:
		if x.goesOn {
			x.goesOn = false
			return false
		}
	}
	x.learns = x.learns || ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteLearns
	if ev.Kind == protocols.EventProtocol && ev.Note == protocols.NoteRecovered {
		x.recovered()
	}
	return true
}

// recovered notes that the replica has nothing to learn. Nobody can make progress in an epoch that ended before a disk was lost, so
// this one began before or is the first after that.
func (x *Replica) recovered() {
	if x.lost {
		x.lost, x.stale = false, true
	}
}

// owe notes a client that waits for the next epoch.
func (x *Replica) owe(client protocols.NodeID) {
	if len(x.late) < maxLate && !slices.Contains(x.late, client) {
		x.late = append(x.late, client)
	}
}

// Receive implements protocols.Node.
func (x *Replica) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	defer x.settle()
	if n, ok := m.(*protocols.Notice); ok && e.Local {
		if x.inner != nil {
			own := *n
			if own.Peer = rankOf(x.at.tenure.group, n.Peer); own.Peer != protocols.Nobody {
				by := *e
				by.Path = x.at.Path()
				x.inner.Receive(&by, &own, v)
			}
		}
		return
	}
	if !e.Local && !x.accepts(e.From, m) {
		return
	}
	if e.Path == Path {
		x.receive(e.From, m)
		return
	}
	switch n := OfPath(e.Path); {
	case n != x.record.Epoch:
		if !e.Local {
			x.meet(e.From, n)
		}
	case x.inner != nil && v.Checked():
		if by, ok := x.at.envelope(e); ok || e.Local {
			x.inner.Receive(by, m, v)
		}
	}
}

// accepts makes the simulator as strict as TCP, where a replica with an unknown key can only exchange links.
func (x *Replica) accepts(from protocols.NodeID, m protocols.Message) bool {
	return x.isKnown(from) || m.Tag() == TagAsk || m.Tag() == TagLinks
}

func (x *Replica) isKnown(id protocols.NodeID) bool {
	return !id.IsReplica() || id < x.record.Next || x.draft != nil && x.draft.record.rank(id) >= 0
}

// receive handles the messages of this package.
func (x *Replica) receive(from protocols.NodeID, m protocols.Message) {
	switch m := m.(type) {
	case *Handover:
		x.onHandover(from, m)
	case *Links:
		x.onLinks(from, m)
	case *Ask:
		if x.isKnown(from) {
			x.bring(from, m.Epoch)
		} else {
			x.meet(from, m.Epoch)
		}
	case *Draft:
		x.onDraft(from, m)
	case *Hail:
		x.onHail(from, m)
	case *astray:
		for _, s := range m.nodes {
			if x.isKnown(s.node) {
				x.meet(s.node, s.epoch)
			}
		}
		x.own.Post(m.lane, new(heeded))
	}
}

// Timeout implements protocols.Node.
func (x *Replica) Timeout(t protocols.Timer) {
	defer x.settle()
	switch {
	case t.Path == Path:
		if t.Kind == timerTick {
			x.waiting = 0
			x.onTick()
		}
	case OfPath(t.Path) != x.record.Epoch: // of a replica that is gone
	case x.inner != nil:
		x.inner.Timeout(t)
	}
}

// settle does what the replica of the epoch has brought about, once it has returned.
func (x *Replica) settle() {
	if x.end != nil && x.said == nil && x.replays > 0 { // the links that had to wait for this end
		x.takeSaved()
	}
	if x.stale && x.said == nil && !x.endSigned { // otherwise the summary would take the word of the end with it
		x.stale = false
		x.own.Compact(&Chain{Links: x.links, Lost: x.lost})
	}
	if x.end != nil && x.said == nil {
		x.handOver()
	}
}

// note logs the links.
func (x *Replica) note() {
	if len(x.links) > 0 || x.lost {
		x.own.Compact(&Chain{Links: x.links, Lost: x.lost})
	}
}

// Bounds implements protocols.Bounded.
func (x *Replica) Bounds(dst []protocols.Bound) []protocols.Bound { return boundsOf(x.inner, dst) }

// Backlog implements protocols.Queued.
func (x *Replica) Backlog() int { return backlogOf(x.inner) }

// Executor returns the executor of the current epoch, or nil if this node is not a member.
func (x *Replica) Executor() *smr.Executor {
	if inner, ok := x.inner.(interface{ Executor() *smr.Executor }); ok {
		return inner.Executor()
	}
	return nil
}

// Links returns the links that this replica knows.
func (x *Replica) Links() []Link { return x.links }
