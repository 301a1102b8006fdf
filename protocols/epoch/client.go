// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// Client is a client of a cluster whose members change. In each epoch it runs a client of the protocol. Whoever gets a request of an
// epoch that is over answers with the links from there on; the client checks them and sends its requests again, with the same timestamps, so that each
// is executed once.
type Client struct {
	answered backoff.Repeats[protocols.NodeID] // limits the replicas that keep asking for the same links

	*system
	cfg  protocols.Config
	env  protocols.Env
	own  protocols.Env
	boot protocols.Boot

	proven *proven
	links  []Link
	record *Record
	sum    protocols.Digest

	inner protocols.Client
	at    *place
	// The open requests, oldest first, and the timestamp of the last one.
	open      []request
	timestamp uint64
	watches   bool

	// heard gets the messages of this package that are for whoever changes the members.
	heard func(from protocols.NodeID, m protocols.Message)
	// See Attend and Read.
	attends   bool
	newReader NewReader
}

// request is an operation that has no result yet. Its timestamp is 0 until the client of the protocol has named it.
type request struct {
	id, timestamp uint64
	op            []byte
}

// resumer is a client that may have several requests open, whose timestamps need not follow each other.
type resumer interface {
	// Resume is Invoke for a request that has a timestamp already. The calls follow Start at once, oldest first.
	Resume(id, timestamp uint64, op []byte)
}

// Start implements protocols.Node.
func (c *Client) Start(env protocols.Env, boot protocols.Boot) {
	c.env, c.own, c.boot = env, env.Sub(Path), boot
	c.timestamp = boot.Timestamp()
	c.proven = c.company.of(c.opt.Beside, env.Self())
	c.enter(c.founding, c.founding.Digest(env.Auth()))
	c.learn(env.Self(), c.known())
	c.announce()
	c.begin()
	if c.attends {
		c.own.SetTimer(silence, timerAttend, 0)
	}
}

func (c *Client) enter(r *Record, sum protocols.Digest) {
	c.record, c.sum = r, sum
	r.judgeBy(c.own.Auth())
	c.rosters.enter(r)
}

// announce has the host know the present members. Those on the way there may have left, and their addresses may belong to others.
func (c *Client) announce() {
	protocols.Admit(c.env, present(c.record))
	c.enters(c.record, c.links)
}

// begin starts the client of the present epoch.
func (c *Client) begin() {
	t := newTenure(c.record.Group(), nil)
	t.seen = func(ev *protocols.Event) bool {
		switch ev.Kind {
		case protocols.EventInvoked:
			if ev.Timestamp <= c.timestamp { // once more, in another epoch
				return false
			}
			c.timestamp = ev.Timestamp
			c.open[len(c.open)-1].timestamp = ev.Timestamp
		case protocols.EventAccepted:
			c.open = slices.DeleteFunc(c.open, func(r request) bool { return r.timestamp == ev.Timestamp })
		}
		return !t.over
	}
	c.at = newPlace(within(c.env, c.record.Epoch), t)
	if cfg := c.config(&c.cfg, c.record, c.env.Self()); c.newReader != nil {
		c.inner = c.newReader(cfg, c.certified)
	} else {
		c.inner = c.entry.NewClient(cfg)
	}
	boot, last := c.boot, c.timestamp
	many, resumes := c.inner.(resumer)
	if len(c.open) > 0 && !resumes {
		last-- // the next one is that of the open request
	}
	boot.Incarnation, boot.Offset = uint32(last>>32), uint32(last)
	c.inner.Start(c.at, boot)
	for _, r := range c.open {
		if resumes {
			many.Resume(r.id, r.timestamp, r.op)
		} else {
			c.inner.Invoke(r.id, r.op)
		}
	}
}

// move leaves the client of an epoch that is over for one of the present epoch.
func (c *Client) move() {
	c.announce()
	c.at.tenure.over = true
	c.begin()
}

// Invoke implements protocols.Client.
func (c *Client) Invoke(id uint64, op []byte) {
	if c.follow() {
		c.move()
	}
	c.open = append(c.open, request{id: id, op: op})
	c.inner.Invoke(id, op)
	c.watch()
}

// Kinds and period of the timers of a client that may have slept.
const (
	timerSilence uint32 = 0x0903
	timerAttend  uint32 = 0x0904
	silence             = 2 * time.Second
)

// watch looks now and then whether the oldest open request is still the same.
func (c *Client) watch() {
	if c.opt.Known != nil && !c.watches && len(c.open) > 0 {
		c.watches = true
		c.own.SetTimer(silence, timerSilence, c.open[0].timestamp)
	}
}

// onSilence handles the end of that time.
func (c *Client) onSilence(timestamp uint64) {
	if c.watches = false; len(c.open) == 0 {
		return
	}
	if timestamp == c.open[0].timestamp {
		c.takeSaved()
	}
	c.watch()
}

// takeSaved follows the links that somebody saved, if they are news.
func (c *Client) takeSaved() {
	before := c.record.Epoch
	if c.learn(c.env.Self(), c.known()); c.record.Epoch != before {
		c.move()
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
			c.bring(e.From, m.Epoch)
		default:
			if c.heard != nil {
				c.heard(e.From, m)
			}
		}
	case OfPath(e.Path) != c.record.Epoch || !v.Checked():
	default:
		if by, ok := c.at.envelope(e); ok {
			c.inner.Receive(by, m, v)
		}
	}
}

// bring sends a member the links that it lacks: a new one may be asked for its word before it knows the cluster.
func (c *Client) bring(to protocols.NodeID, epoch uint64) {
	if links := c.trail().Answer(&Ask{Epoch: epoch}); links != nil {
		if ok, _ := c.answered.Allow(c.env.Now().Sub(0), to, c.record.Epoch+epoch); ok {
			c.own.Send(to, links)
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
		c.own.Send(from, &Ask{Epoch: c.record.Epoch})
	}
	c.at.tenure.over = true
	c.begin()
}

// follow goes through the links that another client of this process has checked, and reports whether there are any.
func (c *Client) follow() bool {
	all, before := c.proven.all(), len(c.links)
	for i := before; i < len(all); i++ {
		c.links = all[: i+1 : i+1]
		c.enter(&all[i].Record, all[i].Record.Digest(c.own.Auth()))
	}
	return len(c.links) > before
}

// learn goes through links as far as they are good.
func (c *Client) learn(from protocols.NodeID, links []Link) {
	c.follow()
	links = c.record.after(links)
	good, err := c.record.prove(links, c.own.Auth())
	if err != nil {
		c.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
	}
	c.proven.add(append(c.links, links[:good]...))
	c.follow()
}

// Timeout implements protocols.Node.
func (c *Client) Timeout(t protocols.Timer) {
	switch {
	case t.Path == Path && t.Kind == timerSilence:
		c.onSilence(t.Arg)
	case t.Path == Path && t.Kind == timerAttend:
		c.attend()
	case t.Path != Path && OfPath(t.Path) == c.record.Epoch:
		// The clients of a process probe in turns, so only one of them may have been sent the new epoch.
		if len(c.open) > 0 && c.follow() {
			c.move()
		} else {
			c.inner.Timeout(t)
		}
	}
}

// Record returns the record of the present epoch, as far as the client knows.
func (c *Client) Record() *Record { return c.record }

// Links returns the links to the present epoch.
func (c *Client) Links() []Link { return c.links }
