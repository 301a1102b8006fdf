// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"github.com/edgebft/edgebft/protocols"
)

// Device is a client that sends to gateways instead of replicas. It has one outstanding operation at a time, and
// implements protocols.Client.
type Device struct {
	cfg   *Config
	index uint32
	env   protocols.Env // the sub-environment for Path
	outer protocols.Env

	preferred   int // the gateway to try first
	blacklisted []bool
	number      uint64 // the number of the last request

	outstanding bool
	id          uint64
	op          []byte
	message     protocols.WireMessage // the current request
	current     int                   // the gateway contacted last
	asked       []bool
	answers     []string // per gateway: status and result, or "" without a reply
	quorum      int      // the number of matching replies required
	proof       *Proof   // the proof that is being cross-checked
	retries     int      // the number of timeouts of this operation
	timer       protocols.TimerID
	lastProof   *Proof
}

// Proof proves that a reading is included in a gateway's anchor. Verifying it requires only the root from the ledger;
// see Proof.Root.
type Proof struct {
	Device  uint32
	Reading []byte
	// Gateway is the index of the gateway that wrote the anchor.
	Gateway uint32
	Inclusion
}

// Root returns the root that must be in the ledger, or false if the proof is malformed.
func (p *Proof) Root(h protocols.Hasher) (protocols.Digest, bool) {
	return rootFromPath(h, leaf(h, p.Device, p.Number, p.Reading), p.Index, p.Count, p.Path)
}

var _ protocols.Client = (*Device)(nil)

// NewDevice returns the device with this ID. Device i initially prefers gateway i modulo the number of gateways.
func NewDevice(cfg *Config, id protocols.NodeID) *Device {
	d := &Device{cfg: cfg, index: uint32(id - protocols.FirstClient), blacklisted: make([]bool, cfg.Count)}
	d.preferred = int(d.index) % cfg.Count
	return d
}

// Proof returns the proof of the last reading, which the device keeps until the next one.
func (d *Device) Proof() *Proof { return d.lastProof }

// Start implements protocols.Node. Request numbers of earlier incarnations are not reused.
func (d *Device) Start(env protocols.Env, boot protocols.Boot) {
	d.outer, d.env, d.number = env, env.Sub(Path), boot.Timestamp()
}

// Invoke implements protocols.Client.
func (d *Device) Invoke(id uint64, op []byte) {
	d.outstanding, d.id, d.op, d.retries = true, id, op, 0
	d.submit()
}

// submit sends the operation under a new request number.
func (d *Device) submit() {
	d.number++
	m := &Submit{Number: d.number, Op: d.op}
	if !d.cfg.Anchored && !d.cfg.Signed {
		e := entry{kind: transaction, owner: d.index, number: d.number, body: d.op}
		d.cfg.sign(d.env.Auth(), &e)
		m.Signature = e.signature
	}
	d.message, d.proof, d.quorum = m, nil, 1
	if d.trustedCount() > 1 && d.env.Rand().IntN(1_000_000) < d.cfg.CheckPPM {
		d.quorum = 2
		d.cfg.stats.Checks++
	}
	d.startRound()
}

// startRound discards all replies and sends the request to the preferred gateway.
func (d *Device) startRound() {
	d.asked, d.answers = make([]bool, d.cfg.Count), make([]string, d.cfg.Count)
	if d.blacklisted[d.preferred] {
		d.preferred = d.nextGateway(d.preferred)
	}
	d.sendTo(d.preferred)
}

// trustedCount returns the number of gateways that are not blacklisted.
func (d *Device) trustedCount() int {
	n := 0
	for _, bad := range d.blacklisted {
		if !bad {
			n++
		}
	}
	return n
}

// nextGateway returns the next trusted gateway after g, preferring a gateway that has not been contacted yet. It
// returns g if no other gateway is trusted.
func (d *Device) nextGateway(g int) int {
	next := g
	for i := d.cfg.Count - 1; i > 0; i-- {
		if x := (g + i) % d.cfg.Count; !d.blacklisted[x] && (!d.asked[x] || d.asked[next]) {
			next = x
		}
	}
	return next
}

