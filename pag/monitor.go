// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// watchedNode is a monitor's record of one watched node in one round.
type watchedNode struct {
	node               protocols.NodeID
	report             *Report
	inbound            []watchedInbound  // one entry per predecessor
	outbound           []watchedOutbound // one entry per successor
	reportRequestCount int               // number of ASK messages sent for the report
	// batchHashes holds the hashes of the node's on-time batch (index 0) and late batch (index 1), once all lifts have
	// arrived.
	batchHashes    [2]sethash.Hash
	statements     []*Statement           // signed by the node's monitors, including this one
	neglectedTasks []neglectedMonitorTask // tasks that the node neglected as a designated monitor
	done           bool                   // the round needs no further review
}

// watchedInbound is a monitor's record of an exchange in which the watched node was the receiver.
type watchedInbound struct {
	ackDigest           protocols.Digest // digest of the Ack, taken from the lift or the receipt
	liftedHash          sethash.Hash     // hash of the updates to forward, under the watched node's round key
	keyCommitment       []byte           // commitment to the round key
	lift                *Lift            // signed by the designated monitor
	receipt             *Receipt
	liftSent            bool // this node is the designated monitor and has sent the lift
	liftRequestCount    int  // number of ASK messages sent to the designated monitor
	receiptRequestCount int  // number of ASK messages sent to the watched node
	reportedIdleMonitor bool // IDLE was sent about the designated monitor
	mediation           *mediation
}

// watchedOutbound is a monitor's record of an exchange in which the watched node was the sender.
type watchedOutbound struct {
	ack                 *Ack
	ackDigest           protocols.Digest
	ackRequestCount     int
	reportedWithheldAck bool // WITHHELD was sent about the successor's designated monitor
	// complaints holds the statements in which the successor's monitors claim that the successor was not served.
	complaints []*Statement
}

// findWatchedNode returns this monitor's record of a node in the given round, or nil if it has none.
func (n *Node) findWatchedNode(id protocols.NodeID, number uint64) (*roundState, *watchedNode) {
	x := n.findRound(number)
	if x == nil {
		return nil, nil
	}
	for i := range x.watchedNodes {
		if x.watchedNodes[i].node == id {
			return x, &x.watchedNodes[i]
		}
	}
	return nil, nil
}

// findWatchedReceiver returns this monitor's record of an exchange's receiver, and the sender's index among the
// receiver's predecessors. It returns nil if there is no such record or exchange.
func (n *Node) findWatchedReceiver(e *Exchange) (*roundState, *watchedNode, int) {
	x, w := n.findWatchedNode(e.To, e.Round)
	if w == nil || x.plan.Number != e.Epoch {
		return nil, nil, -1
	}
	if j := slices.Index(x.graph.Predecessors(e.To), e.From); j >= 0 {
		return x, w, j
	}
	return nil, nil, -1
}

// findWatchedSender returns this monitor's record of an exchange's sender, and the receiver's index among the sender's
// successors. It returns nil if there is no such record or exchange.
func (n *Node) findWatchedSender(e *Exchange) (*roundState, *watchedNode, int) {
	x, w := n.findWatchedNode(e.From, e.Round)
	if w == nil || x.plan.Number != e.Epoch {
		return nil, nil, -1
	}
	if i := slices.Index(x.graph.Successors(e.From), e.To); i >= 0 {
		return x, w, i
	}
	return nil, nil, -1
}

// onReceipt handles RECEIPT. The designated monitor sends LIFT to the receiver's other monitors (message 8) and
// forwards the ACK to the sender's monitors (message 9). The other monitors get a receipt only on request.
func (n *Node) onReceipt(m *Receipt) {
	e := &m.Ack.Exchange
	x, w, j := n.findWatchedReceiver(e)
	if w == nil || !n.receiptIsConsistent(m) {
		return
	}
	if n.checkCofactor(m) != nil {
		n.publishVerdict(&Verdict{Kind: BadCofactor, Accused: e.To, Round: e.Round, Receipts: []Receipt{*m}})
		return
	}
	value, err := n.liftHash(m)
	if err != nil {
		// The attested hash is malformed, and the exchange's receiver should have rejected it. Treat the receipt as
		// missing.
		return
	}
	r := &w.inbound[j]
	if r.receipt == nil {
		r.receipt, r.ackDigest, r.liftedHash, r.keyCommitment = m, m.Ack.digest(n.auth), value, m.Attestation.Key
		w.batchHashes = [2]sethash.Hash{}
		n.checkLiftAgainstReceipt(r)
	}
	if x.graph.Designated(e.To, j) == n.self && !r.liftSent {
		r.liftSent = true
		l := &Lift{Exchange: *e, By: n.self, Ack: r.ackDigest, Key: r.keyCommitment, Value: value}
		l.Signature = n.auth.Sign(TagLift, l.digest(n.auth))
		r.lift = l
		n.multicast(x.plan.Monitors(e.To), l)
		if m := x.plan.Monitors(e.From); len(m) > 0 {
			n.multicast(m, &r.receipt.Ack)
		}
		n.recordAck(&m.Ack)
	}
	if r.mediation != nil {
		n.mediate(x, w, j)
	}
}

