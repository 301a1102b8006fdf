// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// orderEntry is one request of the agreed order.
type orderEntry struct {
	digest    protocols.Digest
	timestamp uint64
	client    protocols.NodeID
	chainHash uint64 // the hash chain of the order up to and including this entry
}

func (e *orderEntry) sameRequest(o *orderEntry) bool {
	return e.client == o.client && e.timestamp == o.timestamp && e.digest == o.digest
}

// chainHashInterval is the number of requests between the chain hashes that are kept for the whole run.
const chainHashInterval = 1024

// maxSpeculativeRequests bounds the requests of one replica that are not final.
const maxSpeculativeRequests = 1 << 16

// maxStateRoots bounds the state roots that are kept.
const maxStateRoots = 4096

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
	lastExecuted uint64 // the last executed index
	lastFinal    uint64 // the last final index
	// tentativeEntries holds the requests that were executed speculatively and are not yet final.
	tentativeEntries []orderEntry
	// chainHash is the hash chain of the replica's order up to lastFinal. chainHashKnown is false after a jump to an
	// index whose hash is not available.
	chainHash      uint64
	chainHashKnown bool
	diverged       bool // a disagreement has been reported, and is not reported again
	justStarted    bool // the replica has just started, so it may execute index 1
}

// orderChecker checks agreement, integrity, validity and roots.
type orderChecker struct {
	cfg      *Config
	findings *findings
	replicas []replicaState
	listener orderListener

	agreedLength uint64 // the length of the agreed order
	// recentEntries is a ring buffer of the latest agreed entries. Index i is stored at i modulo its length.
	recentEntries       []orderEntry
	periodicChainHashes []uint64
	lastChainHash       uint64 // the chain hash of the whole agreed order

	clients     map[protocols.NodeID]*clientState
	roots       map[uint64]reportedRoot
	rootIndices []uint64 // the keys of the roots map, oldest first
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
		o.replicas[i] = replicaState{chainHashKnown: true, justStarted: true}
	}
	return o
}

func mix64(h uint64) uint64 {
	h ^= h >> 31
	h *= 0x9e3779b97f4a7c15
	return h ^ h>>29
}

func extendChainHash(chain uint64, e *orderEntry) uint64 {
	h := mix64(chain ^ uint64(uint32(e.client)))
	h = mix64(h ^ e.timestamp)
	for i := 0; i < protocols.DigestSize; i += 8 {
		h = mix64(h ^ binary.LittleEndian.Uint64(e.digest[i:]))
	}
	return h
}

// entryAt returns the agreed entry of an index, nil if it is not kept.
func (o *orderChecker) entryAt(i uint64) *orderEntry {
	if i == 0 || i > o.agreedLength || i+uint64(len(o.recentEntries)) <= o.agreedLength {
		return nil
	}
	return &o.recentEntries[i%uint64(len(o.recentEntries))]
}

// appendEntry appends an entry to the agreed order.
func (o *orderChecker) appendEntry(e orderEntry) *orderEntry {
	if n := uint64(len(o.recentEntries)); n < uint64(o.cfg.Window) && o.agreedLength >= n {
		o.growRing()
	}
	o.agreedLength++
	e.chainHash = extendChainHash(o.lastChainHash, &e)
	o.lastChainHash = e.chainHash
	if o.agreedLength%chainHashInterval == 0 {
		o.periodicChainHashes = append(o.periodicChainHashes, e.chainHash)
	}
	slot := &o.recentEntries[o.agreedLength%uint64(len(o.recentEntries))]
	*slot = e
	return slot
}

// growRing doubles the size of recentEntries, up to Config.Window.
func (o *orderChecker) growRing() {
	bigger := make([]orderEntry, min(max(2*len(o.recentEntries), 64), o.cfg.Window))
	for i := o.agreedLength; i > 0 && i+uint64(len(o.recentEntries)) > o.agreedLength; i-- {
		bigger[i%uint64(len(bigger))] = o.recentEntries[i%uint64(len(o.recentEntries))]
	}
	o.recentEntries = bigger
}

// chainHashAt returns the chain hash at an index if it is still known.
func (o *orderChecker) chainHashAt(i uint64) (uint64, bool) {
	if e := o.entryAt(i); e != nil {
		return e.chainHash, true
	}
	if i == 0 {
		return 0, true
	}
	if k := i / chainHashInterval; i%chainHashInterval == 0 && k <= uint64(len(o.periodicChainHashes)) {
		return o.periodicChainHashes[k-1], true
	}
	return 0, false
}

func (o *orderChecker) onRestarted(node protocols.NodeID) { o.replicas[node].justStarted = true }

// advanceReplica moves a replica to index, and reports a violation if the replica skips or repeats an index.
func (o *orderChecker) advanceReplica(at protocols.Time, node protocols.NodeID, index uint64) {
	r := &o.replicas[node]
	switch {
	case index == r.lastExecuted+1:
	case index == 1 && (r.justStarted || !o.cfg.Restarts):
		*r = replicaState{chainHashKnown: true, diverged: r.diverged}
	default:
		o.findings.addViolation(Integrity, at, node, "executes index %d after %d", index, r.lastExecuted)
		chain, known := o.chainHashAt(index - 1)
		*r = replicaState{
			lastExecuted: index - 1, lastFinal: index - 1, chainHash: chain, chainHashKnown: known && index > 0,
			diverged: r.diverged,
		}
	}
	r.lastExecuted = index
	r.justStarted = false
}

