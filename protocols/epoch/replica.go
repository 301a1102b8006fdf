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
// Memory: the inner replica, one link per epoch, the current epoch's votes and draft, and at most maxLateClients
// clients.
type Replica struct {
	*system
	cfg      protocols.Config
	env      protocols.Env
	ownEnv   protocols.Env // for this package's messages
	boot     protocols.Boot
	numLanes int // number of the node's lanes; the Replica is the first

	links        []Link
	record       *Record // of the current epoch
	recordDigest protocols.Digest
	keepsState   bool // the epoch starts from the local state, so its EventTransfer is suppressed
	diskLost     bool // this node may have sent votes of which it has no record

	// The inner replica of the current epoch, or nil, and its Env.
	inner       innerReplica
	innerEnv    *rankEnv
	previousEnv *rankEnv // set while the log still has the previous epoch's records

	// The end of the current epoch, once this node has reached it.
	epochEnd    *smr.End
	nextRecord  *Record
	ownHandover *Handover
	// replayTicksLeft counts down the timer ticks during which a restarted replica ignores proofs of later epochs. The
	// replica signed the end of its epoch before the restart, and needs this time to replay its log up to that end.
	replayTicksLeft int
	// signedEndBeforeRestart is true if this node signed the end of the epoch before a restart. Unlike replayTicksLeft,
	// it does not expire.
	signedEndBeforeRestart bool
	// diverged is true once reportDivergence has been called in this epoch.
	diverged bool
	// handoverVotes holds the members' HANDOVERs, by rank.
	handoverVotes []*Handover
	lateClients   []protocols.NodeID // clients whose requests came too late for this epoch

	draft            *draftState
	recoveryUnlogged bool // the node has recovered from a disk loss, but has not logged that yet
	isLearner        bool // the inner replica has reported that it may not vote yet
	tickCount        int  // number of timer ticks since Start
	lastContact      map[protocols.NodeID]contact
	linksBudget      *budget.Budget // limits the LINKS messages sent in reply to other nodes
	tickInterval     time.Duration
	tickTimer        protocols.TimerID
}

// Kinds of timer.
const timerTick uint32 = 0x0901

const (
	// minTickInterval is the initial retransmission interval of HANDOVER and ASK. The interval doubles up to
	// maxTickInterval.
	minTickInterval = 100 * time.Millisecond
	maxTickInterval = 2 * time.Second
	// ticksPerLinkReload is the number of timer ticks between two loads of the saved links (Options.Known).
	ticksPerLinkReload = 8
	// replayTimeoutTicks is how long a restarted replica waits for log replay to restore its state: about a minute.
	// Meanwhile the replica ignores proofs of later epochs, because entering a later epoch would discard the log and
	// leave the replica without a state.
	replayTimeoutTicks = 32
	// draftTimeoutTicks is how long the snapshot prepared for the next epoch is kept after the last DRAFT: about a
	// minute.
	draftTimeoutTicks = 32
	// maxLateClients is the maximum number of waiting clients that are notified when the next epoch begins. Further
	// clients are notified when they retransmit.
	maxLateClients = 4096
	// maxLinksPerMessage bounds the links in a message.
	maxLinksPerMessage = 64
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
	x.lastContact, x.linksBudget = make(map[protocols.NodeID]contact), budget.New(x.ownEnv, 1, minTickInterval)
	x.enterEpoch(x.foundingRecord, x.foundingRecord.Digest(env.Auth()))
	x.diskLost = boot.Kind == protocols.Wiped
	for _, r := range boot.For(x.ownEnv.Path()).Records {
		if c, ok := r.Message.(*Chain); ok {
			x.diskLost = x.diskLost || c.Lost
			for i := len(x.links); i < len(c.Links); i++ {
				x.appendLink(c.Links[i])
			}
		} else if _, ended := r.Message.(*Over); ended {
			x.replayTicksLeft, x.signedEndBeforeRestart = replayTimeoutTicks, true
		}
	}
	x.announceMembers()
	if boot.Kind == protocols.Wiped {
		// Log the disk loss. Even after another restart, the node must take the loss into account when it enters an epoch.
		x.logLinks()
	}
	pruneLogBefore(env, x.boot.Records, x.record.Epoch)
	x.resumeEpoch()
	x.boot.Records = nil
	x.loadSavedLinks()
	x.tickInterval = minTickInterval
	x.armTickTimer()
	x.runDeferred()
}

