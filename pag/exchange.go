// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// inboundExchange is the state of an exchange with a predecessor.
type inboundExchange struct {
	response  *KeyResponse
	receipt   *Receipt
	ackDigest protocols.Digest // digest of receipt.Ack
	answer    *Answer
	verdict   *Verdict // set if the predecessor cheated
}

// outboundExchange is the state of an exchange with a successor.
type outboundExchange struct {
	to                protocols.NodeID
	response          *KeyResponse
	serve             *Serve
	attestationDigest protocols.Digest // digest of serve.Attestation
	ack               *Ack
	ackDigest         protocols.Digest
	sendCount         int // transmissions of the pending KEY-REQUEST or SERVE
	accusation        *Accuse
	ephemeralKey      []byte   // private key for accuse.Public
	verdict           *Verdict // set if the successor cheated
}

// exchange returns the identifier of this round's exchange between two nodes.
func (x *roundState) exchange(from, to protocols.NodeID) Exchange {
	return Exchange{Epoch: x.plan.Number, Round: x.number, From: from, To: to}
}

// findInbound returns the round of an exchange in which this node receives, and the sender's index among the
// predecessors. The index is -1 if there is no such exchange.
func (n *Node) findInbound(x *Exchange) (*roundState, int) {
	r := n.findRound(x.Round)
	if r == nil || x.To != n.self || x.Epoch != r.plan.Number {
		return nil, -1
	}
	return r, slices.Index(r.graph.Predecessors(n.self), x.From)
}

// findOutbound returns the round and the state of an exchange in which this node serves, or nil.
func (n *Node) findOutbound(x *Exchange) (*roundState, *outboundExchange) {
	r := n.findRound(x.Round)
	if r == nil || x.From != n.self || x.Epoch != r.plan.Number {
		return nil, nil
	}
	for i := range r.outbound {
		if r.outbound[i].to == x.To {
			return r, &r.outbound[i]
		}
	}
	return nil, nil
}

// allowsDirectExchange reports whether x is the current round and has not been closed.
func (n *Node) allowsDirectExchange(x *roundState) bool {
	return x.number == n.round && x.report == nil
}

// allowsLateExchange reports whether monitors may still relay the unfinished exchanges of round x. They may do so from
// the close of round x until the close of the next round.
func (n *Node) allowsLateExchange(x *roundState) bool {
	next := n.findRound(x.number + 1)
	return x.report != nil && (next == nil || next.report == nil)
}

// sendKeyRequest begins an exchange with a successor (message 1).
func (n *Node) sendKeyRequest(x *roundState, o *outboundExchange) {
	m := &KeyRequest{Exchange: x.exchange(n.self, o.to)}
	m.Signature = n.auth.Sign(TagKeyRequest, m.digest(n.auth))
	n.send(o.to, m)
	o.sendCount++
}

// onKeyRequest answers a predecessor's KEY-REQUEST with KEY-RESPONSE (message 2). A signed request from any other node
// proves the offence Stranger.
func (n *Node) onKeyRequest(m *KeyRequest) {
	x, j := n.findInbound(&m.Exchange)
	switch {
	case x == nil:
	case j < 0:
		n.publishVerdict(&Verdict{
			Kind: Stranger, Accused: m.Exchange.From, Round: x.number, Requests: []KeyRequest{*m},
		})
	case n.allowsDirectExchange(x):
		n.send(m.Exchange.From, n.keyResponseFor(x, j))
	}
}

// keyResponseFor returns the KeyResponse for predecessor j. Repeated calls return equal messages.
func (n *Node) keyResponseFor(x *roundState, j int) *KeyResponse {
	in := &x.inbound[j]
	if in.response == nil {
		s := &x.keys.Shares[j]
		m := &KeyResponse{
			Exchange: x.exchange(x.graph.Predecessors(n.self)[j], n.self), Secret: s.Secret, Share: s.Commitment,
			Key: x.keys.Commitment,
		}
		list := scratchPool.Get().(*scratchLists)
		defer list.release()
		for _, h := range x.buffermap {
			list.updates = append(list.updates, h.buffermapInput(n.auth, n.Scheme))
		}
		// Append cannot fail with a secret that this node drew.
		m.Owned, _ = n.Buffermap.Append(make([]byte, 0, len(x.buffermap)*n.Buffermap.EntrySize()), s.Secret,
			list.updates...)
		m.Signature = n.auth.Sign(TagKeyResponse, m.digest(n.auth))
		in.response = m
	}
	return in.response
}

