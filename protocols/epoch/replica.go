// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Replica is a node of a cluster whose members change: a member of the present epoch, one that was, or one that may become one. In each
// epoch it runs a replica of the protocol, if it is a member.
//
// Memory: besides that replica a link for every epoch that began, a vote and a draft of the present one, and maxLate clients.
type Replica struct {
	*system
	cfg  protocols.Config
	env  protocols.Env
	own  protocols.Env // of the messages of this package
	boot protocols.Boot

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
	// votes of the members for the end, by rank.
	votes []*Handover
	late  []protocols.NodeID // clients whose requests the next epoch will answer

	draft   *drafted
	stale   bool // the log says lost, and that is over
	learns  bool // the replica of the protocol has said that it may not vote yet
	quiet   int  // ticks without anything to repeat
	told    map[protocols.NodeID]telling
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
	x.told = make(map[protocols.NodeID]telling)
	x.enter(x.founding, x.founding.Digest(env.Auth()))
	x.lost = boot.Kind == protocols.Wiped
	for _, r := range boot.For(x.own.Path()).Records {
		if c, ok := r.Message.(*Chain); ok {
			x.lost = x.lost || c.Lost
			for i := len(x.links); i < len(c.Links); i++ {
				x.add(c.Links[i])
			}
		}
	}
	x.announce()
	if boot.Kind == protocols.Wiped {
		x.note() // also a later life has to know it when the others bring it into another epoch
	}
	x.clear()
	x.resume()
	x.boot.Records = nil
	if known := x.known(); len(known) > len(x.links) {
		x.onLinks(env.Self(), &Links{Links: known})
	}
	x.wait = tick
	x.arm()
	x.settle()
}

// enter makes a record that of the present epoch.
func (x *Replica) enter(r *Record, sum protocols.Digest) {
	x.record, x.sum = r, sum
	x.rosters.enter(r)
	x.votes = make([]*Handover, len(r.Members))
	x.end, x.next, x.said, x.draft = nil, nil, nil, nil
}

// announce has the host know the present members.
func (x *Replica) announce() {
	protocols.Admit(x.env, peersOf(x.record))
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

// clear removes from the log what an earlier life could not remove any more: records of epochs that are over.
func (x *Replica) clear() {
	held := make(map[string]bool)
	var paths []string
	for _, r := range x.boot.Records {
		if r.Path == Path || epochOf(r.Path) >= x.record.Epoch {
			continue
		}
		if _, seen := held[r.Path]; !seen {
			paths = append(paths, r.Path)
		}
		_, over := r.Message.(*Over)
		held[r.Path] = !over
	}
	for _, path := range paths {
		if !held[path] {
			continue
		}
		env := x.env
		for label := range strings.SplitSeq(path, "/") {
			if label != "" {
				env = env.Sub(label)
			}
		}
		env.Compact(new(Over))
	}
}

// resume goes on with what the log has of the present epoch.
func (x *Replica) resume() {
	if x.rank() < 0 {
		x.own.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Note: protocols.NoteNoMember})
		return
	}
	inner, at := x.instance()
	boot := x.boot
	known, state := false, x.record.Epoch == 0
	for _, r := range boot.Records {
		if _, over := r.Message.(*Over); !over && r.Path != Path && epochOf(r.Path) == x.record.Epoch {
			// What others sent says nothing of votes: the log may have ended right behind it.
			known, state = known || !x.lost || r.Path != at.Path() || !smr.Given(r.Message), state || r.Path == at.Path() && smr.HoldsState(r.Message)
			at.holds(inside(x.record.Epoch, r.Path))
		}
	}
	if !known && x.lost {
		boot.Kind = protocols.Wiped
	}
	x.start(inner, at, boot, !state)
	if x.lost && known && !x.learns { // it had recovered, and the log ended before that was noted
		x.lost, x.stale = false, true
	}
}

// instance makes the replica of the present epoch.
func (x *Replica) instance() (instance, *place) {
	t := newTenure(x.record.Group(), x.observe)
	env := x.env
	if l := label(x.record.Epoch); l != "" {
		env = env.Sub(l)
	}
	c := x.config(&x.cfg, x.record, protocols.NodeID(x.rank()))
	return x.entry.NewReplica(c)[0].(instance), newPlace(env, t)
}

// start starts the replica of the present epoch. A blank one has no state: it takes part at once, and gets the one that the epoch begins with, or a
// later one, from the other members.
func (x *Replica) start(inner instance, at *place, boot protocols.Boot, blank bool) {
	if x.record.Version > x.newest() {
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: x.record.Epoch, Note: fmt.Sprintf("the cluster speaks version %d since epoch %d, and this program speaks version %d at most: install the release that the others run", x.record.Version, x.record.Epoch, x.newest())})
		return
	}
	x.inner, x.at = inner, at
	changes := &smr.Changes{
		Own: x.record.encode(),
		Judge: func(op []byte) (answer, next []byte) {
			answer, r, _ := x.record.judge(x.sum, op, x.own.Auth(), x.entry.Replicas)
			if r != nil {
				next = r.encode()
			}
			return answer, next
		},
		Ended: func(e smr.End) { x.end = &e },
		Late:  x.owe,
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
	inner.Start(at, boot)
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
	if ev.Kind == protocols.EventProtocol && ev.Note == protocols.NoteRecovered && x.lost {
		// Nobody can make progress in an epoch that ended before the disk was lost, so this one began before or is the first after that.
		x.lost, x.stale = false, true
	}
	return true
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
	if e.Path == Path {
		x.receive(e.From, m)
		return
	}
	switch n := epochOf(e.Path); {
	case n < x.record.Epoch:
		if !e.Local {
			x.bring(e.From, n)
		}
	case n > x.record.Epoch:
		x.ask(e.From)
	case x.inner != nil && v.Checked():
		if by, ok := x.at.envelope(e); ok || e.Local {
			x.inner.Receive(by, m, v)
		}
	}
}

