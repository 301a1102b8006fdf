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

// Replica is a current, former or prospective member of a reconfigurable cluster. In each epoch in which it is a
// member, it runs a replica of the wrapped protocol (the inner replica).
//
// Memory: the inner replica, one link per epoch, the current epoch's votes and draft, and at most maxLate clients.
type Replica struct {
	*system
	cfg    protocols.Config
	env    protocols.Env
	ownEnv protocols.Env // for this package's messages
	boot   protocols.Boot
	lanes  int // number of the node's lanes; the Replica is the first

	links      []Link
	record     *Record // of the current epoch
	sum        protocols.Digest
	keepsState bool // the epoch starts from the local state, so its EventTransfer is suppressed
	diskLost   bool // this node may have sent votes of which it has no record

	// The inner replica of the current epoch, or nil, and its Env.
	inner       instance
	innerEnv    *rankEnv
	previousEnv *rankEnv // set while the log still has the previous epoch's records

	// The end of the current epoch, once this node has reached it.
	end         *smr.End
	next        *Record
	ownHandover *Handover
	// replayTicksLeft is the time that remains for log replay to reach an end that an earlier incarnation signed.
	replayTicksLeft int
	// endSigned is true if an earlier incarnation signed the end. Unlike replayTicksLeft, it does not expire.
	endSigned bool
	// diverged is true once reportDivergence has been called in this epoch.
	diverged bool
	// votes holds the members' HANDOVERs, by rank.
	votes       []*Handover
	lateClients []protocols.NodeID // clients whose requests the next epoch will answer

	draft         *draftState
	lostFlagStale bool // the node has recovered, but the log still has Chain.Lost
	learner       bool // the inner replica has reported that it may not vote yet
	ticks         int  // since Start
	lastContact   map[protocols.NodeID]contact
	budget        *budget.Budget // for the links that others ask for
	tickInterval  time.Duration
	tickTimer     protocols.TimerID
}

// Kinds of timer.
const timerTick uint32 = 0x0901

const (
	// tick is the initial retransmission interval of HANDOVER and ASK. The interval doubles up to slowTick.
	tick     = 100 * time.Millisecond
	slowTick = 2 * time.Second
	// savedLinksTicks is the interval at which a replica loads the saved links.
	savedLinksTicks = 8
	// replayTicks is about a minute. For this long, a replica waits for log replay to restore its state, and ignores
	// links that would leave it without a state.
	replayTicks = 32
	// draftTicks is about a minute: a draft that is not repeated for so long loses its prepared state.
	draftTicks = 32
	// maxLate bounds the clients that are notified of the next epoch. The others are notified when they retransmit.
	maxLate = 4096
	// maxLinks bounds the links in a message.
	maxLinks = 64
	// maxContacts bounds the size of Replica.lastContact.
	maxContacts = 4096
)

var (
	_ protocols.Bounded = (*Replica)(nil)
	_ protocols.Queued  = (*Replica)(nil)
)

// Start implements protocols.Node.
func (x *Replica) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.ownEnv, x.boot = env, env.Sub(Path), boot
	x.lastContact, x.budget = make(map[protocols.NodeID]contact), budget.New(x.ownEnv, 1, tick)
	x.enter(x.founding, x.founding.Digest(env.Auth()))
	x.diskLost = boot.Kind == protocols.Wiped
	for _, r := range boot.For(x.ownEnv.Path()).Records {
		if c, ok := r.Message.(*Chain); ok {
			x.diskLost = x.diskLost || c.Lost
			for i := len(x.links); i < len(c.Links); i++ {
				x.add(c.Links[i])
			}
		} else if _, ended := r.Message.(*Over); ended {
			x.replayTicksLeft, x.endSigned = replayTicks, true
		}
	}
	x.announce()
	if boot.Kind == protocols.Wiped {
		x.logLinks() // a later incarnation also needs diskLost when it enters another epoch
	}
	pruneLogBefore(env, x.boot.Records, x.record.Epoch)
	x.resume()
	x.boot.Records = nil
	x.loadSavedLinks()
	x.tickInterval = tick
	x.arm()
	x.runDeferred()
}