// onKeyResponse checks the secret and serves the successor.
func (n *Node) onKeyResponse(m *KeyResponse) {
	x, o := n.findOutbound(&m.Exchange)
	if o == nil || o.response != nil || o.ack != nil || o.verdict != nil || !n.allowsDirectExchange(x) ||
		!n.acceptKeyResponse(x, o, m) {
		return
	}
	n.send(o.to, o.serve)
	o.sendCount = 1
}

// acceptKeyResponse validates a KeyResponse and prepares the Serve for it. If the secret is invalid, it publishes a
// verdict and returns false.
func (n *Node) acceptKeyResponse(x *roundState, o *outboundExchange, m *KeyResponse) bool {
	if err := n.checkSecret(m); err != nil {
		o.verdict = &Verdict{Kind: BadSecret, Accused: o.to, Round: x.number, Responses: []KeyResponse{*m}}
		n.publishVerdict(o.verdict)
		return false
	}
	o.response = m
	o.serve = n.buildServe(x, m)
	o.attestationDigest = o.serve.Attestation.digest(n.auth)
	return true
}

// checkSecret validates the secret of a KeyResponse against its commitments.
func (r *verifier) checkSecret(m *KeyResponse) error {
	return r.Scheme.CheckSecret(m.Secret, m.Share, m.Key)
}

// buildServe returns the Serve and its Attestation (messages 3 and 4). The Serve lists all updates that the node must
// forward. An update that the successor already has is sent as an index into the successor's buffermap.
func (n *Node) buildServe(x *roundState, k *KeyResponse) *Serve {
	list := scratchPool.Get().(*scratchLists)
	defer list.release()
	for _, w := range x.batchesToServe {
		for i := range w.items {
			list.updates = append(list.updates, w.items[i].buffermapInput(n.auth, n.Scheme))
		}
	}
	// The secret is valid, so only the successor's buffermap can cause an error. A malformed buffermap counts as empty.
	own, _ := n.Buffermap.Append(make([]byte, 0, len(list.updates)*n.Buffermap.EntrySize()), k.Secret, list.updates...)
	places, err := sethash.Match(n.Buffermap, k.Owned, own)
	if err != nil {
		places = nil
	}
	next := 0
	m := &Serve{Response: k.digest(n.auth), Salt: make([]byte, 16), Batches: make([]Batch, len(x.batchesToServe))}
	binary.BigEndian.PutUint64(m.Salt, n.env.Rand().Uint64())
	binary.BigEndian.PutUint64(m.Salt[8:], n.env.Rand().Uint64())
	for i, w := range x.batchesToServe {
		b := &m.Batches[i]
		*b = Batch{
			Round: w.round, Late: w.late, Key: w.keys.Key, Commitment: w.keys.Commitment,
			Items: make([]Item, len(w.items)),
		}
		for j, it := range w.items {
			t := sethash.Term{Element: list.updates[next].Element, Count: it.count}
			next++
			if next <= len(places) && places[next-1] >= 0 {
				b.Items[j] = Item{Owned: uint32(places[next-1]), Count: it.count}
				list.exempt = append(list.exempt, t)
				continue
			}
			b.Items[j] = Item{Update: it.Update, Count: it.count}
			if n.mustForward(it.Update, x.number) {
				list.forward = append(list.forward, t)
			} else {
				list.exempt = append(list.exempt, t)
			}
		}
	}
	a := &m.Attestation
	*a = Attestation{Exchange: k.Exchange, Content: m.digest(n.auth), Share: k.Share, Key: k.Key}
	a.Forward, _ = n.Scheme.Hash(n.Scheme.Product(list.forward), k.Secret) // the secret was checked
	a.Rest, _ = n.Scheme.Hash(n.Scheme.Product(list.exempt), k.Secret)
	a.Signature = n.auth.Sign(TagAttestation, a.digest(n.auth))
	return m
}

