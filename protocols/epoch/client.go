// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// Client is a client of a reconfigurable cluster. It runs one client of the wrapped protocol per epoch. A replica that
// receives a request for an ended epoch replies with the links from that epoch on. The client verifies them and resends
// its requests with the same timestamps, so each is executed once.
type Client struct {
	answered backoff.Repeats[protocols.NodeID] // rate-limits replicas that repeat a request for links

	*system
	cfg    protocols.Config
	env    protocols.Env
	ownEnv protocols.Env
	boot   protocols.Boot

	cache  *linkCache
	links  []Link
	record *Record
	sum    protocols.Digest

	inner    protocols.Client
	innerEnv *rankEnv
	// The pending requests, oldest first, and the timestamp of the latest request.
	pending   []request
	timestamp uint64
	watching  bool

	// onOperatorMessage, if set, receives the messages of this package that are meant for an Operator.
	onOperatorMessage func(from protocols.NodeID, m protocols.Message)
	// See Attend and Read.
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
	// Resume is Invoke for a request that already has a timestamp. It is called right after Start, oldest request first.
	Resume(id, timestamp uint64, op []byte)
}

// Start implements protocols.Node.
func (c *Client) Start(env protocols.Env, boot protocols.Boot) {
	c.env, c.ownEnv, c.boot = env, env.Sub(Path), boot
	c.timestamp = boot.Timestamp()
	c.cache = c.caches.of(c.opt.Beside, env.Self())
	c.enter(c.founding, c.founding.Digest(env.Auth()))
	c.learn(env.Self(), c.savedLinks())
	c.announce()
	c.startInner()
	if c.pollsEpochs {
		c.ownEnv.SetTimer(pollInterval, timerAttend, 0)
	}
}

func (c *Client) enter(r *Record, sum protocols.Digest) {
	c.record, c.sum = r, sum
	r.applySignatureRule(c.ownEnv.Auth())
	c.rosters.enter(r)
}

// announce passes the current members to the host. It omits intermediate epochs, whose members may have left and whose
// addresses may have been reused.
func (c *Client) announce() {
	protocols.Admit(c.env, currentPeers(c.record))
	c.notifyEntered(c.record, c.links)
}

// startInner starts the inner client of the current epoch and resubmits the pending requests.
func (c *Client) startInner() {
	t := newEpochScope(c.record.Group(), nil)
	t.filter = func(ev *protocols.Event) bool {
		switch ev.Kind {
		case protocols.EventInvoked:
			if ev.Timestamp <= c.timestamp { // resubmitted in a later epoch
				return false
			}
			c.timestamp = ev.Timestamp
			c.pending[len(c.pending)-1].timestamp = ev.Timestamp
		case protocols.EventAccepted:
			c.pending = slices.DeleteFunc(c.pending, func(r request) bool { return r.timestamp == ev.Timestamp })
		}
		return !t.ended
	}
	c.innerEnv = newRankEnv(epochEnv(c.env, c.record.Epoch), t)
	if cfg := c.config(&c.cfg, c.record, c.env.Self()); c.newReader != nil {
		c.inner = c.newReader(cfg, c.verifyCertificate)
	} else {
		c.inner = c.entry.NewClient(cfg)
	}
	boot, last := c.boot, c.timestamp
	many, resumes := c.inner.(resumer)
	if len(c.pending) > 0 && !resumes {
		last-- // so that the pending request gets its timestamp again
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
	c.announce()
	c.innerEnv.scope.ended = true
	c.startInner()
}

// Invoke implements protocols.Client.
func (c *Client) Invoke(id uint64, op []byte) {
	if c.followCache() {
		c.switchEpoch()
	}
	c.pending = append(c.pending, request{id: id, op: op})
	c.inner.Invoke(id, op)
	c.watch()
}

// Kinds and period of the timers with which a client detects epochs that it has missed.
const (
	timerSilence uint32 = 0x0903
	timerAttend  uint32 = 0x0904
	pollInterval        = 2 * time.Second
)

// watch sets a timer to detect that the oldest pending request has stalled.
func (c *Client) watch() {
	if c.opt.Known != nil && !c.watching && len(c.pending) > 0 {
		c.watching = true
		c.ownEnv.SetTimer(pollInterval, timerSilence, c.pending[0].timestamp)
	}
}

// onSilence handles the timer of watch: it loads the saved links if the same request is still pending.
func (c *Client) onSilence(timestamp uint64) {
	if c.watching = false; len(c.pending) == 0 {
		return
	}
	if timestamp == c.pending[0].timestamp {
		c.loadSavedLinks()
	}
	c.watch()
}

// loadSavedLinks follows the links from Options.Known if they lead to a later epoch.
func (c *Client) loadSavedLinks() {
	before := c.record.Epoch
	if c.learn(c.env.Self(), c.savedLinks()); c.record.Epoch != before {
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
		if by, ok := c.innerEnv.envelope(e); ok {
			c.inner.Receive(by, m, v)
		}
	}
}

// sendLinks sends a member the links that it lacks. A new member may receive DRAFT before it has any of them.
func (c *Client) sendLinks(to protocols.NodeID, epoch uint64) {
	if links := c.trail().Answer(&Ask{Epoch: epoch}); links != nil {
		if ok, _ := c.answered.Allow(c.env.Now().Sub(0), to, c.record.Epoch+epoch); ok {
			c.ownEnv.Send(to, links)
		}
	}
}

// onLinks handles LINKS.
func (c *Client) onLinks(from protocols.NodeID, m *Links) {
	before := c.record.Epoch
	if c.learn(from, m.Links); c.record.Epoch == before {
		return
	}
	c.announce()
	if len(m.Links) == maxLinks {
		c.ownEnv.Send(from, &Ask{Epoch: c.record.Epoch})
	}
	c.innerEnv.scope.ended = true
	c.startInner()
}

// followCache advances over the links that clients of this process have verified, and reports whether any were new.
func (c *Client) followCache() bool {
	all, before := c.cache.all(), len(c.links)
	for i := before; i < len(all); i++ {
		c.links = all[: i+1 : i+1]
		c.enter(&all[i].Record, all[i].Record.Digest(c.ownEnv.Auth()))
	}
	return len(c.links) > before
}

// learn verifies links and advances over their valid prefix.
func (c *Client) learn(from protocols.NodeID, links []Link) {
	c.followCache()
	links = c.record.after(links)
	good, err := c.record.prove(links, c.ownEnv.Auth())
	if err != nil {
		c.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
	}
	c.cache.add(append(c.links, links[:good]...))
	c.followCache()
}

// Timeout implements protocols.Node.
func (c *Client) Timeout(t protocols.Timer) {
	switch {
	case t.Path == Path && t.Kind == timerSilence:
		c.onSilence(t.Arg)
	case t.Path == Path && t.Kind == timerAttend:
		c.pollEpoch()
	case t.Path != Path && OfPath(t.Path) == c.record.Epoch:
		// The clients of a process probe in turns, so only one of them may have been sent the new epoch.
		if len(c.pending) > 0 && c.followCache() {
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