// onLift handles LIFT from the designated monitor.
func (n *Node) onLift(m *Lift) {
	n.markLiftTaskDone(m)
	x, w, j := n.findWatchedReceiver(&m.Exchange)
	if w == nil || x.graph.Designated(m.Exchange.To, j) != m.By {
		return
	}
	if r := &w.inbound[j]; r.lift == nil {
		r.lift = m
		// Record the lifted hash only if it is well-formed. Without a hash, this monitor will request the receipt, with
		// which it can prove the offence BadLift.
		if _, err := n.Scheme.Combine(m.Value); err == nil && r.liftedHash == nil {
			r.ackDigest, r.liftedHash, r.keyCommitment = m.Ack, m.Value, m.Key
		}
		n.checkLiftAgainstReceipt(r)
	}
}

// checkLiftAgainstReceipt publishes a verdict against a designated monitor whose lift does not match the receipt.
func (n *Node) checkLiftAgainstReceipt(r *watchedInbound) {
	if l := r.lift; l != nil && r.receipt != nil && l.Ack == r.ackDigest &&
		(!r.liftedHash.Equal(l.Value) || !bytes.Equal(r.keyCommitment, l.Key)) {
		n.publishVerdict(&Verdict{
			Kind: BadLift, Accused: l.By, Round: l.Exchange.Round, Receipts: []Receipt{*r.receipt}, Lifts: []Lift{*l},
		})
	}
}

// recordAck handles an Ack at a monitor. A monitor of the exchange's sender stores the Ack. A monitor of the receiver
// checks that the receiver's report lists it.
func (n *Node) recordAck(m *Ack) {
	if _, w, i := n.findWatchedSender(&m.Exchange); w != nil {
		// A Byzantine successor may sign several acknowledgements. Prefer the one that the watched node reported.
		if d := m.digest(n.auth); w.outbound[i].ack == nil || d == n.reportedAckDigest(w, m.Exchange.Round, i) {
			w.outbound[i].ack, w.outbound[i].ackDigest = m, d
		}
	}
	if _, w, j := n.findWatchedReceiver(&m.Exchange); w != nil && w.report != nil && !m.Late &&
		w.inbound[j].receipt == nil {
		// The watched node signed this acknowledgement, so its report must list it.
		if w.report.Received[j] != m.digest(n.auth) {
			n.publishVerdict(&Verdict{
				Kind: Unlisted, Accused: w.node, Round: m.Exchange.Round, Acks: []Ack{*m}, Reports: []Report{*w.report},
			})
		}
	}
}

// reportedAckDigest returns the digest of the acknowledgement that a watched node reported for successor i, or zero if
// no report lists one.
func (n *Node) reportedAckDigest(w *watchedNode, number uint64, i int) (d protocols.Digest) {
	if w.report != nil {
		d = w.report.Sent[i]
	}
	if d.IsZero() {
		if _, next := n.findWatchedNode(w.node, number+1); next != nil && next.report != nil &&
			len(next.report.LateSent) > 0 {
			d = next.report.LateSent[i]
		}
	}
	return d
}

// onReport handles REPORT (message 13). Two different reports of one round prove the offence TwoReports.
func (n *Node) onReport(m *Report) {
	x, w := n.findWatchedNode(m.Node, m.Round)
	if w == nil || m.Epoch != x.plan.Number || !n.reportMatchesPlan(m) {
		return
	}
	if now := n.findRound(n.round); now != nil && now.connectivity.probed && m.Round < n.round {
		now.connectivity.reachable = true
	}
	if w.report == nil {
		w.report = m
	} else if w.report.digest(n.auth) != m.digest(n.auth) {
		n.publishVerdict(&Verdict{Kind: TwoReports, Accused: m.Node, Round: m.Round, Reports: []Report{*w.report, *m}})
	}
}