// onServe handles SERVE. It accepts the updates while the round is open, and repeats the Ack for a duplicate.
func (n *Node) onServe(m *Serve) {
	x, j := n.findInbound(&m.Attestation.Exchange)
	switch {
	case x == nil:
	case j < 0:
		n.publishVerdict(&Verdict{
			Kind: Stranger, Accused: m.Attestation.Exchange.From, Round: x.number, Serves: []Serve{*m},
		})
	case x.inbound[j].receipt != nil:
		n.send(m.Attestation.Exchange.From, &x.inbound[j].receipt.Ack)
	case n.allowsDirectExchange(x) && x.inbound[j].verdict == nil:
		n.acceptServe(x, j, m)
	}
}

// localBuffermap implements buffermapView with this node's own buffermap of one round.
type localBuffermap struct {
	*Node
	state *roundState
}

func (r localBuffermap) updateAt(place uint32) *Update {
	if int64(place) >= int64(len(r.state.buffermap)) {
		return nil
	}
	return r.state.buffermap[place].Update
}

func (r localBuffermap) contains(u *Update) bool {
	u.chargeForHashing(r.auth)
	h := r.updates.byDigest[u.digest(r.auth)]
	return h != nil && slices.Contains(r.state.buffermap, h)
}

func (r localBuffermap) isAuthentic(u *Update) bool {
	return r.updates.byDigest[u.digest(r.auth)] != nil || r.verifier.isAuthentic(u)
}

// acceptServe validates the Serve of predecessor j, stores its updates, and sends ACK (message 5) and RECEIPT (messages
// 6 and 7). It reports whether the Serve was valid.
func (n *Node) acceptServe(x *roundState, j int, m *Serve) bool {
	if !n.serveMatchesResponse(n.keyResponseFor(x, j), m) {
		return false
	}
	sums, err := n.checkServe(n.keyResponseFor(x, j), m, localBuffermap{n, x})
	from := m.Attestation.Exchange.From
	if err != nil {
		x.inbound[j].verdict = n.badServeVerdict(x, j, m)
		n.publishVerdict(x.inbound[j].verdict)
		return false
	}
	late := x.report != nil
	w := &x.receivedBatches[0]
	if late {
		w = &x.receivedBatches[1]
	}
	for i := range m.Batches {
		for k := range m.Batches[i].Items {
			if it := &m.Batches[i].Items[k]; it.Update != nil {
				n.storeUpdate(w, it.Update, it.Count)
			}
		}
	}
	cofactor := x.keys.Shares[j].Cofactor
	r := &Receipt{Attestation: m.Attestation, Cofactor: cofactor, Ack: Ack{
		Exchange: m.Attestation.Exchange, Attestation: m.Attestation.digest(n.auth),
		Cofactor: cofactorDigest(n.auth, cofactor), Late: late, Sums: sums,
	}}
	in := &x.inbound[j]
	in.ackDigest = r.Ack.digest(n.auth)
	r.Ack.Signature = n.auth.Sign(TagAck, in.ackDigest)
	in.receipt, in.response = r, nil
	n.send(from, &r.Ack)
	n.send(x.graph.Designated(n.self, j), r)
	return true
}

// storeUpdate stores and delivers a received update, and adds it to the batch w if it must be forwarded.
func (n *Node) storeUpdate(w *forwardBatch, u *Update, count uint32) {
	h, isNew := n.updates.add(u.digest(n.auth), u)
	if isNew && n.Deliver != nil {
		n.Deliver(n.self, n.env.Now(), n.round, u)
	}
	h.lastReceivedRound = n.round
	if !n.mustForward(u, w.round) {
		return
	}
	if h.batchPosition > 0 && h.batchPosition <= len(w.items) && w.items[h.batchPosition-1].storedUpdate == h &&
		w.items[h.batchPosition-1].count <= math.MaxUint32-count {
		w.items[h.batchPosition-1].count += count
		return
	}
	// Append an item, because the update is new in this batch or a Byzantine sender made its count overflow. A second
	// item for the same update is harmless: the batch has the same hash as if the two counts were added.
	w.items = append(w.items, forwardItem{storedUpdate: h, count: count})
	h.batchPosition = len(w.items)
}