// enterEpoch makes r the current record and resets the per-epoch state.
func (x *Replica) enterEpoch(r *Record, sum protocols.Digest) {
	x.record, x.recordDigest = r, sum
	r.applySignatureRule(x.ownEnv.Auth())
	x.rosters.add(r)
	x.handoverVotes, x.diverged = make([]*Handover, len(r.Members)), false
	x.epochEnd, x.nextRecord, x.ownHandover, x.draft, x.replayTicksLeft, x.signedEndBeforeRestart = nil, nil, nil, nil, 0, false
}

// announceMembers passes the current members to the host.
func (x *Replica) announceMembers() {
	protocols.Admit(x.env, currentPeers(x.record))
	x.notifyEntered(x.record, x.links)
}

// appendLink appends a verified proof of an epoch change, and enters the new epoch.
func (x *Replica) appendLink(l Link) {
	x.links = append(x.links, l)
	r := &x.links[len(x.links)-1].Record
	x.enterEpoch(r, r.Digest(x.ownEnv.Auth()))
}

// rank returns this node's rank in the current epoch, or -1 if it is not a member.
func (x *Replica) rank() int { return x.record.rank(x.env.Self()) }

// resumeEpoch restarts the current epoch from the log.
func (x *Replica) resumeEpoch() {
	if x.rank() < 0 {
		x.ownEnv.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Note: protocols.NoteNoMember})
		x.notifySideLanes(nil, x.boot)
		return
	}
	at := x.newInnerEnv()
	boot := x.boot
	known, state, own := false, x.record.Epoch == 0, false
	for _, r := range boot.Records {
		if loggedInEpoch(r, x.record.Epoch) {
			// After a disk loss, only a log record that this node created itself counts as a sign of recovery. A log record
			// received from peers does not count, because the node may have crashed right after logging that record.
			known, state = known || !x.diskLost || r.Path != at.Path() || !smr.Given(r.Message), state || r.Path == at.Path() && smr.HoldsState(r.Message)
			own = own || r.Path != at.Path() || !smr.Given(r.Message)
			at.markLogged(innerPath(x.record.Epoch, r.Path))
		}
	}
	if !known && x.diskLost {
		boot.Kind = protocols.Wiped
	}
	x.startInner(at, boot, !state, nil)
	// Without log records of its own, the protocol cannot replay up to the end of the epoch. Do not wait for that.
	if x.epochEnd == nil && (!own || x.isLearner) {
		x.replayTicksLeft = 0
	}
	if known && !x.isLearner && x.numLanes == 1 { // the node had recovered, but crashed before logging its recovery
		x.onRecovered()
	}
}

// newInnerEnv returns a new Env for the inner replica of the current epoch.
func (x *Replica) newInnerEnv() *rankEnv {
	return newRankEnv(epochEnv(x.env, x.record.Epoch), newEpochScope(x.record.Group(), x.filterEvent))
}