// reportMatchesPlan reports whether m has one entry for each exchange that the plan assigns to its node.
func (r *verifier) reportMatchesPlan(m *Report) bool {
	p := r.plan(m.Round)
	if p == nil || p.Number != m.Epoch || !p.Has(m.Node) {
		return false
	}
	received, sent := len(p.Round(m.Round).Predecessors(m.Node)), len(p.Round(m.Round).Successors(m.Node))
	if len(m.Received) != received || len(m.Sent) != sent {
		return false
	}
	if len(m.LateReceived) == 0 && len(m.LateSent) == 0 {
		return true
	}
	if m.Round == 0 {
		return false
	}
	if p = r.plan(m.Round - 1); p == nil {
		return true // a node that just joined lacks the previous round's epoch, so it cannot check the late exchanges
	}
	at := p.Round(m.Round - 1)
	return (len(m.LateReceived) == 0 || len(m.LateReceived) == len(at.Predecessors(m.Node))) &&
		(len(m.LateSent) == 0 || len(m.LateSent) == len(at.Successors(m.Node)))
}

// reviewRounds performs the monitor's checks (number 12 in the paper) at every step. For each watched node and each of
// the last two rounds, it requests missing messages and compares received with forwarded updates.
func (n *Node) reviewRounds() {
	for age := uint64(1); age <= 2 && age <= n.round; age++ {
		x := n.findRound(n.round - age)
		if x == nil || age == 1 && n.step == 0 {
			continue // messages of that round may still be in flight
		}
		for i := range x.watchedNodes {
			w := &x.watchedNodes[i]
			if w.done || n.isExemptFromChecks(w.node, x.number) {
				continue
			}
			w.done = n.checkWatchedNode(x, w, age == 2)
			n.remindOrConvict(x, w)
		}
	}
	if n.step > 0 || n.round < 3 {
		return
	}
	if x := n.findRound(n.round - 3); x != nil { // convict the nodes that are still silent as unresponsive
		for i := range x.watchedNodes {
			if w := &x.watchedNodes[i]; !w.done && !n.isExemptFromChecks(w.node, x.number) {
				n.remindOrConvict(x, w)
			}
		}
	}
}

// checkWatchedNode checks a watched node's exchanges of round x, and reports whether all are verified. finalPass is
// true two rounds after x, when the late exchanges have been reported.
func (n *Node) checkWatchedNode(x *roundState, w *watchedNode, finalPass bool) bool {
	e := x.exchange(w.node, w.node)
	if w.report == nil {
		if !n.sendAsk(w.node, AskReport, e, &w.reportRequestCount) {
			n.issueStatement(x, w, AskReport, e, w.node)
		}
		for j := range w.inbound {
			if w.inbound[j].mediation != nil && !finalPass {
				n.mediate(x, w, j)
			} else {
				n.reportFailedMediation(x, w, j)
			}
		}
		return false
	}
	late := n.inboundAcksInReport(x, w, 1)
	ok := true
	for j := range w.inbound {
		d := w.report.Received[j]
		if d.IsZero() && late != nil {
			d = late[j]
		}
		switch {
		case !d.IsZero():
			ok = n.checkInboundExchange(x, w, j, d) && ok
		case !finalPass:
			n.mediate(x, w, j)
			ok = false
		default:
			n.reportFailedMediation(x, w, j)
			ok = ok && n.step >= firstStepForStatements
		}
	}
	for i := range w.outbound {
		ok = n.checkOutboundExchange(x, w, i, n.reportedAckDigest(w, x.number, i), finalPass) && ok
	}
	return ok
}

// checkInboundExchange reports whether the monitor has the lifted hash of the exchange with predecessor j, and requests
// it otherwise. d is the digest of the acknowledgement in the watched node's report.
func (n *Node) checkInboundExchange(x *roundState, w *watchedNode, j int, d protocols.Digest) bool {
	r := &w.inbound[j]
	e := x.exchange(x.graph.Predecessors(w.node)[j], w.node)
	designated := x.graph.Designated(w.node, j)
	if r.liftedHash != nil && r.ackDigest == d {
		// The designated monitor never sent its LIFT, so this monitor had to request the receipt instead. Report the
		// designated monitor as idle.
		if r.lift == nil && !r.reportedIdleMonitor && designated != n.self && r.receiptRequestCount > 0 {
			r.reportedIdleMonitor = true
			n.reportIdleMonitor(x, designated, r.receipt)
		}
		return true
	}
	if r.receipt != nil { // the node signed this receipt but reported a different acknowledgement
		n.accuseOfUnlistedAck(x, w, r.receipt)
		return false
	}
	if r.liftedHash != nil {
		// The LIFT and the watched node's report refer to different Acks. Discard the LIFT: only the receipt can show
		// which of the two is wrong.
		r.liftedHash, r.lift = nil, nil
	}
	if r.liftRequestCount < 2 && designated != n.self { // the lift may have been lost
		r.liftRequestCount++
		n.send(designated, &Ask{What: AskLift, Exchange: e})
		return false
	}
	if !n.sendAsk(w.node, AskReceipt, e, &r.receiptRequestCount) {
		n.issueStatement(x, w, AskReceipt, e, w.node)
	}
	return false
}

