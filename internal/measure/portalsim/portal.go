// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/agents"
	"github.com/edgebft/edgebft/workloads/gateway"
	"github.com/edgebft/edgebft/workloads/market"
)

// Config describes the portals of a simulation.
type Config struct {
	Gateways *gateway.Config
	Ledger   *follow.Ledger
	// Instances lists the kinds of protocol instance through which a composed protocol cycles; see
	// protocols.Entry.BaseInstances.
	Instances []string
	// Collector wraps a protocol client in the workload's collector of clock readings; see workloads.Workload.Collector.
	Collector func(inner protocols.Client) protocols.Client
	// OnCommit is like batcher.Config.OnCommit, but also receives the portal's first node id.
	OnCommit func(portal protocols.NodeID, view uint64, transactions int)
	// Federation is nil for a ledger without peers.
	Federation *Federation
}

// NewNodes returns a function that wraps a protocol client in a portal node. A portal consists of several nodes. The
// host must call the function for all of a portal's ids in order, and again after each restart. It must run these nodes
// on one event loop. As in a deployed portal, the node with the first id reads blocks, the second node collects clock
// readings, and the other nodes send requests.
func NewNodes(c *Config) func(inner protocols.Client, id protocols.NodeID) protocols.Client {
	var p *portal
	return func(inner protocols.Client, id protocols.NodeID) protocols.Client {
		switch index, client := gateway.Locate(id); client {
		case 0:
			p = newPortal(c, id, index)
			return p
		case 1:
			collector := c.Collector(p.batcher.TickClient())
			collector.(*agents.Collector).Standby(index, p.observeClock)
			return collector
		}
		return p.batcher.AddClient(inner)
	}
}

// portal is the node to which devices send their requests. The embedded follower keeps its copy of the ledger up to
// date.
type portal struct {
	*follow.Follower
	config  *Config
	env     protocols.Env // the Env for gateway.Path
	batcher *batcher.Batcher
	ledger  *ledger
	relays  *relayService // nil without Config.Federation
	// onCommit, if set, is called with the number of transactions in each committed request.
	onCommit func(transactions int)

	openRequests map[protocols.NodeID]map[uint64]bool // by host and request number
	pendingTxs   map[string]*transaction              // by encoded transaction
	txsByCheckID map[uint64][]*transaction            // transactions whose signatures are being verified
	lastCheckID  uint64
}

// request is an open HTTP request.
type request struct {
	host               protocols.NodeID
	number             uint64
	results            [][]byte
	missingResultCount int
}

// transaction is a received transaction that has not yet appeared in a block.
type transaction struct {
	op      []byte
	checks  []protocols.SigCheck
	waiters []waiter
}

// waiter identifies a request that waits for a transaction's result, and the transaction's index in that request.
type waiter struct {
	request *request
	index   int
}

func newPortal(c *Config, id protocols.NodeID, index int) *portal {
	p, founding := &portal{config: c}, c.Ledger.Founding
	p.ledger = &ledger{app: c.Ledger.Config(founding).NewApplication(), onResult: p.onResult, onAdopt: p.dropRequests}
	p.ledger.execute = protocols.Application.Apply
	if c.Federation != nil {
		p.relays = newRelayService(p, index)
	}
	p.dropRequests()
	p.batcher = batcher.New(batcher.Config{
		Instances: c.Instances, CanBundle: func() bool { return !c.Gateways.Unbundled },
		Interval: func() time.Duration { return c.Gateways.BundleInterval },
		OnCommit: func(view uint64, transactions, size int) {
			c.Gateways.AddStats(gateway.Stats{Requests: 1, Bytes: uint64(size), Transactions: uint64(transactions)})
			c.OnCommit(id, view, transactions)
			if p.onCommit != nil {
				p.onCommit(transactions)
			}
		},
	})
	p.Follower = follow.New(follow.Config{
		Ledger: c.Ledger, Machine: p.ledger, Checks: p.ledger.appendUnverified, Reader: true, ProveAge: true,
		Beside:  founding.Members[index%len(founding.Members)].ID,
		OnError: func(err error) { p.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: err.Error()}) },
	})
	return p
}

// dropRequests discards all open requests, so that the hosts resend them. This is needed after a state transfer, which
// may have skipped the blocks with their transactions.
func (p *portal) dropRequests() {
	if p.relays != nil {
		clear(p.relays.resultCallbacks)
	}
	p.openRequests, p.pendingTxs = make(map[protocols.NodeID]map[uint64]bool), make(map[string]*transaction)
	p.txsByCheckID, p.ledger.validSignatures = make(map[uint64][]*transaction), make(map[string]*protocols.SigCheck)
}

// Clock returns the clock of the portal's ledger.
func (p *portal) Clock() market.Clock { return p.ledger.clock }

// Bounds implements protocols.Bounded.
func (p *portal) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(p.Follower.Bounds(dst),
		protocols.Bound{Quantity: "pending transactions", Value: uint64(len(p.pendingTxs)), Max: batcher.MaxQueued})
}

