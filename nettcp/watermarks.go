// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"sync"
	"sync/atomic"

	"github.com/edgebft/edgebft/protocols"
)

// A replica cannot detect locally that its log lost its tail, that its directory is an old copy, or that it has run
// before despite a directory that now looks new. Its peers can detect these cases, because the replica's messages carry
// a watermark with the replica's log position. Each peer stores the latest watermark in its own log, ahead of any
// record that depends on those messages, and reports the watermark when the replica reconnects. The replica sends no
// messages until Config.Confirm peers have reported. A watermark includes a MAC from the replica that created it, so a
// peer cannot forge one.

// watermark is an authenticated position in a replica's log.
type watermark struct {
	incarnation uint64 // the incarnation that created the watermark
	generation  uint64 // the log's generation; see wal.Recovery.Birth
	durableLSN  uint64 // the last durable record
	mac         [watermarkMACSize]byte
}

const (
	watermarkMACSize = 8 // MAC size in bytes; a forgery would make a replica discard its log, but takes 2^64 attempts
	watermarkSize    = 3*8 + watermarkMACSize
)

func (m *watermark) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, m.incarnation)
	dst = binary.BigEndian.AppendUint64(dst, m.generation)
	dst = binary.BigEndian.AppendUint64(dst, m.durableLSN)
	return append(dst, m.mac[:]...)
}

func parseWatermark(b []byte) watermark {
	return watermark{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:]), [watermarkMACSize]byte(b[24:])}
}

// isNewerThan reports whether m was made after n.
func (m *watermark) isNewerThan(n *watermark) bool {
	return m.incarnation > n.incarnation || m.incarnation == n.incarnation && (m.generation > n.generation || m.generation == n.generation && m.durableLSN > n.durableLSN)
}

// watermarks holds this replica's watermark and the latest watermarks of the other replicas.
type watermarks struct {
	// this replica's watermark; nil on clients, and until peers have confirmed that the log is complete
	own         atomic.Pointer[watermark]
	incarnation uint64 // this process's incarnation
	generation  uint64 // the local log's generation
	mu          sync.Mutex
	macHash     hash.Hash
	peers       []watermark // indexed by replica; the zero value means none
	dirty       bool        // the slice "peers" has changed since it was last written to the log
}

func (x *watermarks) init(cluster uint64, seed [32]byte) {
	key := hmac.New(sha256.New, seed[:])
	key.Write([]byte("edgebft marks"))
	key.Write(binary.BigEndian.AppendUint64(nil, cluster))
	x.macHash = hmac.New(sha256.New, key.Sum(nil))
}

// publish advances the watermark that accompanies outgoing messages.
func (x *watermarks) publish(record uint64) {
	m := &watermark{incarnation: x.incarnation, generation: x.generation, durableLSN: record}
	m.mac = x.computeMAC(m)
	for old := x.own.Load(); old == nil || old.durableLSN < record; old = x.own.Load() {
		if x.own.CompareAndSwap(old, m) {
			return
		}
	}
}

// computeMAC returns this replica's MAC for a watermark.
func (x *watermarks) computeMAC(m *watermark) (proof [watermarkMACSize]byte) {
	var room [watermarkSize + sha256.Size]byte
	x.mu.Lock()
	defer x.mu.Unlock()
	x.macHash.Reset()
	x.macHash.Write(m.append(room[:0])[:watermarkSize-watermarkMACSize])
	copy(proof[:], x.macHash.Sum(room[:0]))
	return proof
}

