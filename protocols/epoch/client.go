// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// Client is a client of a reconfigurable cluster. It runs one client of the wrapped protocol per epoch.
//
// If a request is for an epoch that has ended, the replica replies with proofs of the later epoch changes (see [Link]).
// The client verifies the proofs and resends its requests. The requests keep their timestamps, so each is executed
// once.
type Client struct {
	askBackoff backoff.Repeats[protocols.NodeID] // rate-limits the answers to a replica that repeats ASK

	*system
	cfg    protocols.Config
	env    protocols.Env
	ownEnv protocols.Env
	boot   protocols.Boot

	linkCache    *linkCache
	links        []Link
	record       *Record
	recordDigest protocols.Digest

	inner    protocols.Client
	innerEnv *rankEnv
	// The pending requests, oldest first, and the timestamp of the latest request.
	pending       []request
	lastTimestamp uint64
	stallTimerSet bool

	// onOperatorMessage, if set, receives the messages of this package that are meant for an Operator.
	onOperatorMessage func(from protocols.NodeID, m protocols.Message)
	// pollsEpochs makes the client poll for later epochs even without a pending request; see [Attend]. newReader is set
	// by [Read].
	pollsEpochs bool
	newReader   NewReader
}

// request is an operation that has no result yet. Its timestamp is 0 until the inner client assigns it.
type request struct {
	id, timestamp uint64
	op            []byte
}

// resumer is a client that may have several outstanding requests, whose timestamps need not be consecutive.
type resumer interface {
	// Resume is like Invoke, but for a request that already has a timestamp. It is called right after Start, oldest
	// request first.
	Resume(id, timestamp uint64, op []byte)
}

// Start implements protocols.Node.
func (c *Client) Start(env protocols.Env, boot protocols.Boot) {
	c.env, c.ownEnv, c.boot = env, env.Sub(Path), boot
	c.lastTimestamp = boot.Timestamp()
	c.linkCache = c.linkCaches.forClient(c.opt.Beside, env.Self())
	c.enterEpoch(c.foundingRecord, c.foundingRecord.Digest(env.Auth()))
	c.learnLinks(env.Self(), c.savedLinks())
	c.announceMembers()
	c.startInner()
	if c.pollsEpochs {
		c.ownEnv.SetTimer(pollInterval, timerPollEpoch, 0)
	}
}

func (c *Client) enterEpoch(r *Record, sum protocols.Digest) {
	c.record, c.recordDigest = r, sum
	r.applySignatureRule(c.ownEnv.Auth())
	c.rosters.add(r)
}

// announceMembers passes the current members to the host. It omits intermediate epochs, whose members may have left and
// whose addresses may have been reused.
func (c *Client) announceMembers() {
	protocols.Admit(c.env, currentPeers(c.record))
	c.notifyEntered(c.record, c.links)
}

// startInner starts the inner client of the current epoch and resubmits the pending requests.
func (c *Client) startInner() {
	t := newEpochScope(c.record.Group(), nil)
	t.filter = func(ev *protocols.Event) bool {
		switch ev.Kind {
		case protocols.EventInvoked:
			if ev.Timestamp <= c.lastTimestamp { // the request was already reported in an earlier epoch
				return false
			}
			c.lastTimestamp = ev.Timestamp
			c.pending[len(c.pending)-1].timestamp = ev.Timestamp
		case protocols.EventAccepted:
			c.pending = slices.DeleteFunc(c.pending, func(r request) bool { return r.timestamp == ev.Timestamp })
		}
		return !t.ended
	}
	c.innerEnv = newRankEnv(epochEnv(c.env, c.record.Epoch), t)
	cfg := c.innerConfig(&c.cfg, c.record, c.env.Self())
	if c.newReader != nil {
		c.inner = c.newReader(cfg, c.verifyCertificate)
	} else {
		c.inner = c.entry.NewClient(cfg)
	}
	boot, last := c.boot, c.lastTimestamp
	many, resumes := c.inner.(resumer)
	if len(c.pending) > 0 && !resumes {
		last-- // makes the inner client assign the pending request its original timestamp
	}
	boot.Incarnation, boot.Offset = uint32(last>>32), uint32(last)
	c.inner.Start(c.innerEnv, boot)
	for _, r := range c.pending {
		if resumes {
			many.Resume(r.id, r.timestamp, r.op)
		} else {
			c.inner.Invoke(r.id, r.op)
		}
	}
}

// switchEpoch replaces the inner client of an ended epoch with a client of the current epoch.
func (c *Client) switchEpoch() {
	c.announceMembers()
	c.innerEnv.scope.ended = true
	c.startInner()
}

// Invoke implements protocols.Client.
func (c *Client) Invoke(id uint64, op []byte) {
	if c.applyCachedLinks() {
		c.switchEpoch()
	}
	c.pending = append(c.pending, request{id: id, op: op})
	c.inner.Invoke(id, op)
	c.armStallTimer()
}

