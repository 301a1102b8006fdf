// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// Offence is the kind of misbehaviour that a Verdict proves.
type Offence uint8

// The offences. All except Refusal and Unresponsive count as cheating: they are proved by messages that the accused
// signed and that a correct node would never sign.
const (
	// Stranger: the accused started an exchange with a node that is not its successor.
	Stranger Offence = iota + 1
	// BadSecret: the accused sent a KeyResponse with an invalid secret.
	BadSecret
	// BadServe: the accused sent a Serve that is invalid or does not match its attestation.
	BadServe
	// BadAck: the accused sent an Ack that does not match the Serve.
	BadAck
	// BadCofactor: the accused sent a Receipt with an invalid cofactor.
	BadCofactor
	// BadLift: the accused, a designated monitor, sent a Lift that does not match the Receipt.
	BadLift
	// SplitKey: the accused committed to different round keys with different predecessors.
	SplitKey
	// Unlisted: the accused acknowledged an exchange but omitted it from its reports.
	Unlisted
	// TwoReports: the accused signed two different reports of one round.
	TwoReports
	// Unbalanced: the accused did not forward exactly the updates that it had received.
	Unbalanced
	// BadBox: the accused sent an Accuse whose ciphertext is not a signed Serve of the exchange.
	BadBox
	// BadAnswer: the accused sent an Answer whose ciphertext is not a signed KeyResponse of the exchange.
	BadAnswer
	// Refusal: the accused did not answer a majority of its monitors, although it was provably alive.
	Refusal
	// Unresponsive: the accused did not answer a majority of its monitors, and may have crashed.
	Unresponsive
	endOfOffences
)

var offenceNames = [...]string{
	"?", "stranger", "bad-secret", "bad-serve", "bad-ack", "bad-cofactor", "bad-lift", "split-key", "unlisted",
	"two-reports", "unbalanced", "bad-box", "bad-answer", "refusal", "unresponsive",
}

func (o Offence) String() string {
	if o < endOfOffences {
		return offenceNames[o]
	}
	return offenceNames[0]
}

// Cheating reports whether the accused contradicted itself or broke a rule under its own
// signature.
func (o Offence) Cheating() bool { return o < Refusal }

// evidenceCounts holds the lengths of a Verdict's evidence fields, from Requests to Statements.
type evidenceCounts [12]int

// anyEvidenceCount marks an evidence field of variable length in requiredEvidence.
const anyEvidenceCount = -1

func (v *Verdict) evidenceCounts() evidenceCounts {
	return evidenceCounts{
		len(v.Requests), len(v.Responses), len(v.Serves), len(v.Owned), len(v.Acks), len(v.Receipts),
		len(v.Lifts), len(v.Reports), len(v.Accuses), len(v.Answers), len(v.Private), len(v.Statements),
	}
}

// requiredEvidence lists the evidence that each offence needs. Stranger needs either a KeyRequest or a Serve.
var requiredEvidence = [endOfOffences]evidenceCounts{
	Stranger:     {anyEvidenceCount, 0, anyEvidenceCount},
	BadSecret:    {0, 1},
	BadServe:     {0, 1, 1, anyEvidenceCount},
	BadAck:       {0, 1, 1, anyEvidenceCount, 1},
	BadCofactor:  {0, 0, 0, 0, 0, 1},
	BadLift:      {0, 0, 0, 0, 0, 1, 1},
	SplitKey:     {0, 0, 0, 0, 0, 2},
	Unlisted:     {0, 0, 0, 0, 1, 0, 0, 1},
	TwoReports:   {0, 0, 0, 0, 0, 0, 0, 2},
	Unbalanced:   {0, 0, 0, 0, 1, anyEvidenceCount, 0, 2},
	BadBox:       {0, 1, 0, 0, 0, 0, 0, 0, 1},
	BadAnswer:    {0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 32},
	Refusal:      {0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, anyEvidenceCount},
	Unresponsive: {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, anyEvidenceCount},
}

var errInnocent = errors.New("the messages signed by the accused show no offence")

// Prove verifies a verdict from public data alone: the configuration, the epochs of the rounds concerned, and the
// public keys in auth. path is the Env path at which the nodes run. Changing any bit of a verdict invalidates it.
func Prove(c *Config, epochs []*Epoch, auth protocols.Auth, path string, v *Verdict) error {
	r := &verifier{Config: c, auth: auth, path: path}
	for _, e := range epochs {
		p, err := c.Plans.Of(e)
		if err != nil {
			return err
		}
		r.plans = append(r.plans, p)
	}
	return r.verifyVerdict(v)
}