// startInner starts the inner replica of the current epoch. The boolean argument is true if the replica has no state.
// Such a replica participates immediately, and fetches the epoch's initial state or a later state from the other
// members. The last argument is non-nil if the replica takes over the state of the previous inner replica without a
// restart.
func (x *Replica) startInner(at *rankEnv, boot protocols.Boot, blank bool, end *smr.End) {
	if x.record.Version > x.newestVersion() {
		x.env.Emit(protocols.Event{
			Kind: protocols.EventUnfit, Seq: x.record.Epoch,
			Note: fmt.Sprintf("the cluster speaks version %d since epoch %d, "+
				"and this program speaks version %d at most: install the release that the others run",
				x.record.Version, x.record.Epoch, x.newestVersion()),
		})
		x.notifySideLanes(nil, boot)
		return
	}
	if x.opt.Supports != nil {
		if err := x.opt.Supports(x.record); err != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: x.record.Epoch, Note: err.Error()})
			x.notifySideLanes(nil, boot)
			return
		}
	}
	nodes := x.entry.NewReplica(x.innerConfig(&x.cfg, x.record, protocols.NodeID(x.rank())))
	if len(nodes) > x.numLanes {
		x.env.Emit(protocols.Event{
			Kind: protocols.EventUnfit, Seq: x.record.Epoch,
			Note: fmt.Sprintf("a replica has %d lanes since epoch %d, and this node has %d: "+
				"start it with the options of the other members",
				len(nodes), x.record.Epoch, x.numLanes),
		})
		x.notifySideLanes(nil, boot)
		return
	}
	// Building the inner replica can fail despite the check at startup, which covered only the protocol's default
	// options.
	inner, err := firstLane(nodes)
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: x.record.Epoch, Note: err.Error()})
		x.notifySideLanes(nil, boot)
		return
	}
	x.inner, x.innerEnv = inner, at
	changes := &smr.Changes{
		Epoch: x.record.Epoch, Own: x.record.encode(), Applied: (&Trail{links: x.links}).Begun(),
		Version:   x.record.Version,
		Judge:     x.changeValidator(x.record, x.recordDigest),
		Previous:  x.previousEpoch(end),
		Ended:     func(e smr.End) { x.epochEnd = &e },
		EndSigned: x.signedEndBeforeRestart,
		Late:      x.addLateClient,
		Recovered: x.onRecovered,
	}
	changes.HasFollowers = x.opt.Readers != nil && len(x.opt.Readers(x.record)) > 0
	changes.LegacyBatchDigest = x.opt.LegacyBatchDigest && x.record.Version < Cofactored
	changes.LegacySnapshots = x.opt.LegacySnapshots && x.record.Version < versionSpeculativeBlocks
	if x.hasBlocks() && (x.entry.Finality == protocols.Speculative || x.record.Version >= versionAnyBlockLength) {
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
	x.notifySideLanes(nodes, boot)
	inner.Start(at, boot)
}

// changeValidator returns the callback (smr.Changes.Judge) that validates reconfiguration requests in the given
// record's epoch. The parameter sum is the record's digest.
func (x *Replica) changeValidator(record *Record, sum protocols.Digest) func(op []byte) (answer, next []byte) {
	return func(op []byte) (answer, next []byte) {
		answer, r, _ := record.validateChange(sum, op, x.ownEnv.Auth(), x.entry.Replicas)
		if r != nil {
			next = r.encode()
		}
		return answer, next
	}
}

// previousEpoch describes the preceding epoch for smr.Changes.Previous. It returns nil in the first epoch.
func (x *Replica) previousEpoch(end *smr.End) *smr.PreviousEpoch {
	current, previous := x.record, x.foundingRecord
	if n := len(x.links); n == 0 {
		return nil
	} else if n > 1 {
		previous = &x.links[n-2].Record
	}
	return &smr.PreviousEpoch{
		NewApplication: x.innerConfig(&x.cfg, previous, protocols.Nobody).NewApplication,
		Judge:          x.changeValidator(previous, current.Former),
		End:            end,
		Continue: func(app protocols.Application) {
			if x.opt.Prepare != nil {
				x.opt.Prepare(app, current)
			}
		},
	}
}

