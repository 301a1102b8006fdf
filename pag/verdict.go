// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// Offence says what a Verdict is about.
type Offence uint8

// Offences. All but the last two are cheating: what the accused signed proves them, and a
// correct node never signs that.
const (
	// Stranger: it dealt with a node that the plan does not give it.
	Stranger Offence = iota + 1
	// BadSecret: its KeyResponse has an invalid secret.
	BadSecret
	// BadServe: it served what it must not, or attested something else.
	BadServe
	// BadAck: it acknowledged something else than it was served.
	BadAck
	// BadCofactor: its Receipt has an invalid cofactor.
	BadCofactor
	// BadLift: as a designated monitor it told something else than follows from the Receipt.
	BadLift
	// SplitKey: it told its predecessors different keys of one round.
	SplitKey
	// Unlisted: it acknowledged an exchange that its reports do not have.
	Unlisted
	// TwoReports: it made different reports of one round.
	TwoReports
	// Unbalanced: it did not forward what it had received.
	Unbalanced
	// BadBox: it sent something else than a Serve through the monitors.
	BadBox
	// BadAnswer: it sent something else than a KeyResponse through the monitors.
	BadAnswer
	// Refusal: most of its monitors asked in vain while it was alive.
	Refusal
	// Unresponsive: the same, and it gave no sign of life. It may have crashed.
	Unresponsive
	lastOffence
)

var offenceNames = [...]string{
	"?", "stranger", "bad-secret", "bad-serve", "bad-ack", "bad-cofactor", "bad-lift", "split-key", "unlisted",
	"two-reports", "unbalanced", "bad-box", "bad-answer", "refusal", "unresponsive",
}

func (o Offence) String() string {
	if o < lastOffence {
		return offenceNames[o]
	}
	return offenceNames[0]
}

// Cheating reports whether the accused contradicted itself or broke a rule under its own
// signature.
func (o Offence) Cheating() bool { return o < Refusal }

// pieces counts what a proof consists of; some marks what the proof itself says.
type pieces [12]int

const anyNumber = -1

func (v *Verdict) pieces() pieces {
	return pieces{
		len(v.Requests), len(v.Responses), len(v.Serves), len(v.Owned), len(v.Acks), len(v.Receipts),
		len(v.Lifts), len(v.Reports), len(v.Accuses), len(v.Answers), len(v.Private), len(v.Statements),
	}
}

// needs are the pieces by offence. A Stranger is proved by a request or by a Serve.
var needs = [lastOffence]pieces{
	Stranger:     {anyNumber, 0, anyNumber},
	BadSecret:    {0, 1},
	BadServe:     {0, 1, 1, anyNumber},
	BadAck:       {0, 1, 1, anyNumber, 1},
	BadCofactor:  {0, 0, 0, 0, 0, 1},
	BadLift:      {0, 0, 0, 0, 0, 1, 1},
	SplitKey:     {0, 0, 0, 0, 0, 2},
	Unlisted:     {0, 0, 0, 0, 1, 0, 0, 1},
	TwoReports:   {0, 0, 0, 0, 0, 0, 0, 2},
	Unbalanced:   {0, 0, 0, 0, 1, anyNumber, 0, 2},
	BadBox:       {0, 1, 0, 0, 0, 0, 0, 0, 1},
	BadAnswer:    {0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 32},
	Refusal:      {0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, anyNumber},
	Unresponsive: {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, anyNumber},
}

var errInnocent = errors.New("the messages signed by the accused show no offence")

// Prove checks a verdict by public knowledge alone: the configuration, the epochs of the
// rounds that it speaks of, and the public keys behind auth. path is that of the nodes' instance.
// A verdict that was changed in any bit does not pass.
func Prove(c *Config, epochs []*Epoch, auth protocols.Auth, path string, v *Verdict) error {
	r := &rules{Config: c, auth: auth, path: path}
	for _, e := range epochs {
		p, err := c.Plans.Of(e)
		if err != nil {
			return err
		}
		r.plans = append(r.plans, p)
	}
	return r.prove(v)
}