// verifyVerdict returns nil if the verdict proves its offence.
func (r *verifier) verifyVerdict(v *Verdict) error {
	if v.Kind == 0 || v.Kind >= endOfOffences {
		return fmt.Errorf("unknown offence %d", v.Kind)
	}
	have, want := v.evidenceCounts(), requiredEvidence[v.Kind]
	for i := range have {
		if want[i] != anyEvidenceCount && have[i] != want[i] {
			return fmt.Errorf("a proof of %v needs %v pieces, got %v", v.Kind, want, have)
		}
	}
	accused, round, err := r.findOffender(v)
	if err != nil {
		return fmt.Errorf("%v: %w", v.Kind, err)
	}
	if accused != v.Accused || round != v.Round {
		return fmt.Errorf("%v of %d in round %d, not of %d in round %d", v.Kind, accused, round, v.Accused, v.Round)
	}
	return nil
}

// findOffender checks a verdict's evidence, and returns the offender and the round that the evidence proves.
func (r *verifier) findOffender(v *Verdict) (protocols.NodeID, uint64, error) {
	switch v.Kind {
	case Stranger:
		return r.proveUnplannedExchange(v)
	case BadSecret:
		k := &v.Responses[0]
		if err := r.checkPlannedAndSigned(k); err != nil {
			return 0, 0, err
		}
		return k.Exchange.To, k.Exchange.Round, innocentUnless(r.checkSecret(k) != nil)
	case BadServe, BadAck:
		return r.proveBadServeOrAck(v)
	case BadCofactor:
		m := &v.Receipts[0]
		if err := r.checkPlannedAndSigned(m); err != nil {
			return 0, 0, err
		}
		return m.Ack.Exchange.To, m.Ack.Exchange.Round, innocentUnless(r.checkCofactor(m) != nil)
	case BadLift:
		return r.proveBadLift(&v.Receipts[0], &v.Lifts[0])
	case SplitKey:
		a, b := &v.Receipts[0], &v.Receipts[1]
		if err := errors.Join(r.checkPlannedAndSigned(a), r.checkPlannedAndSigned(b)); err != nil {
			return 0, 0, err
		}
		x, y := &a.Ack.Exchange, &b.Ack.Exchange
		return x.To, x.Round, innocentUnless(x.To == y.To && x.Round == y.Round &&
			string(a.Attestation.Key) != string(b.Attestation.Key))
	case Unlisted:
		return r.proveUnlistedAck(&v.Acks[0], &v.Reports[0])
	case TwoReports:
		a, b := &v.Reports[0], &v.Reports[1]
		if err := errors.Join(r.checkPlannedAndSigned(a), r.checkPlannedAndSigned(b)); err != nil {
			return 0, 0, err
		}
		return a.Node, a.Round, innocentUnless(a.Node == b.Node && a.Round == b.Round &&
			a.digest(r.auth) != b.digest(r.auth))
	case Unbalanced:
		return r.proveForwardingMismatch(v)
	case BadBox:
		return r.proveBadEncryptedServe(&v.Responses[0], &v.Accuses[0])
	case BadAnswer:
		a, b := &v.Accuses[0], &v.Answers[0]
		if err := errors.Join(r.checkPlannedAndSigned(a), r.checkPlannedAndSigned(b)); err != nil {
			return 0, 0, err
		}
		ours := a.Exchange == b.Exchange && b.Accuse == a.digest(r.auth) && len(a.Public) > 0 &&
			string(publicKeyOf(v.Private)) == string(a.Public)
		return b.Exchange.To, b.Exchange.Round, innocentUnless(ours && !r.decryptAnswer(v.Private, b, new(KeyResponse)))
	default:
		return r.proveOmission(v)
	}
}

func innocentUnless(yes bool) error {
	if yes {
		return nil
	}
	return errInnocent
}

// checkPlannedAndSigned checks that a message belongs to the plan and has valid signatures.
func (r *verifier) checkPlannedAndSigned(m protocols.WireMessage) error {
	if x, ok := m.(*Report); ok {
		if !r.reportMatchesPlan(x) {
			return errors.New("the report is about exchanges that are not in the plan")
		}
	} else if _, ok := r.plannedExchange(exchangeOf(m)); !ok {
		return errors.New("the exchange is not in the plan")
	}
	return r.checkSignatures(m)
}

// checkSignatures verifies the signatures of a message.
func (r *verifier) checkSignatures(m protocols.WireMessage) error {
	for _, p := range appendSignedParts(nil, r.auth, r.path, m) {
		if !r.auth.VerifyPart(&p, 0, 0) {
			return fmt.Errorf("invalid signature of node %d", p.Signer)
		}
	}
	if x, ok := m.(*Receipt); ok && !r.receiptIsConsistent(x) {
		return errors.New("the parts of the receipt do not belong together")
	}
	return nil
}

