// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/protocols"
)

// MaxBytes bounds the total size of the transactions in one request, including their overhead.
const MaxBytes = protocols.MaxOperation - len(magic)

// Gateway batches the transactions of devices and sends them through the protocol client that it wraps. One request is
// in flight while the next batch fills. With additional clients (see NewNodes), the gateway has one request in flight
// per client. Gateway implements protocols.Client, but Invoke is never called.
type Gateway struct {
	// OnCommit, if set, is called for each committed request. Its arguments are the view or instance that committed the
	// request, and the number of device transactions or readings in the request.
	OnCommit func(view uint64, transactions int)

	cfg     *Config
	senders []*sender     // devices send to the ID of senders[0]
	env     protocols.Env // the node's Env.Sub(Path), for messages from and to devices
	index   uint32

	queue          []deviceRequest // oldest first; at most one per device
	queuedBytes    int             // the total size of the queue
	window         batcher.Window
	deviceStates   []deviceState // by device
	timer          protocols.TimerID
	lastRequestID  uint64 // the ID of the last request to the ledger
	lastAnchorSlot uint64 // the slot of the last anchor
}

// deviceRequest is a Submit or Lookup received from a device.
type deviceRequest struct {
	device     uint32
	number     uint64
	receivedAt protocols.Time
	entry      entry
}

func (q *deviceRequest) size() int { return Overhead + len(q.entry.body) }

// deviceState holds the numbers of a device's queued request and in-flight request; 0 means none.
type deviceState struct{ queuedNumber, inFlightNumber uint64 }

var (
	_ protocols.Client  = (*Gateway)(nil)
	_ protocols.Bounded = (*Gateway)(nil)
)

// NewGateway returns a gateway with this ID that wraps the protocol client inner.
func NewGateway(cfg *Config, id protocols.NodeID, inner protocols.Client) *Gateway {
	index, _ := Locate(id)
	g := &Gateway{cfg: cfg, index: uint32(index), deviceStates: make([]deviceState, cfg.senderCount())}
	g.addSender(inner)
	return g
}

// Bounds implements protocols.Bounded.
func (g *Gateway) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(g.senders[0].Client.(protocols.Bounded).Bounds(dst),
		protocols.Bound{Quantity: "queued device requests", Value: uint64(len(g.queue)), Max: uint64(g.cfg.senderCount())},
		protocols.Bound{
			Quantity: "device requests in flight", Value: uint64(g.window.InFlight()),
			Max: uint64(len(g.senders) * g.cfg.Batch),
		})
}

// Start implements protocols.Node. Anchor slots of earlier incarnations are not reused.
func (g *Gateway) Start(env protocols.Env, boot protocols.Boot) {
	g.env, g.lastAnchorSlot = env.Sub(Path), boot.Timestamp()
	g.senders[0].Start(env, boot)
}

// Invoke implements protocols.Client.
func (g *Gateway) Invoke(id uint64, op []byte) { g.senders[0].Invoke(id, op) }

// Timeout implements protocols.Node.
func (g *Gateway) Timeout(t protocols.Timer) {
	if t.Path != g.env.Path() {
		g.senders[0].Timeout(t)
		return
	}
	if t.ID == g.timer {
		g.timer = 0
		g.sendBatches()
	}
}

// Receive implements protocols.Node.
func (g *Gateway) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Local || e.Path != g.env.Path() {
		g.senders[0].Receive(e, m, v)
		return
	}
	if e.From < protocols.FirstClient || int(e.From-protocols.FirstClient) >= g.cfg.senderCount() {
		return
	}
	device := uint32(e.From - protocols.FirstClient)
	switch m := m.(type) {
	case *Submit:
		g.enqueue(deviceRequest{device: device, number: m.Number, entry: entry{kind: kindTransaction, owner: device, number: m.Number, body: m.Op, signature: m.Signature}})
	case *Lookup:
		g.enqueue(deviceRequest{device: device, number: m.Number, entry: entry{kind: kindLookup, owner: m.Gateway, number: m.Slot}})
	}
}

// enqueue queues a device request. It replaces any queued request of the same device, because the device has abandoned
// that older request.
func (g *Gateway) enqueue(q deviceRequest) {
	s := &g.deviceStates[q.device]
	if q.number == 0 || q.number == s.queuedNumber || q.number == s.inFlightNumber || q.size() > MaxBytes {
		return
	}
	q.receivedAt = g.env.Now()
	g.queuedBytes += q.size()
	if s.queuedNumber == 0 {
		g.queue = append(g.queue, q)
	} else {
		for i := range g.queue {
			if g.queue[i].device == q.device {
				g.queuedBytes -= g.queue[i].size()
				q.receivedAt, g.queue[i] = g.queue[i].receivedAt, q
			}
		}
	}
	s.queuedNumber = q.number
	g.sendBatches()
}

// sendBatches sends as many requests as the window allows. It prefers the first idle client, so that a light load uses
// only one client.
func (g *Gateway) sendBatches() {
	for _, s := range g.senders {
		if len(s.batch) > 0 {
			continue
		}
		backlog := batcher.Backlog{
			Count: len(g.queue), Full: g.queuedBytes >= MaxBytes, Senders: len(g.senders), MaxBatch: g.cfg.Batch,
		}
		if limit := g.window.NextBatchSize(g.env.Now(), backlog); limit == 0 || !g.trySendBatch(s, limit) {
			return
		}
	}
}