// prove returns nil if the verdict proves its offence.
func (r *rules) prove(v *Verdict) error {
	if v.Kind == 0 || v.Kind >= lastOffence {
		return fmt.Errorf("unknown offence %d", v.Kind)
	}
	have, want := v.pieces(), needs[v.Kind]
	for i := range have {
		if want[i] != anyNumber && have[i] != want[i] {
			return fmt.Errorf("a proof of %v needs %v pieces, got %v", v.Kind, want, have)
		}
	}
	accused, round, err := r.offence(v)
	if err != nil {
		return fmt.Errorf("%v: %w", v.Kind, err)
	}
	if accused != v.Accused || round != v.Round {
		return fmt.Errorf("%v of %d in round %d, not of %d in round %d", v.Kind, accused, round, v.Accused, v.Round)
	}
	return nil
}

// offence returns the node that committed the offence which a verdict proves, and the round.
func (r *rules) offence(v *Verdict) (protocols.NodeID, uint64, error) {
	switch v.Kind {
	case Stranger:
		return r.stranger(v)
	case BadSecret:
		k := &v.Responses[0]
		if err := r.authentic(k); err != nil {
			return 0, 0, err
		}
		return k.Exchange.To, k.Exchange.Round, guilty(r.secret(k) != nil)
	case BadServe, BadAck:
		return r.served(v)
	case BadCofactor:
		m := &v.Receipts[0]
		if err := r.authentic(m); err != nil {
			return 0, 0, err
		}
		return m.Ack.Exchange.To, m.Ack.Exchange.Round, guilty(r.cofactor(m) != nil)
	case BadLift:
		return r.badLift(&v.Receipts[0], &v.Lifts[0])
	case SplitKey:
		a, b := &v.Receipts[0], &v.Receipts[1]
		if err := errors.Join(r.authentic(a), r.authentic(b)); err != nil {
			return 0, 0, err
		}
		x, y := &a.Ack.Exchange, &b.Ack.Exchange
		return x.To, x.Round, guilty(x.To == y.To && x.Round == y.Round && string(a.Attestation.Key) != string(b.Attestation.Key))
	case Unlisted:
		return r.unlisted(&v.Acks[0], &v.Reports[0])
	case TwoReports:
		a, b := &v.Reports[0], &v.Reports[1]
		if err := errors.Join(r.authentic(a), r.authentic(b)); err != nil {
			return 0, 0, err
		}
		return a.Node, a.Round, guilty(a.Node == b.Node && a.Round == b.Round && a.digest(r.auth) != b.digest(r.auth))
	case Unbalanced:
		return r.unbalanced(v)
	case BadBox:
		return r.badBox(&v.Responses[0], &v.Accuses[0])
	case BadAnswer:
		a, b := &v.Accuses[0], &v.Answers[0]
		if err := errors.Join(r.authentic(a), r.authentic(b)); err != nil {
			return 0, 0, err
		}
		ours := a.Exchange == b.Exchange && b.Accuse == a.digest(r.auth) && len(a.Public) > 0 && string(publicOf(v.Private)) == string(a.Public)
		return b.Exchange.To, b.Exchange.Round, guilty(ours && !r.opens(v.Private, b, new(KeyResponse)))
	default:
		return r.omission(v)
	}
}

func guilty(yes bool) error {
	if yes {
		return nil
	}
	return errInnocent
}

// authentic checks the signatures of a message, and that the plan has its exchange.
func (r *rules) authentic(m protocols.WireMessage) error {
	if x, ok := m.(*Report); ok {
		if !r.shape(x) {
			return errors.New("the report is about exchanges that are not in the plan")
		}
	} else if _, ok := r.planned(exchangeOf(m)); !ok {
		return errors.New("the exchange is not in the plan")
	}
	return r.sealed(m)
}

// sealed checks the signatures of a message.
func (r *rules) sealed(m protocols.WireMessage) error {
	for _, p := range partsOf(nil, r.auth, r.path, m) {
		if !r.auth.VerifyPart(&p, 0, 0) {
			return fmt.Errorf("invalid signature of node %d", p.Signer)
		}
	}
	if x, ok := m.(*Receipt); ok && !r.receipt(x) {
		return errors.New("the parts of the receipt do not belong together")
	}
	return nil
}