func (r *verifier) proveUnplannedExchange(v *Verdict) (protocols.NodeID, uint64, error) {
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
	if err := r.checkSignatures(m); err != nil {
		return 0, 0, err
	}
	p := r.plan(x.Round)
	if p == nil || p.Number != x.Epoch {
		return 0, 0, fmt.Errorf("round %d of epoch %d is not known", x.Round, x.Epoch)
	}
	_, planned := r.plannedExchange(x)
	return x.From, x.Round, innocentUnless(!planned)
}

// evidenceBuffermap implements buffermapView with the buffermap and the referenced updates from a verdict.
type evidenceBuffermap struct {
	*verifier
	response *KeyResponse
	byIndex  map[uint32]*Update
}

func (e *evidenceBuffermap) entry(u *Update) string {
	b, _ := e.Buffermap.Append(nil, e.response.Secret, u.buffermapInput(e.auth, e.Scheme))
	return string(b)
}

func (e *evidenceBuffermap) updateAt(place uint32) *Update { return e.byIndex[place] }

func (e *evidenceBuffermap) contains(u *Update) bool {
	entry, size := e.entry(u), e.Buffermap.EntrySize()
	if len(e.response.Owned)%size != 0 {
		return false // a correct sender treats a malformed buffermap as empty
	}
	for i := 0; i+size <= len(e.response.Owned); i += size {
		if string(e.response.Owned[i:i+size]) == entry {
			return true
		}
	}
	return false
}

// newEvidenceBuffermap checks that owned holds exactly the updates that the Serve refers to by index, and returns a
// view of them.
func (r *verifier) newEvidenceBuffermap(k *KeyResponse, s *Serve, owned []*Update) (*evidenceBuffermap, error) {
	e := &evidenceBuffermap{verifier: r, response: k, byIndex: make(map[uint32]*Update)}
	size := r.Buffermap.EntrySize()
	for _, place := range s.buffermapIndices() {
		if (int64(place)+1)*int64(size) > int64(len(k.Owned)) {
			continue
		}
		if len(owned) == 0 || owned[0] == nil || !r.isAuthentic(owned[0]) ||
			e.entry(owned[0]) != string(k.Owned[int(place)*size:int(place+1)*size]) {
			return nil, fmt.Errorf("position %d of the buffermap does not match the supplied update", place)
		}
		e.byIndex[place], owned = owned[0], owned[1:]
	}
	if len(owned) > 0 {
		return nil, errors.New("there are updates that no item refers to")
	}
	return e, nil
}