func (p *portal) observeClock() clockview.Observation {
	t := p.ledger.lastTick
	return clockview.Observation{Tick: t.Tick, Now: t.Reading, Paused: t.Paused, Submitted: p.batcher.Added()}
}

// Start implements protocols.Node.
func (p *portal) Start(env protocols.Env, boot protocols.Boot) {
	p.env = env.Sub(gateway.Path)
	p.Follower.Start(env, boot)
	if p.relays != nil {
		p.relays.start(env)
	}
}

// Timeout implements protocols.Node.
func (p *portal) Timeout(t protocols.Timer) {
	if p.relays != nil && t.Path == p.relays.timerEnv.Path() {
		p.relays.onTimeout(t)
	} else {
		p.Follower.Timeout(t)
	}
}

// Receive implements protocols.Node.
func (p *portal) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Path != p.env.Path() {
		p.Follower.Receive(e, m, v)
		return
	}
	switch m := m.(type) {
	case *protocols.Checked:
		p.onChecked(m)
	case *gateway.Submit:
		if p.relays != nil && e.From >= FirstDialer {
			p.relays.serve(e.From, m.Number, slices.Concat(decodeBody(m.Op)...))
		} else if m.Number == statusRequestNumber {
			p.sendStatus(e.From)
		} else if ops := decodeBody(m.Op); len(ops) > 0 && !p.openRequests[e.From][m.Number] {
			p.onPost(&request{host: e.From, number: m.Number, results: make([][]byte, len(ops)), missingResultCount: len(ops)}, ops)
		}
	}
}

func (p *portal) sendStatus(to protocols.NodeID) {
	m := &gateway.Answer{Number: statusRequestNumber, Result: encodeBody(nil, statusResponseBytes)}
	if len(p.openRequests[to]) > 0 {
		m.Status = statusHasOpenRequests
	}
	p.env.Send(to, m)
}

// onPost starts the verification of a request's new transactions.
func (p *portal) onPost(r *request, ops [][]byte) {
	if p.openRequests[r.host] == nil {
		p.openRequests[r.host] = make(map[uint64]bool)
	}
	p.openRequests[r.host][r.number] = true
	var added []*transaction
	var checks []protocols.SigCheck
	for i, op := range ops {
		switch w, tx := (waiter{r, i}), p.pendingTxs[string(op)]; {
		case tx != nil:
			tx.waiters = append(tx.waiters, w)
		case !bundle.CanContain(op):
			p.answer(w, binary.BigEndian.AppendUint16(nil, uint16(market.ErrEncoding)))
		case len(p.pendingTxs) >= batcher.MaxQueued:
			p.answer(w, nil)
		default:
			tx = &transaction{op: op, checks: p.ledger.app.Checks(nil, op), waiters: []waiter{w}}
			p.pendingTxs[string(op)], added, checks = tx, append(added, tx), append(checks, tx.checks...)
		}
	}
	if len(added) > 0 {
		p.lastCheckID++
		p.txsByCheckID[p.lastCheckID] = added
		p.env.Check(p.lastCheckID, checks)
	}
}

// onChecked submits a request's transactions once their signatures have been checked. It caches the valid signatures,
// so that they are not verified again when the block arrives.
func (p *portal) onChecked(m *protocols.Checked) {
	end := 0
	for _, tx := range p.txsByCheckID[m.ID] {
		first := end
		if end += len(tx.checks); p.pendingTxs[string(tx.op)] != tx { // already executed via another portal
			continue
		}
		for i := range tx.checks {
			if c := &tx.checks[i]; !slices.Contains(m.Bad, first+i) {
				p.ledger.validSignatures[string(c.Signature)] = c
			}
		}
		if p.batcher.Add(batcher.Submission{Op: tx.op}) != nil {
			p.onResult(tx.op, nil)
		}
	}
	delete(p.txsByCheckID, m.ID)
	p.batcher.Flush(p.env.Now())
}

// onResult answers the requests that wait for a transaction. A nil result means that the transaction could not be sent
// to the replicas.
func (p *portal) onResult(op, result []byte) {
	if p.relays != nil {
		p.relays.onResult(op)
	}
	tx := p.pendingTxs[string(op)]
	if tx == nil {
		return
	}
	delete(p.pendingTxs, string(op))
	for i := range tx.checks {
		delete(p.ledger.validSignatures, string(tx.checks[i].Signature))
	}
	if result != nil && market.CodeOf(result).Refused() {
		result = p.ledger.originalResult(op, result)
	}
	for _, w := range tx.waiters {
		p.answer(w, result)
	}
}

func (p *portal) answer(w waiter, result []byte) {
	r := w.request
	r.results[w.index] = result
	if r.missingResultCount--; r.missingResultCount == 0 {
		delete(p.openRequests[r.host], r.number)
		size := ResponseSize(p.config.Gateways.Batch > 1, r.results)
		p.env.Send(r.host, &gateway.Answer{Number: r.number, Result: encodeBody(r.results, size)})
	}
}
