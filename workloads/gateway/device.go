// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"github.com/edgebft/edgebft/protocols"
)

// Device is a client that sends to gateways instead of replicas. It has one outstanding operation at a time, and
// implements protocols.Client.
type Device struct {
	cfg      *Config
	index    uint32
	env      protocols.Env // outerEnv.Sub(Path), for the device's messages and timers
	outerEnv protocols.Env

	preferredGateway int // the gateway to try first
	blacklisted      []bool
	requestNumber    uint64 // the number of the last request

	hasOutstandingOp bool
	opID             uint64
	op               []byte
	currentRequest   protocols.WireMessage // the current request
	currentGateway   int                   // the gateway contacted last
	askedGateways    []bool
	answers          []string // per gateway: status and result, or "" without a reply
	quorum           int      // the number of matching replies required
	proofUnderCheck  *Proof   // the proof that is being cross-checked
	timeoutCount     int      // the number of timeouts of this operation
	timer            protocols.TimerID
	lastProof        *Proof
}

// Proof proves that a reading is included in an anchor, which is a Merkle root that a gateway wrote to the ledger.
// Verifying the proof requires only that root; see [Proof.Root].
type Proof struct {
	Device  uint32
	Reading []byte
	// Gateway is the index of the gateway that wrote the anchor.
	Gateway uint32
	Inclusion
}

// Root returns the root that must be in the ledger, or false if the proof is malformed.
func (p *Proof) Root(h protocols.Hasher) (protocols.Digest, bool) {
	return rootFromPath(h, hashLeaf(h, p.Device, p.Number, p.Reading), p.Index, p.Count, p.Path)
}

var _ protocols.Client = (*Device)(nil)

// NewDevice returns the device with this ID. Device i initially prefers gateway i modulo the number of gateways.
func NewDevice(cfg *Config, id protocols.NodeID) *Device {
	d := &Device{cfg: cfg, index: uint32(id - protocols.FirstClient), blacklisted: make([]bool, cfg.Count)}
	d.preferredGateway = int(d.index) % cfg.Count
	return d
}

// Proof returns the proof of the last reading, which the device keeps until the next reading is anchored.
func (d *Device) Proof() *Proof { return d.lastProof }

// Start implements protocols.Node. Request numbers of earlier incarnations are not reused.
func (d *Device) Start(env protocols.Env, boot protocols.Boot) {
	d.outerEnv, d.env, d.requestNumber = env, env.Sub(Path), boot.Timestamp()
}

// Invoke implements protocols.Client.
func (d *Device) Invoke(id uint64, op []byte) {
	d.hasOutstandingOp, d.opID, d.op, d.timeoutCount = true, id, op, 0
	d.submit()
}

// submit sends the operation under a new request number.
func (d *Device) submit() {
	d.requestNumber++
	m := &Submit{Number: d.requestNumber, Op: d.op}
	if !d.cfg.Anchored && !d.cfg.Signed {
		e := entry{kind: kindTransaction, owner: d.index, number: d.requestNumber, body: d.op}
		d.cfg.sign(d.env.Auth(), &e)
		m.Signature = e.signature
	}
	d.currentRequest, d.proofUnderCheck, d.quorum = m, nil, 1
	if d.trustedGatewayCount() > 1 && d.env.Rand().IntN(1_000_000) < d.cfg.CheckPPM {
		d.quorum = 2
		d.cfg.stats.Checks++
	}
	d.startAttempt()
}

// startAttempt discards all replies and sends the request to the preferred gateway.
func (d *Device) startAttempt() {
	d.askedGateways, d.answers = make([]bool, d.cfg.Count), make([]string, d.cfg.Count)
	if d.blacklisted[d.preferredGateway] {
		d.preferredGateway = d.nextGateway(d.preferredGateway)
	}
	d.sendTo(d.preferredGateway)
}

// trustedGatewayCount returns the number of gateways that are not blacklisted.
func (d *Device) trustedGatewayCount() int {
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
		if x := (g + i) % d.cfg.Count; !d.blacklisted[x] && (!d.askedGateways[x] || d.askedGateways[next]) {
			next = x
		}
	}
	return next
}

