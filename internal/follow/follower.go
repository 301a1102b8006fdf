// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"cmp"
	"encoding/hex"
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	// tickPeriod is the interval between two ticks, at which the follower does its periodic work, and therefore the
	// precision of timeouts.
	tickPeriod = time.Second
	// Status reports no upstream once the follower has had no contact with a validator for contactTimeout.
	contactTimeout  = 10 * time.Second
	maxSuspects     = 128
	defaultMaxPeers = 512
)

const (
	timerTick uint32 = iota + 1
	timerWake
)

// Follower follows the certified blocks of a cluster and serves them to other followers. It can run as a node by
// itself, or inside another node, because it ignores messages and timers that are not its own. Call its methods only on
// its event loop.
type Follower struct {
	cfg      Config
	outerEnv protocols.Env
	env      protocols.Env // outerEnv.Sub(Path)

	trail            *epoch.Trail
	links            []epoch.Link
	polledLinkCount  int              // the number of links in Config.Known at the last poll
	lastVerifiedCert *smr.Certificate // the last valid certificate
	stateCert        *smr.Certificate // the certificate of the current state
	nextBlock        blockAssembly
	backlog          backlog
	store            pieceStore
	stopped          bool

	mismatch       *rootMismatch // while this is set, the field stopped is true
	stateDiscarded bool          // the follower waits for a state that current validators certified
	forgeableUpTo  uint64        // received data up to this ledger position may have been signed with retired keys

	lag         lagTracker
	peers       peerTracker
	upstream    upstream
	urgentPull  urgentPull
	transfer    transfer
	reader      *reader // nil unless the follower reads from the replicas
	server      server
	epochLimits epochLimits
	padder      padder
	prover      prover
	submissions []*submission // oldest first

	lastID    uint64
	wakeTimer protocols.TimerID
	wakeTime  protocols.Time

	status                   Status // only Head, Suspects and the counters are kept here
	lastAdvance, lastContact optionalTime
	contactPeer              protocols.NodeID
}

var (
	_ protocols.Client  = (*Follower)(nil)
	_ protocols.Bounded = (*Follower)(nil)
)

// optionalTime is the time of an event that may not have happened yet.
type optionalTime struct {
	at    protocols.Time
	isSet bool
}

// call identifies a request that awaits its reply. The zero value means that no request is outstanding.
type call struct {
	peer      protocols.NodeID
	id, epoch uint64
	sentAt    protocols.Time
}

func (c *call) isOpen() bool { return c.id != 0 }

// closeIfMatches reports whether a reply with this sender and id answers the call. If so, it marks the call as
// finished.
func (c *call) closeIfMatches(from protocols.NodeID, id uint64) bool {
	if !c.isOpen() || c.peer != from || c.id != id {
		return false
	}
	c.id = 0
	return true
}

func (f *Follower) newCall(to protocols.NodeID) call {
	f.lastID++
	return call{peer: to, id: f.lastID, epoch: f.epoch(), sentAt: f.env.Now()}
}

// New returns a follower that continues from the state of c.Machine.
func New(c Config) *Follower {
	c.MaxPeers = cmp.Or(c.MaxPeers, defaultMaxPeers)
	return &Follower{
		cfg: c, trail: epoch.NewTrail(c.Founding), stateCert: new(smr.Certificate),
		upstream: upstream{peer: protocols.Nobody, timeout: minTimeout, replyByteLimit: minReplyBytes},
		peers:    peerTracker{peerAhead: protocols.Nobody},
	}
}

// Start implements protocols.Node. env must be the node's outermost Env.
func (f *Follower) Start(env protocols.Env, boot protocols.Boot) {
	f.outerEnv, f.env = env, env.Sub(Path)
	if f.cfg.Send == nil {
		f.cfg.Send = f.env.Send
	}
	if f.cfg.Machine != nil {
		*f.stateCert = f.cfg.Machine.Certificate()
	}
	f.status.Head = f.stateCert.Applied
	// Choose fresh ids, so that a reply to a request from before a restart cannot match a new request.
	f.lastID = boot.Timestamp() + uint64(f.env.Rand().Uint32())
	f.env.SetTimer(1+time.Duration(f.env.Rand().Int64N(int64(tickPeriod))), timerTick, 0)
	f.startProver()
	f.pollKnownLinks()
	if f.cfg.Peers == nil {
		f.startReader()
	}
	f.sendPending()
}