// watermarkOf returns the stored watermark of a replica, or the zero value.
func (x *watermarks) watermarkOf(id protocols.NodeID) watermark {
	if !id.IsReplica() {
		return watermark{}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if int(id) >= len(x.peers) {
		return watermark{}
	}
	return x.peers[id]
}

// updatePeer stores a replica's watermark if it is newer than the stored one.
func (x *watermarks) updatePeer(id protocols.NodeID, m watermark) {
	if !id.IsReplica() {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for len(x.peers) <= int(id) {
		x.peers = append(x.peers, watermark{})
	}
	if m.isNewerThan(&x.peers[id]) {
		x.peers[id], x.dirty = m, true
	}
}

// encodeIfDirty encodes all peers' watermarks for the local log. It returns nil if none has changed.
func (x *watermarks) encodeIfDirty() []byte {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.dirty {
		return nil
	}
	x.dirty = false
	b := make([]byte, 0, len(x.peers)*watermarkSize)
	for i := range x.peers {
		b = x.peers[i].append(b)
	}
	return b
}

// restore loads the output of encodeIfDirty.
func (x *watermarks) restore(b []byte) {
	for x.peers = nil; len(b) >= watermarkSize; b = b[watermarkSize:] {
		x.peers = append(x.peers, parseWatermark(b))
	}
}

// errRecordsLost stops a replica, which must then restart as a node that lost its disk.
var errRecordsLost = errors.New("this replica's log lacks records that its earlier messages depended on")

// onWatermarkReport handles the watermark that a peer has stored for this replica. An error means that the local log
// lacks records, and the replica must restart without it.
func (h *Host) onWatermarkReport(from *Member, m watermark) error {
	if h.storage == nil || !from.First.IsReplica() {
		return nil
	}
	if proof := h.watermarks.computeMAC(&m); m != (watermark{}) && bytes.Equal(proof[:], m.mac[:]) {
		if err := h.checkWatermark(from.First, m); err != nil {
			return err
		}
	}
	h.watermarkReports.add(from.First)
	return nil
}

// checkWatermark compares an authentic watermark of this replica with the log. If records are missing, it records the
// loss and fails the host.
func (h *Host) checkWatermark(from protocols.NodeID, m watermark) error {
	rec, incarnation := h.storage.recovery, uint64(h.storage.boot.Incarnation)
	h.logConfirmMu.Lock()
	select {
	case <-h.replicaStarted:
	// Save the watermark and check it later, because a replica that manages its own log reports its position only when it
	// starts.
	default:
		if h.earlyWatermarks == nil {
			h.earlyWatermarks = make(map[protocols.NodeID]watermark)
		}
		h.earlyWatermarks[from] = m
		h.logConfirmMu.Unlock()
		return nil
	}
	generation, logEnd, now := rec.Birth, rec.Whole, h.log.Durable
	if p := h.nativeLogPosition.Load(); p != nil {
		generation, logEnd, now = p.generation, p.endAtStart, p.currentEnd.Load
	}
	// Normally the watermark is compared with the end of the log at startup. A watermark from the running incarnation may
	// refer to newer records, so compare it with the current end instead.
	if m.incarnation == incarnation && h.logConfirmed.IsSet() {
		logEnd = now()
	}
	refuted := m.incarnation > incarnation || m.generation > generation ||
		m.generation == generation && m.durableLSN > logEnd
	first := refuted && !h.recordLossProven
	h.recordLossProven = h.recordLossProven || refuted
	h.logConfirmMu.Unlock()
	if refuted && !first {
		return errRecordsLost
	}
	if refuted {
		err := fmt.Errorf("%w: replica %d has a watermark for record %d of incarnation %d, but the log ends at %d", errRecordsLost, from, m.durableLSN, m.incarnation, logEnd)
		if e := h.cfg.Storage.markDiskLost(uint32(max(m.incarnation, m.generation, incarnation)) + 1); e != nil {
			err = errors.Join(err, e)
		}
		h.onFailed(err)
		return err
	}
	return nil
}

// checkEarlyWatermarks checks the watermarks received before the replica started, and reports whether the log covers
// them all.
func (h *Host) checkEarlyWatermarks() bool {
	h.logConfirmMu.Lock()
	early := h.earlyWatermarks
	h.earlyWatermarks = nil
	h.logConfirmMu.Unlock()
	for from, m := range early {
		if h.checkWatermark(from, m) != nil {
			return false
		}
	}
	return true
}

// watermarkReports counts the peers that have reported their watermark for this replica.
type watermarkReports struct {
	mu             sync.Mutex
	reporters      map[protocols.NodeID]bool
	minReports     int
	enoughReported chan struct{}
}

func (x *watermarkReports) init(need int) {
	x.reporters, x.minReports, x.enoughReported = make(map[protocols.NodeID]bool), need, make(chan struct{})
	if need <= 0 {
		close(x.enoughReported)
	}
}

func (x *watermarkReports) add(id protocols.NodeID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.reporters[id] {
		return
	}
	if x.reporters[id] = true; len(x.reporters) == x.minReports {
		close(x.enoughReported)
	}
}

// confirmLog waits until the log is known to be complete, and then allows the process to send messages. The log is
// complete if the replica has replayed it and started, enough peers have reported their watermarks, and no watermark is
// beyond the log's end.
func (h *Host) confirmLog() {
	for _, wait := range []<-chan struct{}{h.replicaStarted, h.watermarkReports.enoughReported} {
		select {
		case <-wait:
		case <-h.stopSignal.Done():
			return
		}
		if !h.checkEarlyWatermarks() {
			return
		}
	}
	if o := h.storage; o != nil {
		err := o.log.Confirm()
		if err == nil && o.ownerUnknown {
			err = h.cfg.Storage.writeOwner(h.owner())
		}
		if err == nil && o.log.Former() != "" {
			err = o.log.RemoveFormer()
		}
		if err != nil {
			h.onFailed(err)
			return
		}
		reached := o.log.Durable()
		if p := h.nativeLogPosition.Load(); p != nil {
			reached = p.currentEnd.Load()
		}
		h.watermarks.publish(reached)
	}
	h.logConfirmMu.Lock()
	defer h.logConfirmMu.Unlock()
	if !h.recordLossProven {
		h.logConfirmed.Set()
	}
}

// awaitLogConfirmed waits until the process may send messages. It returns false if the host stops first.
func (h *Host) awaitLogConfirmed() bool {
	select {
	case <-h.logConfirmed.Done():
		return true
	case <-h.stopSignal.Done():
		return false
	}
}