func (d *Device) sendTo(g int) {
	d.current, d.asked[g] = g, true
	d.env.Send(d.cfg.gateways[g], d.message)
	d.env.CancelTimer(d.timer)
	d.timer = d.env.SetTimer(d.cfg.Patience<<min(d.retries, 4), 0, 0)
}

// Timeout implements protocols.Node. Either the gateway did not reply, or no two replies match. An unresponsive gateway
// stops being the preferred gateway.
func (d *Device) Timeout(t protocols.Timer) {
	if t.ID != d.timer || !d.outstanding {
		return
	}
	d.retries++
	if d.answers[d.current] != "" {
		d.restart()
		return
	}
	d.cfg.stats.Silent++
	next := d.nextGateway(d.current)
	if d.current == d.preferred {
		d.preferred = next
	}
	d.sendTo(next)
}

// restart retries the operation from the beginning. A transaction keeps its number, so that it is not executed twice; a
// reading may be anchored twice.
func (d *Device) restart() {
	if d.cfg.Anchored {
		d.submit()
	} else {
		d.startRound()
	}
}

// Receive implements protocols.Node.
func (d *Device) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	g := d.cfg.gateways.Index(e.From)
	if !d.outstanding || e.Local || g < 0 || !d.asked[g] || d.blacklisted[g] || d.answers[g] != "" {
		return
	}
	switch m := m.(type) {
	case *Answer:
		_, reading := d.message.(*Submit)
		switch {
		case m.Number != d.number || reading && d.cfg.Anchored:
		case reading && m.Status != statusOK: // the ledger rejects only transactions with a bad signature
			d.blacklist(g)
			d.tryNextGateway(g)
		default:
			d.vote(g, string(append([]byte{m.Status}, m.Result...)))
		}
	case *Inclusion:
		if m.Number == d.number && d.cfg.Anchored && d.proof == nil {
			d.onInclusion(g, m)
		}
	}
}

// onInclusion handles an inclusion proof. To cross-check it, the device looks up its root through another gateway.
func (d *Device) onInclusion(g int, m *Inclusion) {
	p := &Proof{Device: d.index, Reading: d.op, Gateway: uint32(g), Inclusion: *m}
	root, ok := p.Root(d.env.Auth())
	switch {
	case !ok:
		d.blacklist(g)
		d.tryNextGateway(g)
	case d.quorum == 1:
		d.lastProof = p
		d.complete(nil)
	default:
		d.proof = p
		d.number++
		d.message = &Lookup{Number: d.number, Gateway: uint32(g), Slot: m.Slot}
		clear(d.asked)
		d.asked[g], d.answers[g] = true, string(append([]byte{statusOK}, anchorBody(m.Count, root)...))
		d.sendTo(d.nextGateway(g))
	}
}

// tryNextGateway sends the request to a gateway that has not been contacted yet. If none is left, the device waits for
// its timer, because a gateway may just be slow.
func (d *Device) tryNextGateway(g int) {
	if next := d.nextGateway(g); !d.asked[next] {
		d.sendTo(next)
	}
}

// vote records a gateway's reply. Once a quorum of replies match, it blacklists the gateways that disagree.
func (d *Device) vote(g int, answer string) {
	d.answers[g] = answer
	same := 0
	for _, a := range d.answers {
		if a == answer {
			same++
		}
	}
	if same < d.quorum {
		d.tryNextGateway(g)
		return
	}
	for i, a := range d.answers {
		if a != "" && a != answer {
			d.blacklist(i)
		}
	}
	switch {
	case d.proof == nil:
		d.complete([]byte(answer[1:]))
	case d.blacklisted[d.proof.Gateway]:
		d.submit()
	default:
		d.lastProof = d.proof
		d.complete(nil)
	}
}

// blacklist permanently excludes a gateway, unless it is the last trusted gateway.
func (d *Device) blacklist(g int) {
	d.cfg.stats.Liars++
	if d.trustedCount() > 1 {
		d.blacklisted[g] = true
	}
}

func (d *Device) complete(result []byte) {
	d.outstanding = false
	d.env.CancelTimer(d.timer)
	d.outer.Complete(protocols.Completion{ID: d.id, Result: result, Retransmissions: d.retries})
}