// buffermapIndices returns the distinct buffermap indices that a Serve refers to, in ascending order.
func (s *Serve) buffermapIndices() []uint32 {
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

func (r *verifier) proveBadServeOrAck(v *Verdict) (protocols.NodeID, uint64, error) {
	k, s := &v.Responses[0], &v.Serves[0]
	if err := errors.Join(r.checkPlannedAndSigned(k), r.checkPlannedAndSigned(s), r.checkSecret(k)); err != nil {
		return 0, 0, err
	}
	if !r.serveMatchesResponse(k, s) {
		return 0, 0, errors.New("the Serve does not answer the KeyResponse")
	}
	e, err := r.newEvidenceBuffermap(k, s, v.Owned)
	if err != nil {
		return 0, 0, err
	}
	x := &k.Exchange
	sums, err := r.checkServe(k, s, e)
	if v.Kind == BadServe {
		return x.From, x.Round, innocentUnless(err != nil)
	}
	if err != nil {
		return 0, 0, err
	}
	a := &v.Acks[0]
	if err := r.checkPlannedAndSigned(a); err != nil {
		return 0, 0, err
	}
	return x.To, x.Round, innocentUnless(a.Attestation == s.Attestation.digest(r.auth) &&
		!slices.EqualFunc(a.Sums, sums, Sum.equal))
}

func (r *verifier) proveBadLift(m *Receipt, l *Lift) (protocols.NodeID, uint64, error) {
	if err := errors.Join(r.checkPlannedAndSigned(m), r.checkPlannedAndSigned(l), r.checkCofactor(m)); err != nil {
		return 0, 0, err
	}
	x := &m.Ack.Exchange
	at, _ := r.plannedExchange(x)
	value, err := r.liftHash(m)
	if err != nil {
		return 0, 0, err
	}
	same := *x == l.Exchange && l.Ack == m.Ack.digest(r.auth) &&
		at.Designated(x.To, slices.Index(at.Predecessors(x.To), x.From)) == l.By
	return l.By, x.Round, innocentUnless(same && (!value.Equal(l.Value) || string(l.Key) != string(m.Attestation.Key)))
}

func (r *verifier) proveUnlistedAck(a *Ack, m *Report) (protocols.NodeID, uint64, error) {
	if err := errors.Join(r.checkPlannedAndSigned(a), r.checkPlannedAndSigned(m)); err != nil {
		return 0, 0, err
	}
	x := &a.Exchange
	at, _ := r.plannedExchange(x)
	list, round := m.Received, x.Round
	if a.Late {
		list, round = m.LateReceived, x.Round+1
	}
	j := slices.Index(at.Predecessors(x.To), x.From)
	return x.To, x.Round, innocentUnless(m.Node == x.To && m.Round == round &&
		(len(list) == 0 || list[j] != a.digest(r.auth)))
}

// proveForwardingMismatch recomputes the hash of one batch from the accused's receipts, and compares it with an
// acknowledgement that the accused reported.
func (r *verifier) proveForwardingMismatch(v *Verdict) (protocols.NodeID, uint64, error) {
	a, received, accepted := &v.Acks[0], &v.Reports[0], &v.Reports[1]
	if err := errors.Join(r.checkPlannedAndSigned(a), r.checkPlannedAndSigned(received),
		r.checkPlannedAndSigned(accepted)); err != nil {
		return 0, 0, err
	}
	x := &a.Exchange
	at, _ := r.plannedExchange(x)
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
	if received.Node != x.From || x.Round <= received.Round || x.Round > batch.Round+window || p == nil ||
		!p.Has(x.From) {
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
		if err := errors.Join(r.checkPlannedAndSigned(m), r.checkCofactor(m)); err != nil {
			return 0, 0, err
		}
		if m.Ack.digest(r.auth) != d || m.Ack.Exchange != (Exchange{
			Epoch: p.Number, Round: batch.Round, From: preds[j], To: x.From,
		}) || m.Ack.Late != batch.Late {
			return 0, 0, errors.New("the report lacks the receipt")
		}
		l, err := r.liftHash(m)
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
	return x.From, x.Round, innocentUnless(!r.ackCoversBatch(a, batch))
}

func (r *verifier) proveBadEncryptedServe(k *KeyResponse, m *Accuse) (protocols.NodeID, uint64, error) {
	if err := errors.Join(r.checkPlannedAndSigned(k), r.checkPlannedAndSigned(m)); err != nil {
		return 0, 0, err
	}
	ours := k.Exchange == m.Exchange && m.Response == k.digest(r.auth) && len(m.Box) > 0
	return m.Exchange.From, m.Exchange.Round, innocentUnless(ours && !r.decryptServe(k, m, new(Serve)))
}

// decryptServe decrypts an accusation's Box into s, and reports whether s is a correctly signed reply to k.
func (r *verifier) decryptServe(k *KeyResponse, m *Accuse, s *Serve) bool {
	return decryptMessage(r.serveEncryptionKey(k), m.Box, s) && r.serveMatchesResponse(k, s) &&
		r.checkSignatures(s) == nil
}

func (r *verifier) proveOmission(v *Verdict) (protocols.NodeID, uint64, error) {
	if len(v.Statements) != r.majority() {
		return 0, 0, fmt.Errorf("%d statements; the proof needs %d", len(v.Statements), r.majority())
	}
	first := &v.Statements[0]
	p := r.plan(first.Exchange.Round)
	if p == nil || p.Number != first.Exchange.Epoch || !p.Has(first.Accused) || first.What == 0 ||
		first.What >= endOfAskKinds {
		return 0, 0, errors.New("the statement is about an exchange that is not in the plan")
	}
	for i := range v.Statements {
		s := &v.Statements[i]
		if !s.sameSubject(first) || i > 0 && v.Statements[i-1].By >= s.By || p.Monitors(s.Accused).Index(s.By) < 0 {
			return 0, 0, errors.New("the statements must come from different monitors and be about the same exchange")
		}
		if err := r.checkSignatures(s); err != nil {
			return 0, 0, err
		}
	}
	if v.Kind == Refusal {
		m := &v.Reports[0]
		if err := r.checkPlannedAndSigned(m); err != nil {
			return 0, 0, err
		}
		if m.Node != first.Accused || m.Round != first.Exchange.Round+2 {
			return 0, 0, errors.New("the report predates the monitors' request, " +
				"so it does not prove that the node was alive")
		}
	}
	return first.Accused, first.Exchange.Round, nil
}