// accuseOfUnlistedAck publishes a verdict against a node whose reports omit an acknowledgement that it signed.
func (n *Node) accuseOfUnlistedAck(x *roundState, w *watchedNode, m *Receipt) {
	r := w.report
	if m.Ack.Late {
		_, next := n.findWatchedNode(w.node, x.number+1)
		if next == nil || next.report == nil {
			return
		}
		r = next.report
	}
	n.publishVerdict(&Verdict{
		Kind: Unlisted, Accused: w.node, Round: x.number, Acks: []Ack{m.Ack}, Reports: []Report{*r},
	})
}

// checkOutboundExchange reports whether successor i acknowledged all updates that the watched node had to forward, and
// pursues any discrepancy. d is the digest of the acknowledgement in the node's report, or zero.
func (n *Node) checkOutboundExchange(x *roundState, w *watchedNode, i int, d protocols.Digest, finalPass bool) bool {
	s := &w.outbound[i]
	to := x.graph.Successors(w.node)[i]
	e := x.exchange(w.node, to)
	if s.ack == nil || !d.IsZero() && s.ackDigest != d {
		switch {
		case !d.IsZero():
			if !n.sendAsk(w.node, AskAck, e, &s.ackRequestCount) {
				n.issueStatement(x, w, AskAck, e, w.node)
			}
		case finalPass && len(s.complaints) >= n.majority():
			n.issueStatement(x, w, AskService, e, w.node)
		case finalPass && n.step == len(stepOffsets)-1:
			// The exchange failed, but too few of the successor's monitors blame the watched node. End the check.
			return true
		}
		return false
	}
	if s.ackRequestCount > 0 && !s.reportedWithheldAck && !s.ack.Late { // the Ack arrived only on request
		s.reportedWithheldAck = true
		n.reportWithheldAck(x, s.ack)
	}
	batch, known := n.compareBatches(x, w, s.ack)
	switch {
	case batch == nil:
		return known
	case !d.IsZero():
		n.accuseOfUnforwardedBatch(x, w, s.ack, batch)
	case finalPass && !n.isExemptFromChecks(to, x.number):
		// The successor's Ack has the wrong hash, and the watched node has not reported that Ack. Ask the node to
		// either confirm the Ack or prove that the successor cheated.
		if !n.sendAsk(w.node, AskAck, e, &s.ackRequestCount) {
			n.issueStatement(x, w, AskAck, e, w.node)
		}
	}
	return false
}

// majority returns the number of a node's monitors whose statements prove an omission.
func (r *verifier) majority() int { return r.Monitors/2 + 1 }

// compareBatches compares a successor's acknowledgement with the batches that the watched node had to forward. It
// returns the first batch that differs, or nil. known is false if reports or lifts are still missing.
func (n *Node) compareBatches(x *roundState, w *watchedNode, a *Ack) (differs *Sum, known bool) {
	known = true
	for _, late := range [...]int{0, 1} {
		for age := uint64(1 + late); age <= uint64(n.Window+late) && age <= x.number; age++ {
			at := x.number - age
			old, seen := n.findWatchedNode(w.node, at)
			if seen == nil {
				continue // this monitor did not watch the node in that round
			}
			sum, ok, due := n.expectedHash(old, seen, late)
			if !ok {
				known = false
				continue
			}
			if s := (Sum{Round: at, Late: late == 1, Hash: sum}); due && !n.ackCoversBatch(a, s) {
				return &s, true
			}
		}
	}
	return nil, known
}

// expectedHash returns the hash of the updates that a watched node received in round x and must forward. Pass late = 0
// for the batch received on time and late = 1 for the late batch.
//
// The result ok is true if the monitor has all the reports and lifted hashes that it needs. The result due is true if
// the node has reported such a batch.
func (n *Node) expectedHash(x *roundState, w *watchedNode, late int) (h sethash.Hash, ok, due bool) {
	list := n.inboundAcksInReport(x, w, late)
	if list == nil {
		return nil, late == 1 && w.report != nil && n.lateExchangesKnown(x, w), false
	}
	if w.batchHashes[late] == nil {
		all := make([]sethash.Hash, 0, len(list))
		for j, d := range list {
			if d.IsZero() {
				continue
			}
			if r := &w.inbound[j]; r.liftedHash == nil || r.ackDigest != d {
				return nil, false, true
			}
			all = append(all, w.inbound[j].liftedHash)
		}
		if !n.checkSingleKey(x, w, list) {
			return nil, false, true
		}
		sum, err := n.Scheme.Combine(all...)
		if err != nil {
			return nil, false, true
		}
		w.batchHashes[late] = sum
	}
	return w.batchHashes[late], true, true
}