func (d *Device) sendTo(g int) {
	d.currentGateway, d.askedGateways[g] = g, true
	d.env.Send(d.cfg.gateways[g], d.currentRequest)
	d.env.CancelTimer(d.timer)
	d.timer = d.env.SetTimer(d.cfg.Patience<<min(d.timeoutCount, 4), 0, 0)
}

// Timeout implements protocols.Node. The timer fires if the gateway did not reply, or if no two replies match. An
// unresponsive gateway stops being the preferred gateway.
func (d *Device) Timeout(t protocols.Timer) {
	if t.ID != d.timer || !d.hasOutstandingOp {
		return
	}
	d.timeoutCount++
	if d.answers[d.currentGateway] != "" {
		d.retryOperation()
		return
	}
	d.cfg.stats.Silent++
	next := d.nextGateway(d.currentGateway)
	if d.currentGateway == d.preferredGateway {
		d.preferredGateway = next
	}
	d.sendTo(next)
}

// retryOperation retries the operation from the beginning. A transaction keeps its number, so that it is not executed
// twice; a reading may be anchored twice.
func (d *Device) retryOperation() {
	if d.cfg.Anchored {
		d.submit()
	} else {
		d.startAttempt()
	}
}

// Receive implements protocols.Node.
func (d *Device) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	g := d.cfg.gateways.Index(e.From)
	if !d.hasOutstandingOp || e.Local || g < 0 || !d.askedGateways[g] || d.blacklisted[g] || d.answers[g] != "" {
		return
	}
	switch m := m.(type) {
	case *Answer:
		_, isSubmit := d.currentRequest.(*Submit)
		switch {
		case m.Number != d.requestNumber || isSubmit && d.cfg.Anchored:
		case isSubmit && m.Status != statusOK: // the ledger rejects only bad signatures, so the gateway is faulty
			d.blacklist(g)
			d.tryNextGateway(g)
		default:
			d.recordReply(g, string(append([]byte{m.Status}, m.Result...)))
		}
	case *Inclusion:
		if m.Number == d.requestNumber && d.cfg.Anchored && d.proofUnderCheck == nil {
			d.onInclusion(g, m)
		}
	}
}

// onInclusion handles an inclusion proof. To cross-check the proof, the device looks up the anchored root through
// another gateway.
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
		d.proofUnderCheck = p
		d.requestNumber++
		d.currentRequest = &Lookup{Number: d.requestNumber, Gateway: uint32(g), Slot: m.Slot}
		clear(d.askedGateways)
		d.askedGateways[g], d.answers[g] = true, string(append([]byte{statusOK}, anchorBody(m.Count, root)...))
		d.sendTo(d.nextGateway(g))
	}
}

// tryNextGateway sends the request to a gateway that has not been contacted yet. If none is left, the device waits for
// its timer, because a gateway may just be slow.
func (d *Device) tryNextGateway(g int) {
	if next := d.nextGateway(g); !d.askedGateways[next] {
		d.sendTo(next)
	}
}

// recordReply records a gateway's reply. Once a quorum of replies match, it blacklists the gateways that disagree.
func (d *Device) recordReply(g int, answer string) {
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
	case d.proofUnderCheck == nil:
		d.complete([]byte(answer[1:]))
	case d.blacklisted[d.proofUnderCheck.Gateway]:
		d.submit()
	default:
		d.lastProof = d.proofUnderCheck
		d.complete(nil)
	}
}

// blacklist permanently excludes a gateway, unless it is the last trusted gateway.
func (d *Device) blacklist(g int) {
	d.cfg.stats.Liars++
	if d.trustedGatewayCount() > 1 {
		d.blacklisted[g] = true
	}
}

func (d *Device) complete(result []byte) {
	d.hasOutstandingOp = false
	d.env.CancelTimer(d.timer)
	d.outerEnv.Complete(protocols.Completion{ID: d.opID, Result: result, Retransmissions: d.timeoutCount})
}