// onAck handles ACK. At the serving node, a matching Ack completes the exchange. Monitors record their copy of it.
func (n *Node) onAck(m *Ack) {
	n.recordAck(m)
	x, o := n.findOutbound(&m.Exchange)
	if o == nil || o.serve == nil || o.ack != nil || m.Attestation != o.attestationDigest ||
		!n.allowsDirectExchange(x) && !n.allowsLateExchange(x) {
		return
	}
	if !slices.EqualFunc(m.Sums, x.expectedBatchHashes, Sum.equal) {
		o.verdict = n.badAckVerdict(x, o, m)
		n.publishVerdict(o.verdict)
		return
	}
	o.ack, o.ackDigest = m, m.digest(n.auth)
	// The exchange is complete, so free the state that only a dispute would need.
	o.response, o.serve, o.accusation, o.ephemeralKey = nil, nil, nil, nil
}

func (s Sum) equal(o Sum) bool {
	return s.Round == o.Round && s.Late == o.Late && string(s.Hash) == string(o.Hash)
}

// retransmit repeats the KEY-REQUEST and SERVE messages that successors have not answered.
func (n *Node) retransmit() {
	x := n.findRound(n.round)
	if n.step <= maxResends {
		n.probeConnectivity(x)
	}
	for i := range x.outbound {
		switch o := &x.outbound[i]; {
		case o.ack != nil || o.verdict != nil || o.sendCount > maxResends:
		case o.serve == nil:
			n.sendKeyRequest(x, o)
		default:
			n.send(o.to, o.serve)
			o.sendCount++
		}
	}
}

// closeRound ends the round's direct exchanges. It sends REPORT (message 13) and accuses the successors that did not
// answer.
func (n *Node) closeRound() {
	x := n.findRound(n.round)
	if !x.plan.Has(n.self) { // a source has no monitors to report to
		x.report = new(Report)
	} else {
		m := &Report{Epoch: x.plan.Number, Round: x.number, Node: n.self}
		m.Received, m.Sent = make([]protocols.Digest, len(x.inbound)), make([]protocols.Digest, len(x.outbound))
		for j := range x.inbound {
			m.Received[j] = x.inbound[j].ackDigest
		}
		for i := range x.outbound {
			m.Sent[i] = x.outbound[i].ackDigest
		}
		if old := n.findRound(n.round - 1); old != nil && old.report != nil && old.plan.Has(n.self) {
			m.LateReceived, m.LateSent = old.lateAcks()
		}
		m.Signature = n.auth.Sign(TagReport, m.digest(n.auth))
		x.report = m
		n.multicast(x.plan.Monitors(n.self), m)
	}
	for i := range x.outbound {
		if o := &x.outbound[i]; o.ack == nil && o.verdict == nil {
			n.accuse(x, o)
		}
	}
}

// lateAcks returns the Ack digests of the exchanges that completed after this node sent the round's report. The first
// list is indexed by predecessor and the second by successor. A list without any late exchange is nil.
func (x *roundState) lateAcks() (received, sent []protocols.Digest) {
	for j := range x.inbound {
		if d := x.inbound[j].ackDigest; d != x.report.Received[j] {
			if received == nil {
				received = make([]protocols.Digest, len(x.inbound))
			}
			received[j] = d
		}
	}
	for i := range x.outbound {
		if d := x.outbound[i].ackDigest; d != x.report.Sent[i] {
			if sent == nil {
				sent = make([]protocols.Digest, len(x.outbound))
			}
			sent[i] = d
		}
	}
	return received, sent
}