// Invoke implements protocols.Client and does nothing; see Submit.
func (*Follower) Invoke(uint64, []byte) {}

// Receive implements protocols.Node.
func (f *Follower) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	from := e.From
	switch m := m.(type) {
	case *Pull, *Peek, *GetState, *Submit, *GetProof:
		f.Serve(from, m.(protocols.WireMessage), func(reply protocols.WireMessage) { f.env.Send(from, reply) })
	case *Blocks, *Head, *Links, *State, *Result, *Refused, *AgeProof:
		f.Deliver(from, m.(protocols.WireMessage))
	case *vouch.Vouch:
		f.onVouch(from, m)
		f.sendPending()
	case *protocols.Checked:
		if e.Path == f.env.Path() {
			f.onChecked(m)
			f.sendPending()
		}
	case *smr.Block, *smr.StateChunk, *epoch.Links:
		if b, ok := m.(*smr.Block); ok && b.Certificate.Applied == 0 {
			f.onUnfinished(from, b.From)
		} else if (f.reader != nil || f.mismatch != nil) && from.IsReplica() {
			f.onReplicaMessage(e, m)
			f.sendPending()
		}
	}
}

// Deliver handles a reply that arrived over the transport of Config.Send. If that transport fails, the request simply
// times out.
func (f *Follower) Deliver(from protocols.NodeID, m protocols.WireMessage) {
	id := idOf(m)
	switch u := &f.upstream; {
	case f.onSubmitReply(from, id, m), f.stopped && f.mismatch == nil:
	case u.call.closeIfMatches(from, id):
		f.onPullReply(u.call, m)
	case f.onProofReply(from, id, m):
	case f.transfer.call.closeIfMatches(from, id):
		f.onStateReply(f.transfer.call, m)
	default:
		if c, ok := f.peers.peeks.close(from, id); ok {
			f.onPeekReply(c, m)
		} else if c, ok := u.abandonedCalls.close(from, id); ok {
			f.onLateReply(c, m)
		}
	}
	f.sendPending()
}

// Timeout implements protocols.Node.
func (f *Follower) Timeout(t protocols.Timer) { f.HandleTimeout(t) }

// HandleTimeout handles t if it is one of the follower's timers. It reports whether it handled t.
func (f *Follower) HandleTimeout(t protocols.Timer) bool {
	switch {
	case t.Path != f.env.Path():
		if f.reader == nil || !f.reader.Timeout(t) {
			return false
		}
	case t.Kind == timerWake:
		f.wakeTimer = 0
	default:
		f.env.SetTimer(tickPeriod, timerTick, 0)
		f.pollKnownLinks()
		f.tickServer()
		f.expireSubmissions()
		f.tickReader()
		f.tickMismatch()
		if f.cfg.Peers != nil && !f.stopped {
			f.tickPeers()
			f.tickUpstream()
			f.tickTransfer()
			f.tickDiscardedState()
		}
		f.tickPadding()
	}
	f.sendPending()
	return true
}

// sendPending runs at the end of every handler. It sends the replies and requests that have become possible.
func (f *Follower) sendPending() {
	f.finishTransfer()
	f.answerParkedPullsOnNewData()
	if f.cfg.Peers != nil && !f.stopped {
		f.pull()
		f.pullUrgently()
		f.forwardSubmissions()
	}
	f.advanceProver()
}

// wakeAt arranges for sendPending to run no later than t.
func (f *Follower) wakeAt(t protocols.Time) {
	if f.wakeTimer == 0 || t < f.wakeTime {
		f.env.CancelTimer(f.wakeTimer)
		f.wakeTimer, f.wakeTime = f.env.SetTimer(max(t.Sub(f.env.Now()), 1), timerWake, 0), t
	}
}

func (f *Follower) since(t protocols.Time) time.Duration { return f.env.Now().Sub(t) }

// reportSuspect reports the sender of a forgery. That peer is then chosen as the upstream only if no other peer is
// left.
func (f *Follower) reportSuspect(from protocols.NodeID, err error) {
	f.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
	f.countForgery(from)
}