func (r *rules) stranger(v *Verdict) (protocols.NodeID, uint64, error) {
	if len(v.Requests)+len(v.Serves) != 1 {
		return 0, 0, errors.New("the proof needs exactly one message")
	}
	var m protocols.WireMessage
	if len(v.Requests) == 1 {
		m = &v.Requests[0]
	} else {
		s := &v.Serves[0]
		if m = s; s.Attestation.Content != s.digest(r.auth) {
			return 0, 0, errors.New("the Serve is not the one that was attested")
		}
	}
	x := exchangeOf(m)
	if err := r.sealed(m); err != nil {
		return 0, 0, err
	}
	p := r.plan(x.Round)
	if p == nil || p.Number != x.Epoch {
		return 0, 0, fmt.Errorf("round %d of epoch %d is not known", x.Round, x.Epoch)
	}
	_, planned := r.planned(x)
	return x.From, x.Round, guilty(!planned)
}

// exhibit is the owner in a proof: the buffermap with the updates that its places stand for.
type exhibit struct {
	*rules
	k      *KeyResponse
	places map[uint32]*Update
}

func (e *exhibit) entry(u *Update) string {
	b, _ := e.Buffermap.Append(nil, e.k.Secret, u.buffered(e.auth, e.Scheme))
	return string(b)
}

func (e *exhibit) update(place uint32) *Update { return e.places[place] }

func (e *exhibit) owns(u *Update) bool {
	entry, size := e.entry(u), e.Buffermap.EntrySize()
	if len(e.k.Owned)%size != 0 {
		return false // a correct sender treats a malformed buffermap as empty
	}
	for i := 0; i+size <= len(e.k.Owned); i += size {
		if string(e.k.Owned[i:i+size]) == entry {
			return true
		}
	}
	return false
}

// exhibit matches the updates of a proof with the references of the Serve.
func (r *rules) exhibit(k *KeyResponse, s *Serve, owned []*Update) (*exhibit, error) {
	e := &exhibit{rules: r, k: k, places: make(map[uint32]*Update)}
	size := r.Buffermap.EntrySize()
	for _, place := range s.references() {
		if int64(place+1)*int64(size) > int64(len(k.Owned)) {
			continue
		}
		if len(owned) == 0 || owned[0] == nil || !r.genuine(owned[0]) || e.entry(owned[0]) != string(k.Owned[int(place)*size:int(place+1)*size]) {
			return nil, fmt.Errorf("position %d of the buffermap does not match the supplied update", place)
		}
		e.places[place], owned = owned[0], owned[1:]
	}
	if len(owned) > 0 {
		return nil, errors.New("there are updates that no item refers to")
	}
	return e, nil
}