// Kinds and period of the timers with which a client detects epochs that it has missed.
const (
	timerStall     uint32 = 0x0903
	timerPollEpoch uint32 = 0x0904
	pollInterval          = 2 * time.Second
)

// armStallTimer sets a timer to detect that the oldest pending request has stalled.
func (c *Client) armStallTimer() {
	if c.opt.Known != nil && !c.stallTimerSet && len(c.pending) > 0 {
		c.stallTimerSet = true
		c.ownEnv.SetTimer(pollInterval, timerStall, c.pending[0].timestamp)
	}
}

// onStallTimer loads the saved proofs of epoch changes (Options.Known) if the request with this timestamp is still
// pending, because the client may have missed a reconfiguration.
func (c *Client) onStallTimer(timestamp uint64) {
	c.stallTimerSet = false
	if len(c.pending) == 0 {
		return
	}
	if timestamp == c.pending[0].timestamp {
		c.loadSavedLinks()
	}
	c.armStallTimer()
}

// loadSavedLinks loads the saved proofs of epoch changes (Options.Known), and switches epochs if they prove a later
// epoch.
func (c *Client) loadSavedLinks() {
	before := c.record.Epoch
	c.learnLinks(c.env.Self(), c.savedLinks())
	if c.record.Epoch != before {
		c.switchEpoch()
	}
}

// Receive implements protocols.Node.
func (c *Client) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch {
	case e.Path == Path:
		switch m := m.(type) {
		case *Links:
			c.onLinks(e.From, m)
		case *Ask:
			c.sendLinks(e.From, m.Epoch)
		default:
			if c.onOperatorMessage != nil {
				c.onOperatorMessage(e.From, m)
			}
		}
	case OfPath(e.Path) != c.record.Epoch || !v.Checked():
	default:
		if by, ok := c.innerEnv.translateEnvelope(e); ok {
			c.inner.Receive(by, m, v)
		}
	}
}

// sendLinks sends a member the proofs of all epoch changes since the given epoch. A new member needs these proofs if it
// receives an operator's DRAFT before it has reached the operator's current epoch.
func (c *Client) sendLinks(to protocols.NodeID, epoch uint64) {
	if links := c.trail().Answer(&Ask{Epoch: epoch}); links != nil {
		if ok, _ := c.askBackoff.Allow(c.env.Now().Sub(0), to, c.record.Epoch+epoch); ok {
			c.ownEnv.Send(to, links)
		}
	}
}

// onLinks handles LINKS.
func (c *Client) onLinks(from protocols.NodeID, m *Links) {
	before := c.record.Epoch
	c.learnLinks(from, m.Links)
	if c.record.Epoch == before {
		return
	}
	c.announceMembers()
	if len(m.Links) == maxLinksPerMessage {
		c.ownEnv.Send(from, &Ask{Epoch: c.record.Epoch})
	}
	c.innerEnv.scope.ended = true
	c.startInner()
}

// applyCachedLinks advances to the latest epoch that any client of this process has verified. It reports whether the
// epoch changed.
func (c *Client) applyCachedLinks() bool {
	all, before := c.linkCache.all(), len(c.links)
	for i := before; i < len(all); i++ {
		c.links = all[: i+1 : i+1]
		c.enterEpoch(&all[i].Record, all[i].Record.Digest(c.ownEnv.Auth()))
	}
	return len(c.links) > before
}

// learnLinks verifies a chain of links, and advances to the last epoch that the chain's valid prefix proves.
func (c *Client) learnLinks(from protocols.NodeID, links []Link) {
	c.applyCachedLinks()
	links = c.record.laterLinks(links)
	good, err := c.record.verifyLinks(links, c.ownEnv.Auth())
	if err != nil {
		c.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
	}
	c.linkCache.add(append(c.links, links[:good]...))
	c.applyCachedLinks()
}

// Timeout implements protocols.Node.
func (c *Client) Timeout(t protocols.Timer) {
	switch {
	case t.Path == Path && t.Kind == timerStall:
		c.onStallTimer(t.Arg)
	case t.Path == Path && t.Kind == timerPollEpoch:
		c.pollEpoch()
	case t.Path != Path && OfPath(t.Path) == c.record.Epoch:
		// First check the cache that the clients of this process share. These clients take turns probing the replicas, so
		// the proof of an epoch change may have reached only another client.
		if len(c.pending) > 0 && c.applyCachedLinks() {
			c.switchEpoch()
		} else {
			c.inner.Timeout(t)
		}
	}
}

// Record returns the record of the latest epoch that the client has verified.
func (c *Client) Record() *Record { return c.record }

// Links returns the links that lead to the current epoch.
func (c *Client) Links() []Link { return c.links }
