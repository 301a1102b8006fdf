// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// entry is one request of the agreed order.
type entry struct {
	digest    protocols.Digest
	timestamp uint64
	client    protocols.NodeID
	chain     uint64 // the hash chain of the order up to and including this entry
}

func (e *entry) same(o *entry) bool {
	return e.client == o.client && e.timestamp == o.timestamp && e.digest == o.digest
}

// chainInterval is the number of requests between the chain hashes that are kept for the whole run.
const chainInterval = 1024

// maxSpeculative bounds the requests of one replica that are not final.
const maxSpeculative = 1 << 16

// maxRoots bounds the state roots that are kept.
const maxRoots = 4096

// orderListener receives the agreed order as it grows.
type orderListener interface {
	onAgreed(at protocols.Time, index uint64, client protocols.NodeID, timestamp uint64, digest protocols.Digest)
	onRoot(at protocols.Time, node protocols.NodeID, index uint64, root protocols.Digest)
	// onUnknownRequest is called when a faulty client's request is executed. Other clients may observe its effect even
	// if it never becomes final.
	onUnknownRequest()
}

// replicaState is one replica's position in the order.
type replicaState struct {
	last  uint64 // the last executed index
	final uint64 // the last final index
	// tentative holds final+1..last with speculative finality.
	tentative []entry
	// chain is the hash chain of the replica's order up to final. chainKnown is false after a jump to an index whose
	// hash is not available.
	chain       uint64
	chainKnown  bool
	diverged    bool // a disagreement has been reported, and is not reported again
	justStarted bool // the replica has just started, so it may execute index 1
}

// orderChecker checks agreement, integrity, validity and roots.
type orderChecker struct {
	cfg      *Config
	findings *findings
	replicas []replicaState
	listener orderListener

	length    uint64  // the length of the agreed order
	window    []entry // ring: index i is at i % len
	chains    []uint64
	lastChain uint64 // chain hash at length

	clients     map[protocols.NodeID]*clientState
	roots       map[uint64]reportedRoot
	rootIndices []uint64 // indices of roots, oldest first
}

type reportedRoot struct {
	digest protocols.Digest
	node   protocols.NodeID
}

func newOrderChecker(cfg *Config, f *findings) *orderChecker {
	o := &orderChecker{
		cfg: cfg, findings: f, replicas: make([]replicaState, cfg.N),
		clients: make(map[protocols.NodeID]*clientState), roots: make(map[uint64]reportedRoot),
	}
	for i := range o.replicas {
		o.replicas[i] = replicaState{chainKnown: true, justStarted: true}
	}
	return o
}

func mix(h uint64) uint64 {
	h ^= h >> 31
	h *= 0x9e3779b97f4a7c15
	return h ^ h>>29
}

func extendChain(chain uint64, e *entry) uint64 {
	h := mix(chain ^ uint64(uint32(e.client)))
	h = mix(h ^ e.timestamp)
	for i := 0; i < protocols.DigestSize; i += 8 {
		h = mix(h ^ binary.LittleEndian.Uint64(e.digest[i:]))
	}
	return h
}

// at returns the agreed entry of an index, nil if it is not kept.
func (o *orderChecker) at(i uint64) *entry {
	if i == 0 || i > o.length || i+uint64(len(o.window)) <= o.length {
		return nil
	}
	return &o.window[i%uint64(len(o.window))]
}

// put appends an entry to the agreed order.
func (o *orderChecker) put(e entry) *entry {
	if n := uint64(len(o.window)); n < uint64(o.cfg.Window) && o.length >= n {
		o.grow()
	}
	o.length++
	e.chain = extendChain(o.lastChain, &e)
	o.lastChain = e.chain
	if o.length%chainInterval == 0 {
		o.chains = append(o.chains, e.chain)
	}
	slot := &o.window[o.length%uint64(len(o.window))]
	*slot = e
	return slot
}

// grow doubles the ring, up to the window.
func (o *orderChecker) grow() {
	bigger := make([]entry, min(max(2*len(o.window), 64), o.cfg.Window))
	for i := o.length; i > 0 && i+uint64(len(o.window)) > o.length; i-- {
		bigger[i%uint64(len(bigger))] = o.window[i%uint64(len(o.window))]
	}
	o.window = bigger
}

// chainAt returns the chain hash at an index if it is still known.
func (o *orderChecker) chainAt(i uint64) (uint64, bool) {
	if e := o.at(i); e != nil {
		return e.chain, true
	}
	if i == 0 {
		return 0, true
	}
	if k := i / chainInterval; i%chainInterval == 0 && k <= uint64(len(o.chains)) {
		return o.chains[k-1], true
	}
	return 0, false
}

func (o *orderChecker) onRestarted(node protocols.NodeID) { o.replicas[node].justStarted = true }

// advance moves a replica to index, and reports a violation if the replica skips or repeats an index.
func (o *orderChecker) advance(at protocols.Time, node protocols.NodeID, index uint64) {
	r := &o.replicas[node]
	switch {
	case index == r.last+1:
	case index == 1 && (r.justStarted || !o.cfg.Restarts):
		*r = replicaState{chainKnown: true, diverged: r.diverged}
	default:
		o.findings.violate(Integrity, at, node, "executes index %d after %d", index, r.last)
		chain, known := o.chainAt(index - 1)
		*r = replicaState{
			last: index - 1, final: index - 1, chain: chain, chainKnown: known && index > 0, diverged: r.diverged,
		}
	}
	r.last = index
	r.justStarted = false
}