// enter makes r the current record and resets the per-epoch state.
func (x *Replica) enter(r *Record, sum protocols.Digest) {
	x.record, x.sum = r, sum
	r.applySignatureRule(x.ownEnv.Auth())
	x.rosters.enter(r)
	x.votes, x.diverged = make([]*Handover, len(r.Members)), false
	x.end, x.next, x.ownHandover, x.draft, x.replayTicksLeft, x.endSigned = nil, nil, nil, nil, 0, false
}

// announce passes the current members to the host.
func (x *Replica) announce() {
	protocols.Admit(x.env, currentPeers(x.record))
	x.notifyEntered(x.record, x.links)
}

// add appends a verified link and enters its epoch.
func (x *Replica) add(l Link) {
	x.links = append(x.links, l)
	r := &x.links[len(x.links)-1].Record
	x.enter(r, r.Digest(x.ownEnv.Auth()))
}

// rank returns this node's rank in the current epoch, or -1 if it is not a member.
func (x *Replica) rank() int { return x.record.rank(x.env.Self()) }

// resume restarts the current epoch from the log.
func (x *Replica) resume() {
	if x.rank() < 0 {
		x.ownEnv.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Note: protocols.NoteNoMember})
		x.openLanes(nil, x.boot)
		return
	}
	at := x.newInnerEnv()
	boot := x.boot
	known, state, own := false, x.record.Epoch == 0, false
	for _, r := range boot.Records {
		if loggedInEpoch(r, x.record.Epoch) {
			// A record received from peers does not show that votes were recovered: the log may end right after it.
			known, state = known || !x.diskLost || r.Path != at.Path() || !smr.Given(r.Message), state || r.Path == at.Path() && smr.HoldsState(r.Message)
			own = own || r.Path != at.Path() || !smr.Given(r.Message)
			at.markLogged(innerPath(x.record.Epoch, r.Path))
		}
	}
	if !known && x.diskLost {
		boot.Kind = protocols.Wiped
	}
	x.start(at, boot, !state, nil)
	if x.end == nil && (!own || x.learner) { // the protocol keeps no log, so replay cannot reach a signed end
		x.replayTicksLeft = 0
	}
	if known && !x.learner && x.lanes == 1 { // it had recovered, but crashed before logging that
		x.recovered()
	}
}

// newInnerEnv returns a new Env for the inner replica of the current epoch.
func (x *Replica) newInnerEnv() *rankEnv {
	return newRankEnv(epochEnv(x.env, x.record.Epoch), newEpochScope(x.record.Group(), x.observe))
}

// start starts the inner replica of the current epoch. A blank replica has no state: it participates immediately, and
// fetches the epoch's initial state, or a later state, from the other members. end is set if the replica continues from
// this incarnation's previous inner replica.
func (x *Replica) start(at *rankEnv, boot protocols.Boot, blank bool, end *smr.End) {
	if x.record.Version > x.newest() {
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: x.record.Epoch, Note: fmt.Sprintf("the cluster speaks version %d since epoch %d, and this program speaks version %d at most: install the release that the others run", x.record.Version, x.record.Epoch, x.newest())})
		x.openLanes(nil, boot)
		return
	}
	if x.opt.Supports != nil {
		if err := x.opt.Supports(x.record); err != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: x.record.Epoch, Note: err.Error()})
			x.openLanes(nil, boot)
			return
		}
	}
	nodes := x.entry.NewReplica(x.config(&x.cfg, x.record, protocols.NodeID(x.rank())))
	if len(nodes) > x.lanes {
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: x.record.Epoch, Note: fmt.Sprintf("a replica has %d lanes since epoch %d, and this node has %d: start it with the options of the other members", len(nodes), x.record.Epoch, x.lanes)})
		x.openLanes(nil, boot)
		return
	}
	inner, err := firstLane(nodes) // Of has checked the default options only
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: x.record.Epoch, Note: err.Error()})
		x.openLanes(nil, boot)
		return
	}
	x.inner, x.innerEnv = inner, at
	changes := &smr.Changes{
		Epoch: x.record.Epoch, Own: x.record.encode(), Applied: (&Trail{links: x.links}).Begun(),
		Version:   x.record.Version,
		Judge:     x.changeValidator(x.record, x.sum),
		Previous:  x.previousEpoch(end),
		Ended:     func(e smr.End) { x.end = &e },
		EndSigned: x.endSigned,
		Late:      x.addLateClient,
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
	x.ownEnv.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Note: protocols.NoteMember})
	if boot.Kind == protocols.Fresh { // a fresh replica emits no event for its first view
		x.ownEnv.Emit(protocols.Event{Kind: protocols.EventNewView, Peer: x.record.Members[0].ID})
	}
	x.openLanes(nodes, boot)
	inner.Start(at, boot)
}