func (o *orderChecker) onExecuted(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	o.findings.markChecked(Agreement)
	o.findings.markChecked(Integrity)
	o.findings.markChecked(Validity)
	if ev.Index == 0 {
		o.findings.addViolation(Integrity, at, node, "executes index 0; the order begins at 1")
		return
	}
	o.advanceReplica(at, node, ev.Index)
	r := &o.replicas[node]
	e := orderEntry{client: ev.Client, timestamp: ev.Timestamp, digest: ev.Digest}
	if o.cfg.Finality == protocols.Speculative {
		if len(r.tentativeEntries) >= maxSpeculativeRequests {
			o.findings.giveUp(Agreement, "a replica has more than 65,536 requests that are not final")
			return
		}
		r.tentativeEntries = append(r.tentativeEntries, e)
		if o.listener != nil && !o.cfg.Correct(e.client) {
			o.listener.onUnknownRequest()
		}
		return
	}
	o.checkFinalEntry(at, node, ev.Index, &e)
	r.lastFinal = ev.Index
}

// checkFinalEntry compares a replica's final entry with the agreed order. The first replica to reach an index extends
// the order.
func (o *orderChecker) checkFinalEntry(at protocols.Time, node protocols.NodeID, index uint64, e *orderEntry) {
	r := &o.replicas[node]
	if index == o.agreedLength+1 {
		o.checkRequest(at, node, index, e)
		r.chainHash, r.chainHashKnown = o.appendEntry(*e).chainHash, true
		if o.listener != nil {
			o.listener.onAgreed(at, index, e.client, e.timestamp, e.digest)
		}
		return
	}
	if index > o.agreedLength+1 {
		// The replica skipped past the end of the agreed order; that violation has already been reported. Its entry
		// cannot be appended, because the entries in between are unknown.
		r.chainHashKnown = false
		return
	}
	if have := o.entryAt(index); have != nil {
		if !have.sameRequest(e) && !r.diverged {
			r.diverged = true
			o.findings.addViolation(Agreement, at, node,
				"executes request %s/%d (%s) at index %d, where others executed %s/%d (%s)",
				e.client.Name(), e.timestamp, e.digest, index, have.client.Name(), have.timestamp, have.digest)
		}
		r.chainHash, r.chainHashKnown = have.chainHash, true
		return
	}
	// Entries older than the window can only be checked against the hash chain.
	if !r.chainHashKnown {
		return
	}
	r.chainHash = extendChainHash(r.chainHash, e)
	if want, ok := o.chainHashAt(index); ok && want != r.chainHash && !r.diverged {
		r.diverged = true
		o.findings.addViolation(Agreement, at, node, "its order up to index %d differs from the agreed order", index)
	}
}

func (o *orderChecker) onRolledBack(at protocols.Time, node protocols.NodeID, index uint64) {
	r := &o.replicas[node]
	switch {
	case index > r.lastExecuted:
		o.findings.addViolation(Integrity, at, node, "rolls back to index %d but has executed %d only", index,
			r.lastExecuted)
	case o.cfg.Finality == protocols.Immediate && index < r.lastExecuted:
		o.findings.addViolation(Integrity, at, node, "rolls back from %d to %d although execution is final",
			r.lastExecuted, index)
		r.chainHash, r.chainHashKnown = o.chainHashAt(index)
		r.lastExecuted, r.lastFinal = index, index
	case index < r.lastFinal:
		o.findings.addViolation(Integrity, at, node, "rolls back to %d although %d was final", index, r.lastFinal)
		r.chainHash, r.chainHashKnown = o.chainHashAt(index)
		r.lastExecuted, r.lastFinal, r.tentativeEntries = index, index, r.tentativeEntries[:0]
	default:
		r.lastExecuted = index
		if o.cfg.Finality == protocols.Speculative {
			r.tentativeEntries = r.tentativeEntries[:min(uint64(len(r.tentativeEntries)), index-r.lastFinal)]
		}
	}
}

func (o *orderChecker) onFinal(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	r := &o.replicas[node]
	if ev.Index > r.lastExecuted {
		o.findings.addViolation(Integrity, at, node, "calls index %d final but has executed %d only", ev.Index,
			r.lastExecuted)
		return
	}
	if o.cfg.Finality == protocols.Speculative && ev.Index > r.lastFinal {
		n := min(ev.Index-r.lastFinal, uint64(len(r.tentativeEntries)))
		for i := range n {
			o.checkFinalEntry(at, node, r.lastFinal+1+i, &r.tentativeEntries[i])
		}
		r.tentativeEntries = append(r.tentativeEntries[:0], r.tentativeEntries[n:]...)
		r.lastFinal = ev.Index
	}
	if !ev.Root {
		return
	}
	o.findings.markChecked(Root)
	if have, ok := o.roots[ev.Index]; ok {
		if have.digest != ev.Digest {
			o.findings.addViolation(Root, at, node, "state root at index %d is %s, at replica %d it is %s",
				ev.Index, ev.Digest, have.node, have.digest)
		}
		return
	}
	if len(o.rootIndices) >= maxStateRoots {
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
	if index > o.agreedLength && o.cfg.Finality == protocols.Immediate {
		o.findings.addViolation(Agreement, at, node,
			"adopts a state at index %d, but correct replicas executed %d only",
			index, o.agreedLength)
	}
	chain, known := o.chainHashAt(index)
	*r = replicaState{
		lastExecuted: index, lastFinal: index, chainHash: chain, chainHashKnown: known, diverged: r.diverged,
	}
}