// references lists the places that a Serve refers to, each once.
func (s *Serve) references() []uint32 {
	var list []uint32
	for i := range s.Batches {
		for j := range s.Batches[i].Items {
			if it := &s.Batches[i].Items[j]; it.Update == nil {
				list = append(list, it.Owned)
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func (r *rules) served(v *Verdict) (protocols.NodeID, uint64, error) {
	k, s := &v.Responses[0], &v.Serves[0]
	if err := errors.Join(r.authentic(k), r.authentic(s), r.secret(k)); err != nil {
		return 0, 0, err
	}
	if !r.answers(k, s) {
		return 0, 0, errors.New("the Serve does not answer the KeyResponse")
	}
	e, err := r.exhibit(k, s, v.Owned)
	if err != nil {
		return 0, 0, err
	}
	x := &k.Exchange
	sums, err := r.serve(k, s, e)
	if v.Kind == BadServe {
		return x.From, x.Round, guilty(err != nil)
	}
	if err != nil {
		return 0, 0, err
	}
	a := &v.Acks[0]
	if err := r.authentic(a); err != nil {
		return 0, 0, err
	}
	return x.To, x.Round, guilty(a.Attestation == s.Attestation.digest(r.auth) && !slices.EqualFunc(a.Sums, sums, Sum.equal))
}

func (r *rules) badLift(m *Receipt, l *Lift) (protocols.NodeID, uint64, error) {
	if err := errors.Join(r.authentic(m), r.authentic(l), r.cofactor(m)); err != nil {
		return 0, 0, err
	}
	x := &m.Ack.Exchange
	at, _ := r.planned(x)
	value, err := r.lift(m)
	if err != nil {
		return 0, 0, err
	}
	same := *x == l.Exchange && l.Ack == m.Ack.digest(r.auth) && at.Designated(x.To, slices.Index(at.Predecessors(x.To), x.From)) == l.By
	return l.By, x.Round, guilty(same && (!value.Equal(l.Value) || string(l.Key) != string(m.Attestation.Key)))
}

func (r *rules) unlisted(a *Ack, m *Report) (protocols.NodeID, uint64, error) {
	if err := errors.Join(r.authentic(a), r.authentic(m)); err != nil {
		return 0, 0, err
	}
	x := &a.Exchange
	at, _ := r.planned(x)
	list, round := m.Received, x.Round
	if a.Late {
		list, round = m.LateReceived, x.Round+1
	}
	j := slices.Index(at.Predecessors(x.To), x.From)
	return x.To, x.Round, guilty(m.Node == x.To && m.Round == round && (len(list) == 0 || list[j] != a.digest(r.auth)))
}

// unbalanced computes from the receipts what the accused had to forward from one batch, and
// compares it with an acknowledgement that it accepted.
func (r *rules) unbalanced(v *Verdict) (protocols.NodeID, uint64, error) {
	a, received, accepted := &v.Acks[0], &v.Reports[0], &v.Reports[1]
	if err := errors.Join(r.authentic(a), r.authentic(received), r.authentic(accepted)); err != nil {
		return 0, 0, err
	}
	x := &a.Exchange
	at, _ := r.planned(x)
	d, i := a.digest(r.auth), slices.Index(at.Successors(x.From), x.To)
	inTime := accepted.Round == x.Round && accepted.Sent[i] == d
	later := accepted.Round == x.Round+1 && len(accepted.LateSent) > 0 && accepted.LateSent[i] == d
	if accepted.Node != x.From || !inTime && !later {
		return 0, 0, errors.New("the accused did not accept the acknowledgement")
	}

	list, batch := received.Received, Sum{Round: received.Round}
	if len(v.Receipts) > 0 && v.Receipts[0].Ack.Late {
		list, batch = received.LateReceived, Sum{Round: received.Round - 1, Late: true}
	}
	window := uint64(r.Window)
	if batch.Late {
		window++
	}
	p := r.plan(batch.Round)
	if received.Node != x.From || x.Round <= received.Round || x.Round > batch.Round+window || p == nil || !p.Has(x.From) {
		return 0, 0, errors.New("the report is not of a round that was due")
	}
	preds := p.Round(batch.Round).Predecessors(x.From)
	receipts := v.Receipts
	var lifts []sethash.Hash
	for j, d := range list {
		if d.IsZero() {
			continue
		}
		if len(receipts) == 0 {
			return 0, 0, errors.New("a receipt is missing")
		}
		m := &receipts[0]
		receipts = receipts[1:]
		if err := errors.Join(r.authentic(m), r.cofactor(m)); err != nil {
			return 0, 0, err
		}
		if m.Ack.digest(r.auth) != d || m.Ack.Exchange != (Exchange{Epoch: p.Number, Round: batch.Round, From: preds[j], To: x.From}) || m.Ack.Late != batch.Late {
			return 0, 0, errors.New("the report lacks the receipt")
		}
		l, err := r.lift(m)
		if err != nil {
			return 0, 0, err
		}
		lifts = append(lifts, l)
	}
	if len(receipts) > 0 {
		return 0, 0, errors.New("there are more receipts than in the report")
	}
	sum, err := r.Scheme.Combine(lifts...)
	if err != nil {
		return 0, 0, err
	}
	batch.Hash = sum
	return x.From, x.Round, guilty(!r.acknowledges(a, batch))
}

func (r *rules) badBox(k *KeyResponse, m *Accuse) (protocols.NodeID, uint64, error) {
	if err := errors.Join(r.authentic(k), r.authentic(m)); err != nil {
		return 0, 0, err
	}
	ours := k.Exchange == m.Exchange && m.Response == k.digest(r.auth) && len(m.Box) > 0
	return m.Exchange.From, m.Exchange.Round, guilty(ours && !r.boxed(k, m, new(Serve)))
}

// boxed opens the box of an accusation and checks that it has a Serve of its signer.
func (r *rules) boxed(k *KeyResponse, m *Accuse, s *Serve) bool {
	return open(r.secretKey(k), m.Box, s) && r.answers(k, s) && r.sealed(s) == nil
}

func (r *rules) omission(v *Verdict) (protocols.NodeID, uint64, error) {
	if len(v.Statements) != r.majority() {
		return 0, 0, fmt.Errorf("%d statements; the proof needs %d", len(v.Statements), r.majority())
	}
	first := &v.Statements[0]
	p := r.plan(first.Exchange.Round)
	if p == nil || p.Number != first.Exchange.Epoch || !p.Has(first.Accused) || first.What == 0 || first.What >= lastAsk {
		return 0, 0, errors.New("the statement is about an exchange that is not in the plan")
	}
	for i := range v.Statements {
		s := &v.Statements[i]
		if !s.about(first) || i > 0 && v.Statements[i-1].By >= s.By || p.Monitors(s.Accused).Index(s.By) < 0 {
			return 0, 0, errors.New("the statements must come from different monitors and be about the same exchange")
		}
		if err := r.sealed(s); err != nil {
			return 0, 0, err
		}
	}
	if v.Kind == Refusal {
		m := &v.Reports[0]
		if err := r.authentic(m); err != nil {
			return 0, 0, err
		}
		if m.Node != first.Accused || m.Round != first.Exchange.Round+2 {
			return 0, 0, errors.New("the report predates the monitors' request, so it does not prove that the node was alive")
		}
	}
	return first.Accused, first.Exchange.Round, nil
}

// badServe is the proof against a predecessor.
func (n *Node) badServe(x *round, j int, m *Serve) *Verdict {
	v := &Verdict{Kind: BadServe, Accused: m.Attestation.Exchange.From, Round: x.number, Responses: []KeyResponse{*n.response(x, j)}, Serves: []Serve{*m}}
	for _, place := range m.references() {
		if int64(place) < int64(len(x.listed)) {
			v.Owned = append(v.Owned, x.listed[place].Update)
		}
	}
	return v
}

// badAck is the proof against a successor.
func (n *Node) badAck(x *round, o *outbound, m *Ack) *Verdict {
	v := &Verdict{Kind: BadAck, Accused: o.to, Round: x.number, Responses: []KeyResponse{*o.response}, Serves: []Serve{*o.serve}, Acks: []Ack{*m}}
	for _, place := range o.serve.references() {
		for i := range o.serve.Batches {
			if j := slices.IndexFunc(o.serve.Batches[i].Items, func(it Item) bool { return it.Update == nil && it.Owned == place }); j >= 0 {
				v.Owned = append(v.Owned, x.due[i].items[j].Update)
				break
			}
		}
	}
	return v
}

// blame makes an offence known to the committee, to the monitors of the accused and to those of this
// node. A verdict that does not prove it is not sent.
func (n *Node) blame(v *Verdict) {
	if n.excused(v.Accused, n.round) || v.Accused == n.self {
		return
	}
	if err := n.prove(v); err != nil {
		n.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: v.Accused, Note: "no proof: " + err.Error()})
		return
	}
	n.convict(v)
	for _, to := range []protocols.Group{n.Committee, n.plan(n.round).Monitors(v.Accused), n.plan(n.round).Monitors(n.self)} {
		if len(to) > 0 {
			n.multicast(to, v)
		}
	}
}

func (n *Node) convict(v *Verdict) {
	n.guilty[v.Accused] = n.round
	n.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Seq: v.Round, Peer: v.Accused, Note: v.Kind.String()})
}

// onVerdict takes the proof of somebody else. To check one takes time, so a node that sends one
// which proves nothing is not listened to any more in this epoch.
func (n *Node) onVerdict(from protocols.NodeID, v *Verdict) {
	if from == v.Accused {
		return // it would be excused by its monitors, while the committee knows nothing
	}
	_, babbler := n.ignored[from]
	if p := n.plan(n.round); babbler || v.Accused == n.self || p == nil || !p.Has(from) || n.excused(v.Accused, n.round) {
		return
	}
	if n.prove(v) != nil {
		n.ignored[from] = struct{}{}
		return
	}
	n.convict(v)
}
