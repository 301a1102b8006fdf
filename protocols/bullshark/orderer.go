// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Orderer is Bullshark without an application: see the package comment.
type Orderer struct {
	slots.Base
	graph
	author
	fetching
	depth   uint64
	batches int
	links   int // that commit an anchor directly

	loose      [][]sealed       // batches of each author that no header has named yet
	waiting    []*vertex        // headers to acknowledge, as they came
	delivering protocols.NodeID // the author of the last delivered header
	mute       uint64           // see Promise
}

// Kinds of timer.
const (
	timerRound = slots.FirstTimer + iota
	timerFetch
	timerLinger
)

var (
	_ smr.Orderer       = (*Orderer)(nil)
	_ protocols.Bounded = (*Orderer)(nil)
)

func newOrderer(c *protocols.Config) *Orderer {
	o := &Orderer{depth: uint64(c.Options.Int("depth")), batches: c.Options.Int("batches"), loose: make([][]sealed, c.N)}
	o.carried, o.skipper, o.overdue = make(map[protocols.RequestKey]uint64), slots.NewSkipper(c), make([]uint64, c.N)
	cfg := slots.Configure(c, c.N)
	cfg.SlotMax, cfg.NoteMax, cfg.TurnSlots = cfg.BatchMax*o.batches, 1<<18, 2*c.N
	o.links = c.N - cfg.Quorum + 1
	o.Init(cfg, (*protocol)(o))
	return o
}

// Start implements protocols.Node.
func (o *Orderer) Start(env protocols.Env, boot protocols.Boot) {
	for _, r := range o.Open(env, boot) {
		m, ok := r.Message.(*Promise)
		if !ok {
			continue
		}
		o.made, o.mute = max(o.made, m.Made), max(o.mute, m.Mute)
		for i := range m.Acked {
			if v := o.restore(&m.Acked[i]); v != nil {
				v.acked = true
				o.round(v.Round).promised.Add(v.Author)
				if v.Author == o.Self {
					v.acks.Add(o.Self, o.Sign(TagAck, v.id))
				}
			}
		}
		for i := range m.Certified {
			o.restore(&m.Certified[i])
		}
	}
	o.Started(boot, o.View(), o.Primary())
}

// View implements smr.Orderer. It counts the anchors.
func (o *Orderer) View() uint64 { return o.complete / 2 }

// Primary implements smr.Orderer. It is the author of the next anchor; where one replica replies for all, that of the last delivered header.
func (o *Orderer) Primary() protocols.NodeID {
	if o.Requests == slots.Unchecked {
		return o.delivering
	}
	return o.anchorOf(o.complete | 1)
}

// Receive implements protocols.Node.
func (o *Orderer) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if o.Handle(e, m) || !v.All() {
		return
	}
	switch m := m.(type) {
	case *Batch:
		o.onBatch(e.From, m)
	case *Header:
		o.onHeader(e.From, m)
	case *Ack:
		o.onAck(e.From, m)
	case *Cert:
		o.onCert(e.From, m)
	case *Fetch:
		o.onFetch(e.From, m)
	case *Vertex:
		o.onVertex(e.From, m)
	}
	o.Step()
}

// Timeout implements protocols.Node.
func (o *Orderer) Timeout(t protocols.Timer) {
	if o.Expire(t) {
		return
	}
	switch t.Kind {
	case timerRound:
		if o.Extend(&o.timer, timerRound, o.timeout) {
			break
		}
		o.waited = o.waitsIn
		if o.waited%2 == 1 {
			o.Suspect(o.anchorOf(o.waited), o.View(), "no anchor in time")
			if author := o.anchorOf(o.waited); author != o.Self {
				o.skipper.Missed(author)
			}
			o.Entered(o.View()+1, o.anchorOf(o.waited+2))
		}
	case timerLinger:
		o.linger.Stop(o.Env)
		o.stopLingering()
	case timerFetch:
		if !o.Extend(&o.patience, timerFetch, o.fetchDelay) {
			o.fetch()
		}
	}
	o.Step()
}

func (o *Orderer) step() {
	for more := true; more; {
		if o.changed {
			o.commit()
		}
		o.graduate()
		o.acknowledge()
		more = o.advance()
	}
	o.watchLacking()
}

// promise logs what this replica is about to sign.
func (o *Orderer) promise(acked ...Vertex) {
	o.Promise(&Promise{Made: o.made, Mute: o.mute, Acked: acked}, func() protocols.WireMessage {
		m := &Promise{Made: o.made, Mute: o.mute}
		for _, r := range o.rounds {
			for i, v := range r.vertices {
				switch {
				case v == nil || r.number < o.cut() || r.delivered.Has(protocols.NodeID(i)):
				case v.acked:
					m.Acked = append(m.Acked, v.whole())
				case v.certified():
					m.Certified = append(m.Certified, Vertex{Cert: v.Cert})
				}
			}
		}
		return m
	})
}

// graduate ends the silence of a replica that lost its disk. Its earlier life had the certificates of a round at most one above the horizon, and
// acknowledged headers one round further. Certificates alone do not show that it has the state; a delivered anchor does.
func (o *Orderer) graduate() {
	if !o.Learns() {
		return
	}
	if horizon, ok := o.Horizon(); ok && o.complete >= 2 && o.complete-2 >= horizon && o.anchor > horizon {
		o.mute = horizon + 2
		o.promise()
		o.Graduate(o.View(), o.Primary())
	}
}

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	loose := 0
	for _, list := range o.loose {
		loose = max(loose, len(list))
	}
	below := 0
	if len(o.rounds) > 0 {
		below = int(o.floor - min(o.floor, o.rounds[0].number))
	}
	return append(
		o.Base.Bounds(dst),
		slots.Bound("batches of one author without a header", loose, looseHeaders*o.batches),
		slots.Bound("headers that wait for an ACK", len(o.waiting), (int(o.behindMost())+ahead)*o.N),
		slots.Bound("rounds below the garbage line", below, 0),
	)
}

// protocol is the Orderer as its Base sees it.
type protocol Orderer

func (p *protocol) Step()                         { (*Orderer)(p).step() }
func (p *protocol) Busy() bool                    { return (*Orderer)(p).open() || p.lacks }
func (p *protocol) Tick()                         { (*Orderer)(p).tick() }
func (p *protocol) Position() (uint64, [2]uint64) { return p.complete, [2]uint64{p.anchor} }

func (p *protocol) Help(to protocols.NodeID, s *slots.Status) { (*Orderer)(p).help(to, s) }
func (p *protocol) Note() []byte                              { return (*Orderer)(p).note() }
func (p *protocol) Skip(note []byte)                          { (*Orderer)(p).skip(note) }
func (*protocol) NewRecord() protocols.WireMessage            { return new(Delivered) }

func (p *protocol) Recall(record protocols.WireMessage) {
	if m, ok := record.(*Delivered); ok {
		if v := (*Orderer)(p).restore(&m.Vertex); v != nil {
			(*Orderer)(p).decide(v, m.Anchor)
		}
	}
}