// receive handles the messages of this package.
func (x *Replica) receive(from protocols.NodeID, m protocols.Message) {
	switch m := m.(type) {
	case *Handover:
		x.onHandover(from, m)
	case *Links:
		x.onLinks(from, m)
	case *Ask:
		x.bring(from, m.Epoch)
	case *Draft:
		x.onDraft(from, m)
	case *Hail:
		x.onHail(from, m)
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
	case epochOf(t.Path) != x.record.Epoch: // of a replica that is gone
	case x.inner != nil:
		x.inner.Timeout(t)
	}
}

// settle does what the replica of the epoch has brought about, once it has returned.
func (x *Replica) settle() {
	if x.stale {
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

// handOver tells the others how the epoch ended here.
func (x *Replica) handOver() {
	auth := x.own.Auth()
	x.next = new(Record)
	if _, err := x.next.UnmarshalMsg(x.end.Next); err != nil {
		panic("epoch: the record in the state does not decode: " + err.Error()) // the replica itself has judged it, or enough others
	}
	m := &Handover{Epoch: x.record.Epoch, Applied: x.end.Applied, State: x.end.Digest, Next: x.next.Digest(auth)}
	m.Signature = auth.Sign(TagHandover, m.digest(auth))
	x.said, x.votes[x.rank()] = m, m
	x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Index: m.Applied, Note: NoteEnded})
	// A quorum that says so ends the epoch for all, and then nobody decides the last request once more for whoever forgot that it was decided. So what led here
	// is durable first.
	x.own.Log(new(Over))
	x.own.Multicast(x.both(), m)
	x.hurry()
	x.join()
}

// NoteEnded is the Note of the event that a replica executed the last request of an epoch, whose number is Seq.
const NoteEnded = "the epoch has ended"

// both lists the members of this epoch and of the next one.
func (x *Replica) both() protocols.Group {
	g := x.record.Group()
	for _, id := range x.next.Group() {
		if g.Index(id) < 0 {
			g = append(g, id)
		}
	}
	return g
}

// onHandover handles HANDOVER.
func (x *Replica) onHandover(from protocols.NodeID, m *Handover) {
	switch at := x.record.rank(from); {
	case m.Epoch < x.record.Epoch:
		x.bring(from, m.Epoch)
	case m.Epoch > x.record.Epoch:
		x.ask(from)
	case at < 0 || x.votes[at] != nil && x.votes[at].same(m) || !x.own.Auth().VerifyPart(part(&x.record.Members[at], TagHandover, m.digest(x.own.Auth()), m.Signature), 0, 0):
	default:
		x.votes[at] = m
		x.join()
	}
}

// join makes the link to the next epoch of enough equal votes.
func (x *Replica) join() {
	if x.said == nil {
		return
	}
	own, l := x.said, Link{Record: *x.next, Applied: x.said.Applied, State: x.said.State}
	var ranks []int
	for i, v := range x.votes {
		if v != nil && v.same(own) {
			ranks = append(ranks, i)
		}
	}
	if len(ranks) < x.record.quorum() {
		return
	}
	slices.SortFunc(ranks, func(a, b int) int { return int(x.record.Members[a].ID) - int(x.record.Members[b].ID) })
	for _, i := range ranks[:x.record.quorum()] {
		l.Signers, l.Signatures = append(l.Signers, x.record.Members[i].ID), append(l.Signatures, x.votes[i].Signature)
	}
	x.follow([]Link{l})
}

// same reports whether two members say the same of one epoch.
func (m *Handover) same(n *Handover) bool {
	return m.Applied == n.Applied && m.State == n.State && m.Next == n.Next
}

// onLinks handles LINKS.
func (x *Replica) onLinks(from protocols.NodeID, m *Links) {
	var news []Link
	record := x.record
	for i := range m.Links {
		l := &m.Links[i]
		if l.Record.Epoch <= record.Epoch {
			continue
		}
		if err := l.verify(record, x.own.Auth()); err != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
			return
		}
		news, record = append(news, *l), &l.Record
	}
	if len(news) > 0 {
		x.follow(news)
		if len(m.Links) == maxLinks { // there may be more
			x.ask(from)
		}
	}
}