// trySendBatch sends a batch of device requests if one is due, and reports whether it did. The parameter limit is the
// maximum batch size.
//
// A batch is due if it is full, if the batch delay has expired, or if every device has a pending request. Lookups are
// sent without delay.
func (g *Gateway) trySendBatch(s *sender, limit int) bool {
	wait := g.queue[0].receivedAt.Add(g.cfg.Delay).Sub(g.env.Now())
	due := wait <= 0 || len(g.queue) >= g.cfg.Batch || g.queuedBytes >= MaxBytes || g.allDevicesPending()
	if due {
		g.env.CancelTimer(g.timer)
		g.timer = 0
	} else if g.timer == 0 {
		g.timer = g.env.SetTimer(wait, 0, 0)
	}
	size, room, rest := 0, true, g.queue[:0]
	for _, q := range g.queue {
		room = room && len(s.batch) < limit && size+q.size() <= MaxBytes
		// Concurrent batches may be executed in any order, so each device may appear in at most one batch in flight.
		if !room || !due && q.entry.kind != kindLookup || g.deviceStates[q.device].inFlightNumber != 0 {
			rest = append(rest, q)
			continue
		}
		size += q.size()
		g.deviceStates[q.device] = deviceState{inFlightNumber: q.number}
		s.batch = append(s.batch, q)
	}
	clear(g.queue[len(rest):])
	g.queue = rest
	if g.queuedBytes -= size; len(s.batch) == 0 {
		return false
	}
	g.lastRequestID++
	g.cfg.stats.Requests++
	op := g.encodeRequest(s)
	g.cfg.stats.Bytes += uint64(len(op))
	s.sentAt = g.env.Now()
	g.window.Sent(s.sentAt, len(s.batch))
	s.Invoke(g.lastRequestID, op)
	return true
}

// allDevicesPending reports whether every device has a request in the queue or in flight.
func (g *Gateway) allDevicesPending() bool {
	devices := len(g.queue) + g.window.InFlight()
	if g.cfg.Collector && g.deviceStates[g.cfg.Devices] != (deviceState{}) {
		devices--
	}
	return devices >= g.cfg.Devices
}

// encodeRequest encodes a sender's batch. In anchored mode, the readings are replaced by their Merkle root, which is
// the first entry.
func (g *Gateway) encodeRequest(s *sender) []byte {
	op := []byte(magic)
	if g.cfg.Anchored {
		var leaves []protocols.Digest
		for i := range s.batch {
			if q := &s.batch[i]; q.entry.kind == kindTransaction {
				leaves = append(leaves, hashLeaf(g.env.Auth(), q.device, q.number, q.entry.body))
			}
		}
		if s.tree = nil; len(leaves) > 0 {
			g.lastAnchorSlot++
			s.tree, s.anchorSlot = newTree(g.env.Auth(), leaves), g.lastAnchorSlot
			e := entry{kind: kindAnchor, owner: g.index, number: s.anchorSlot, body: anchorBody(uint32(len(leaves)), s.tree.root())}
			g.cfg.sign(g.env.Auth(), &e)
			op = e.append(op)
		}
	}
	s.transactionCount = 0
	for i := range s.batch {
		e := &s.batch[i].entry
		if e.kind == kindTransaction && int(e.owner) < g.cfg.Devices {
			g.cfg.stats.Transactions++
			s.transactionCount++
		}
		if e.kind != kindTransaction || !g.cfg.Anchored {
			op = e.append(op)
		}
	}
	if g.cfg.Edge {
		return pack(op)
	}
	return op
}

// onCompletion handles the commit of a sender's request.
func (g *Gateway) onCompletion(s *sender, c protocols.Completion) {
	if g.OnCommit != nil {
		g.OnCommit(c.View, s.transactionCount)
	}
	g.forwardResults(s, c.Result)
	g.window.Committed(g.env.Now(), s.sentAt, len(s.batch), c.View)
	for i := range s.batch {
		g.deviceStates[s.batch[i].device].inFlightNumber = 0
	}
	clear(s.batch)
	s.batch = s.batch[:0]
	g.sendBatches()
}

// forwardResults forwards the ledger's results to the devices. Devices without a result get no reply and retry.
func (g *Gateway) forwardResults(s *sender, result []byte) {
	anchored := s.tree != nil
	if anchored {
		var ok bool
		var status uint8
		status, _, result, ok = cutResult(result)
		anchored = ok && status == statusOK
	}
	leafIndex := 0
	for i := range s.batch {
		q := &s.batch[i]
		to := protocols.FirstClient + protocols.NodeID(q.device)
		if q.entry.kind == kindTransaction && g.cfg.Anchored {
			if anchored {
				g.env.Send(to, &Inclusion{
					Number: q.number, Slot: s.anchorSlot, Index: uint32(leafIndex), Count: uint32(len(s.tree[0])),
					Path: s.tree.path(leafIndex),
				})
			}
			leafIndex++
			continue
		}
		status, part, rest, ok := cutResult(result)
		if !ok {
			return
		}
		g.env.Send(to, &Answer{Number: q.number, Status: status, Result: part})
		result = rest
	}
}