func (f *Follower) countForgery(from protocols.NodeID) {
	s := &f.status
	s.Rejected++
	s.Suspects = append(protocols.Group(s.Suspects).Without(from), from)
	s.Suspects = s.Suspects[max(0, len(s.Suspects)-maxSuspects):]
}

// noteAnyReply records a reply, whether or not it carries blocks. If Config.Sources is set, such a reply counts as
// contact with a validator only if it comes from a peer that Config.Sources lists.
func (f *Follower) noteAnyReply(peer protocols.NodeID, ageMS uint32) {
	if f.cfg.Sources == nil || slices.Contains(f.cfg.Sources(), peer) {
		f.noteContact(peer, ageMS)
	}
}

// noteContact records a reply from a peer that last had contact with a validator ageMS milliseconds ago.
func (f *Follower) noteContact(peer protocols.NodeID, ageMS uint32) {
	at := f.env.Now().Add(-time.Duration(ageMS) * time.Millisecond)
	if ageMS != math.MaxUint32 && (!f.lastContact.isSet || at >= f.lastContact.at) {
		f.lastContact, f.contactPeer = optionalTime{at, true}, peer
	}
}

// contactAgeMS returns the time since the last contact with a validator, for use in a reply, or MaxUint32 if there is
// no contact. A follower without peers is colocated with a validator, so it reports 0.
func (f *Follower) contactAgeMS() uint32 {
	switch {
	case f.cfg.HasQuorum != nil && !f.cfg.HasQuorum():
		return math.MaxUint32
	case f.cfg.Peers == nil:
		return 0
	case !f.lastContact.isSet:
		return math.MaxUint32
	}
	return uint32(min(f.since(f.lastContact.at).Milliseconds(), math.MaxUint32))
}

// Status returns the follower's position and counters.
func (f *Follower) Status() Status {
	age := func(t optionalTime) *int64 {
		if !t.isSet {
			return nil
		}
		ms := f.since(t.at).Milliseconds()
		return &ms
	}
	s := f.status
	s.Applied, s.Epoch, s.Peers = f.stateCert.Applied, f.epoch(), f.server.subscriberCount
	s.AgeMS, s.ContactAgeMS = age(f.lastAdvance), age(f.lastContact)
	s.ProvedAgeMS, s.ProofExpected = age(f.prover.vouchedAt), f.expectsProofs()
	if err := f.Confirmed(); err != nil {
		s.Unconfirmed = err.Error()
	}
	s.Suspects = append([]protocols.NodeID{}, s.Suspects...)
	if s.Applied > 0 {
		s.Root = hex.EncodeToString(f.stateCert.Root[:])
	}
	switch {
	case !f.lastContact.isSet || f.since(f.lastContact.at) > contactTimeout:
		s.Upstream = protocols.Nobody
	case f.upstream.responsive && f.lag.gossipWait == 0:
		s.Upstream = f.upstream.peer
	default:
		s.Upstream = f.contactPeer
	}
	return s
}

// Bounds implements protocols.Bounded.
func (f *Follower) Bounds(dst []protocols.Bound) []protocols.Bound {
	bound := func(quantity string, value, limit int) protocols.Bound {
		return protocols.Bound{Quantity: quantity, Value: uint64(value), Max: uint64(limit)}
	}
	return append(dst,
		bound("pieces that wait for earlier blocks", len(f.nextBlock.waitingPieces), maxWaitingPieces),
		bound("bytes that wait for earlier blocks", f.nextBlock.waitingBytes, maxWaitingBytes),
		bound("bytes that wait for signature checks", f.backlog.bytes, maxBacklogBytes),
		bound("bytes of retained blocks", f.store.bytes, f.store.maxBytes),
		bound("accounts of served peers", len(f.server.accounts), f.maxAccounts()),
		bound("open challenges", len(f.prover.challenges), maxChallenges),
		bound("requests that wait for a proof of age", f.prover.unansweredCount, f.maxUnansweredProofs()),
		bound("submitted operations", len(f.submissions), maxSubmissions),
		bound("positions that wait to become overdue", len(f.lag.sightings), maxSightings),
	)
}