// changeValidator returns smr.Changes.Judge for the epoch of a record with this digest.
func (x *Replica) changeValidator(record *Record, sum protocols.Digest) func(op []byte) (answer, next []byte) {
	return func(op []byte) (answer, next []byte) {
		answer, r, _ := record.validateChange(sum, op, x.ownEnv.Auth(), x.entry.Replicas)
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
		Judge:          x.changeValidator(previous, current.Former),
		End:            end,
		Continue: func(app protocols.Application) {
			if x.opt.Prepare != nil {
				x.opt.Prepare(app, current)
			}
		},
	}
}

// observe is the event filter of the inner replica.
func (x *Replica) observe(ev *protocols.Event) bool {
	switch ev.Kind {
	case protocols.EventTransfer:
		if x.keepsState {
			x.keepsState = false
			return false
		}
	}
	x.learner = x.learner || ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteLearns
	if ev.Kind == protocols.EventProtocol && ev.Note == protocols.NoteRecovered {
		x.recovered()
	}
	return true
}

// recovered notes that the inner replica has recovered from a disk loss. An epoch that ended before the loss can make
// no progress, so the node cannot have voted in an epoch after this one.
func (x *Replica) recovered() {
	if x.diskLost {
		x.diskLost, x.lostFlagStale = false, true
	}
}

// addLateClient notes a client that waits for the next epoch.
func (x *Replica) addLateClient(client protocols.NodeID) {
	if len(x.lateClients) < maxLate && !slices.Contains(x.lateClients, client) {
		x.lateClients = append(x.lateClients, client)
	}
}

// Receive implements protocols.Node.
func (x *Replica) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	defer x.runDeferred()
	if n, ok := m.(*protocols.Notice); ok && e.Local {
		if x.inner != nil {
			own := *n
			if own.Peer = rankOf(x.innerEnv.scope.group, n.Peer); own.Peer != protocols.Nobody {
				by := *e
				by.Path = x.innerEnv.Path()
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
			x.syncEpoch(e.From, n)
		}
	case x.inner != nil && v.Checked():
		if by, ok := x.innerEnv.envelope(e); ok || e.Local {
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
			x.sendLinks(from, m.Epoch)
		} else {
			x.syncEpoch(from, m.Epoch)
		}
	case *Draft:
		x.onDraft(from, m)
	case *Hail:
		x.onHail(from, m)
	case *strayReport:
		for _, s := range m.nodes {
			if x.isKnown(s.node) {
				x.syncEpoch(s.node, s.epoch)
			}
		}
		x.ownEnv.Post(m.lane, new(strayAck))
	}
}

// Timeout implements protocols.Node.
func (x *Replica) Timeout(t protocols.Timer) {
	defer x.runDeferred()
	switch {
	case t.Path == Path:
		if t.Kind == timerTick {
			x.tickTimer = 0
			x.onTick()
		}
	case OfPath(t.Path) != x.record.Epoch: // a timer of a closed inner replica
	case x.inner != nil:
		x.inner.Timeout(t)
	}
}

// runDeferred does the work that the inner replica's callbacks have triggered, after its handler has returned.
func (x *Replica) runDeferred() {
	if x.end != nil && x.ownHandover == nil && x.replayTicksLeft > 0 { // links were ignored until replay reached this end
		x.loadSavedLinks()
	}
	if x.lostFlagStale && x.ownHandover == nil && !x.endSigned { // otherwise compaction would drop the Over record
		x.lostFlagStale = false
		x.ownEnv.Compact(&Chain{Links: x.links, Lost: x.diskLost})
	}
	if x.end != nil && x.ownHandover == nil {
		x.handOver()
	}
}

// logLinks logs the links and diskLost.
func (x *Replica) logLinks() {
	if len(x.links) > 0 || x.diskLost {
		x.ownEnv.Compact(&Chain{Links: x.links, Lost: x.diskLost})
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

// Links returns the links that lead to this replica's current epoch.
func (x *Replica) Links() []Link { return x.links }