// follow goes into the epoch behind some links, which are good.
func (x *Replica) follow(news []Link) {
	old, end, late := x.record, x.end, x.late
	if x.inner != nil {
		x.inner.Close()
		x.inner, x.former, x.at = nil, x.at, nil
	}
	for _, l := range news {
		x.add(l)
	}
	x.announce()
	last := &x.links[len(x.links)-1]
	x.late = nil
	goesOn := x.rank() >= 0 && len(news) == 1 && end != nil && end.Record != nil && end.Digest == last.State
	if end != nil && !goesOn {
		if s, ok := end.Record.(protocols.StateHolder); ok && s.Held() != nil {
			s.Held().Release()
		}
	}
	switch {
	case x.rank() < 0:
		x.own.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Note: protocols.NoteNoMember})
		x.leaveLog()
	case goesOn:
		x.begin(end.Record)
	default:
		x.begin(nil)
	}
	if len(news) == 1 { // whoever signed the end may leave at once, and the others need not have heard all of them
		x.own.Multicast(x.record.Group().Without(x.env.Self()), &Links{Links: x.from(old.Epoch)})
	}
	for _, c := range late {
		x.own.Send(c, &Links{Links: x.from(old.Epoch)})
	}
}

// from returns the links from an epoch on, as many as fit.
func (x *Replica) from(epoch uint64) []Link {
	list := x.links[min(epoch, uint64(len(x.links))):]
	return list[:min(len(list), maxLinks)]
}

// begin begins the present epoch, with a state if this node has the one that it begins with.
func (x *Replica) begin(state protocols.WireMessage) {
	inner, at := x.instance()
	boot := protocols.Boot{Kind: protocols.Fresh, Incarnation: x.boot.Incarnation, Offset: x.boot.Offset}
	if x.lost {
		boot.Kind = protocols.Wiped
	}
	if x.goesOn = state != nil; x.goesOn {
		boot.Records = []protocols.Record{{Path: at.Path(), Message: state}}
		at.Compact(state)
	}
	x.leaveLog()
	x.start(inner, at, boot, state == nil)
}

// leaveLog logs the links, behind which nothing of the epoch before counts.
func (x *Replica) leaveLog() {
	x.note()
	if x.former != nil {
		x.former.forget()
		x.former = nil
	}
}

// hurry has the next tick come soon.
func (x *Replica) hurry() {
	x.own.CancelTimer(x.waiting)
	x.waiting, x.wait = 0, tick
	x.arm()
}

func (x *Replica) arm() {
	if x.waiting == 0 {
		x.waiting = x.own.SetTimer(x.wait, timerTick, 0)
	}
}

// onTick repeats what may have been lost. In quiet times a node asks one of the members now and then whether there is a later epoch: whoever was
// cut off while it was removed would never hear of it.
func (x *Replica) onTick() {
	switch {
	case x.said != nil:
		x.own.Multicast(x.both(), x.said)
	default:
		if x.quiet++; x.quiet%quietTicks == 0 { // all members that it knows may have left
			if known := x.known(); len(known) > len(x.links) {
				x.onLinks(x.env.Self(), &Links{Links: known})
				return
			}
		}
		g := x.record.Group().Without(x.env.Self())
		if len(g) > 0 {
			x.own.Send(g[x.own.Rand().IntN(len(g))], &Ask{Epoch: x.record.Epoch})
		}
	}
	x.wait = min(2*x.wait, slowTick)
	x.arm()
}

// bring sends somebody who is behind the links that it lacks.
func (x *Replica) bring(to protocols.NodeID, epoch uint64) {
	if list := x.from(epoch); len(list) > 0 && x.mayTell(to, list[len(list)-1].Record.Epoch) {
		x.own.Send(to, &Links{Links: list})
	}
}

// ask asks somebody who is ahead for the links.
func (x *Replica) ask(whom protocols.NodeID) {
	if x.mayTell(whom, 0) {
		x.own.Send(whom, &Ask{Epoch: x.record.Epoch})
	}
}

// telling is when a node was told something last, and of which epoch.
type telling struct {
	at    protocols.Time
	epoch uint64
}

// mayTell reports whether a node is told of an epoch now, or asked for one (0). It bounds what a flood of old messages can cost.
func (x *Replica) mayTell(to protocols.NodeID, epoch uint64) bool {
	now := x.env.Now()
	last, ok := x.told[to]
	if ok && epoch <= last.epoch && now.Sub(last.at) < tick/4 {
		return false
	}
	if len(x.told) >= maxTold {
		clear(x.told)
	}
	x.told[to] = telling{now, max(epoch, last.epoch)}
	return true
}

// Bounds implements protocols.Bounded.
func (x *Replica) Bounds(dst []protocols.Bound) []protocols.Bound {
	if b, ok := any(x.inner).(protocols.Bounded); ok && x.inner != nil {
		return b.Bounds(dst)
	}
	return dst
}

// Backlog implements protocols.Queued.
func (x *Replica) Backlog() int {
	if q, ok := any(x.inner).(protocols.Queued); ok && x.inner != nil {
		return q.Backlog()
	}
	return 0
}

// Links returns the links that this replica knows.
func (x *Replica) Links() []Link { return x.links }