// checkSingleKey reports whether a watched node committed to the same round key with all its predecessors, and collects
// a proof of SplitKey otherwise. With different keys, the node could make received updates cancel out.
func (n *Node) checkSingleKey(x *roundState, w *watchedNode, list []protocols.Digest) bool {
	first := -1
	for j, d := range list {
		if d.IsZero() {
			continue
		}
		if first < 0 {
			first = j
		}
		a, b := &w.inbound[first], &w.inbound[j]
		if bytes.Equal(a.keyCommitment, b.keyCommitment) {
			continue
		}
		for _, i := range [...]int{first, j} {
			if r := &w.inbound[i]; r.receipt == nil {
				e := x.exchange(x.graph.Predecessors(w.node)[i], w.node)
				if !n.sendAsk(w.node, AskReceipt, e, &r.receiptRequestCount) {
					n.issueStatement(x, w, AskReceipt, e, w.node)
				}
			}
		}
		if a.receipt != nil && b.receipt != nil {
			n.publishVerdict(&Verdict{
				Kind: SplitKey, Accused: w.node, Round: x.number, Receipts: []Receipt{*a.receipt, *b.receipt},
			})
		}
		return false
	}
	return true
}

// lateExchangesKnown reports whether this monitor has all the information that it will get about a watched node's late
// exchanges of round x. The node lists them in its report of the next round. The result is true if that report has
// arrived, or if this monitor has no record of the node for the next round.
func (n *Node) lateExchangesKnown(x *roundState, w *watchedNode) bool {
	_, next := n.findWatchedNode(w.node, x.number+1)
	return next == nil || next.report != nil
}

// inboundAcksInReport returns the digests of the Acks that a watched node gave its predecessors in round x, according
// to its reports. Pass late = 0 for the on-time exchanges and late = 1 for the late ones. The result is nil if no
// report lists these exchanges.
func (n *Node) inboundAcksInReport(x *roundState, w *watchedNode, late int) []protocols.Digest {
	if late == 0 {
		if w.report == nil {
			return nil
		}
		return w.report.Received
	}
	if _, next := n.findWatchedNode(w.node, x.number+1); next != nil && next.report != nil &&
		len(next.report.LateReceived) > 0 {
		return next.report.LateReceived
	}
	return nil
}

// accuseOfUnforwardedBatch publishes a verdict against a node that did not forward a batch. A designated monitor may
// have sent a false lift, so it first recomputes all lifts from the receipts that the node signed.
func (n *Node) accuseOfUnforwardedBatch(x *roundState, w *watchedNode, a *Ack, batch *Sum) {
	late := 0
	if batch.Late {
		late = 1
	}
	old, seen := n.findWatchedNode(w.node, batch.Round)
	list := n.inboundAcksInReport(old, seen, late)
	var receipts []Receipt
	complete := true
	for j, d := range list {
		if d.IsZero() {
			continue
		}
		r := &seen.inbound[j]
		if r.receipt == nil {
			complete = false
			e := old.exchange(old.graph.Predecessors(w.node)[j], w.node)
			if !n.sendAsk(w.node, AskReceipt, e, &r.receiptRequestCount) {
				n.issueStatement(old, seen, AskReceipt, e, w.node)
			}
			continue
		}
		receipts = append(receipts, *r.receipt)
	}
	if !complete {
		return
	}
	if differs, _ := n.compareBatches(x, w, a); differs == nil || *differs.key() != *batch.key() {
		// The receipts do not confirm the mismatch: a false LIFT caused it, not the watched node.
		return
	}
	received := seen.report
	if batch.Late {
		_, next := n.findWatchedNode(w.node, batch.Round+1)
		received = next.report
	}
	accepted := w.report
	if d := a.digest(n.auth); !slices.Contains(accepted.Sent, d) {
		_, next := n.findWatchedNode(w.node, x.number+1)
		accepted = next.report
	}
	n.publishVerdict(&Verdict{
		Kind: Unbalanced, Accused: w.node, Round: x.number, Acks: []Ack{*a}, Receipts: receipts,
		Reports: []Report{*received, *accepted},
	})
}

type batchKey struct {
	round uint64
	late  bool
}

func (s *Sum) key() *batchKey { return &batchKey{s.Round, s.Late} }