// filterEvent tracks the inner replica's recovery from its events, and returns false for an event to suppress.
func (x *Replica) filterEvent(ev *protocols.Event) bool {
	switch ev.Kind {
	case protocols.EventTransfer:
		if x.keepsState {
			x.keepsState = false
			return false
		}
	}
	x.isLearner = x.isLearner || ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteLearns
	if ev.Kind == protocols.EventProtocol && ev.Note == protocols.NoteRecovered {
		x.onRecovered()
		return !x.diskLost
	}
	return true
}

// onRecovered clears diskLost once the inner replica has recovered from a disk loss.
//
// The node need not recover again in later epochs if the recovered state has not ended this one, because none of the
// lost votes can then belong to a later epoch. Otherwise the node must recover in the next epoch too.
func (x *Replica) onRecovered() {
	if x.diskLost && x.epochEnd == nil && !x.signedEndBeforeRestart {
		x.diskLost, x.recoveryUnlogged = false, true
	}
}

// addLateClient records a client whose request came too late for this epoch, so that the client is notified when the
// next epoch begins.
func (x *Replica) addLateClient(client protocols.NodeID) {
	if len(x.lateClients) < maxLateClients && !slices.Contains(x.lateClients, client) {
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
		x.receiveEpochMessage(e.From, m)
		return
	}
	switch n := OfPath(e.Path); {
	case n != x.record.Epoch:
		if !e.Local {
			x.syncEpoch(e.From, n)
		}
	case x.inner != nil && v.Checked():
		if by, ok := x.innerEnv.translateEnvelope(e); ok || e.Local {
			x.inner.Receive(by, m, v)
		}
	}
}

// accepts reports whether a message from this sender may be handled. An unknown replica may send only ASK and LINKS.
// The TCP host has the same restriction; this check also enforces it in the simulator.
func (x *Replica) accepts(from protocols.NodeID, m protocols.Message) bool {
	return x.isKnownNode(from) || m.Tag() == TagAsk || m.Tag() == TagLinks
}

func (x *Replica) isKnownNode(id protocols.NodeID) bool {
	return !id.IsReplica() || id < x.record.Next || x.draft != nil && x.draft.record.rank(id) >= 0
}

// receiveEpochMessage handles the messages of this package.
func (x *Replica) receiveEpochMessage(from protocols.NodeID, m protocols.Message) {
	switch m := m.(type) {
	case *Handover:
		x.onHandover(from, m)
	case *Links:
		x.onLinks(from, m)
	case *Ask:
		if x.isKnownNode(from) {
			x.sendLinks(from, m.Epoch)
		} else {
			x.syncEpoch(from, m.Epoch)
		}
	case *Draft:
		x.onDraft(from, m)
	case *Hail:
		x.onHail(from, m)
	case *otherEpochReport:
		for _, s := range m.senders {
			if x.isKnownNode(s.node) {
				x.syncEpoch(s.node, s.epoch)
			}
		}
		x.ownEnv.Post(m.lane, new(otherEpochAck))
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

// runDeferred runs after a handler of the inner replica has returned. It acts on what that handler reported: the end of
// the epoch, or the recovery from a disk loss.
func (x *Replica) runDeferred() {
	// Log replay has just reached the end of the epoch. Proofs of later epochs were ignored until now, so load them.
	if x.epochEnd != nil && x.ownHandover == nil && x.replayTicksLeft > 0 {
		x.loadSavedLinks()
	}
	// Log the recovery, unless this node has signed the end of the epoch. Logging the recovery compacts the log, which
	// would erase the log record (Over) that shows that the node has signed.
	if x.recoveryUnlogged && x.ownHandover == nil && !x.signedEndBeforeRestart {
		x.recoveryUnlogged = false
		x.ownEnv.Compact(&Chain{Links: x.links, Lost: x.diskLost})
	}
	if x.epochEnd != nil && x.ownHandover == nil {
		x.handOver()
	}
}

// logLinks persists the proofs of all epoch changes so far, and whether this node has lost its disk.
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

// Links returns the proofs of the epoch changes that lead to this replica's current epoch.
func (x *Replica) Links() []Link { return x.links }