func (o *orderChecker) onExecuted(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	o.findings.markChecked(Agreement)
	o.findings.markChecked(Integrity)
	o.findings.markChecked(Validity)
	if ev.Index == 0 {
		o.findings.violate(Integrity, at, node, "executes index 0; the order begins at 1")
		return
	}
	o.advance(at, node, ev.Index)
	r := &o.replicas[node]
	e := entry{client: ev.Client, timestamp: ev.Timestamp, digest: ev.Digest}
	if o.cfg.Finality == protocols.Speculative {
		if len(r.tentative) >= maxSpeculative {
			o.findings.giveUp(Agreement, "a replica has more than 65,536 requests that are not final")
			return
		}
		r.tentative = append(r.tentative, e)
		if o.listener != nil && !o.cfg.Correct(e.client) {
			o.listener.onUnknownRequest()
		}
		return
	}
	o.checkFinalEntry(at, node, ev.Index, &e)
	r.final = ev.Index
}

// checkFinalEntry compares a replica's final entry with the agreed order. The first replica to reach an index extends
// the order.
func (o *orderChecker) checkFinalEntry(at protocols.Time, node protocols.NodeID, index uint64, e *entry) {
	r := &o.replicas[node]
	if index == o.length+1 {
		o.checkRequest(at, node, index, e)
		r.chain, r.chainKnown = o.put(*e).chain, true
		if o.listener != nil {
			o.listener.onAgreed(at, index, e.client, e.timestamp, e.digest)
		}
		return
	}
	if index > o.length+1 {
		// The replica jumped beyond the agreed order, which has already been reported. The order cannot be extended
		// across the gap.
		r.chainKnown = false
		return
	}
	if have := o.at(index); have != nil {
		if !have.same(e) && !r.diverged {
			r.diverged = true
			o.findings.violate(Agreement, at, node, "executes request %s/%d (%s) at index %d, where others executed %s/%d (%s)",
				e.client.Name(), e.timestamp, e.digest, index, have.client.Name(), have.timestamp, have.digest)
		}
		r.chain, r.chainKnown = have.chain, true
		return
	}
	// Entries older than the window can only be checked against the hash chain.
	if !r.chainKnown {
		return
	}
	r.chain = extendChain(r.chain, e)
	if want, ok := o.chainAt(index); ok && want != r.chain && !r.diverged {
		r.diverged = true
		o.findings.violate(Agreement, at, node, "its order up to index %d differs from that of others", index)
	}
}

func (o *orderChecker) onRolledBack(at protocols.Time, node protocols.NodeID, index uint64) {
	r := &o.replicas[node]
	switch {
	case index > r.last:
		o.findings.violate(Integrity, at, node, "rolls back to index %d but has executed %d only", index, r.last)
	case o.cfg.Finality == protocols.Immediate && index < r.last:
		o.findings.violate(Integrity, at, node, "rolls back from %d to %d although execution is final", r.last, index)
		r.chain, r.chainKnown = o.chainAt(index)
		r.last, r.final = index, index
	case index < r.final:
		o.findings.violate(Integrity, at, node, "rolls back to %d although %d was final", index, r.final)
		r.chain, r.chainKnown = o.chainAt(index)
		r.last, r.final, r.tentative = index, index, r.tentative[:0]
	default:
		r.last = index
		if o.cfg.Finality == protocols.Speculative {
			r.tentative = r.tentative[:min(uint64(len(r.tentative)), index-r.final)]
		}
	}
}

func (o *orderChecker) onFinal(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	r := &o.replicas[node]
	if ev.Index > r.last {
		o.findings.violate(Integrity, at, node, "calls index %d final but has executed %d only", ev.Index, r.last)
		return
	}
	if o.cfg.Finality == protocols.Speculative && ev.Index > r.final {
		n := min(ev.Index-r.final, uint64(len(r.tentative)))
		for i := range n {
			o.checkFinalEntry(at, node, r.final+1+i, &r.tentative[i])
		}
		r.tentative = append(r.tentative[:0], r.tentative[n:]...)
		r.final = ev.Index
	}
	if !ev.Root {
		return
	}
	o.findings.markChecked(Root)
	if have, ok := o.roots[ev.Index]; ok {
		if have.digest != ev.Digest {
			o.findings.violate(Root, at, node, "state root at index %d is %s, at replica %d it is %s",
				ev.Index, ev.Digest, have.node, have.digest)
		}
		return
	}
	if len(o.rootIndices) >= maxRoots {
		if ev.Index < o.rootIndices[0] {
			return // older than all stored roots
		}
		delete(o.roots, o.rootIndices[0])
		o.rootIndices = append(o.rootIndices[:0], o.rootIndices[1:]...)
	}
	o.roots[ev.Index] = reportedRoot{ev.Digest, node}
	o.rootIndices = append(o.rootIndices, ev.Index)
	if o.listener != nil {
		o.listener.onRoot(at, node, ev.Index, ev.Digest)
	}
}

func (o *orderChecker) onTransfer(at protocols.Time, node protocols.NodeID, index uint64) {
	r := &o.replicas[node]
	if index > o.length && o.cfg.Finality == protocols.Immediate {
		o.findings.violate(Agreement, at, node, "adopts a state at index %d, but correct replicas executed %d only",
			index, o.length)
	}
	chain, known := o.chainAt(index)
	*r = replicaState{last: index, final: index, chain: chain, chainKnown: known, diverged: r.diverged}
}
