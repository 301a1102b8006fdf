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

// Nothing in a log shows that its end was lost, nor in a directory that it is an old copy, nor at a
// node that it ran before. Its peers can tell: the messages of a replica carry a mark that says how far
// its log reaches. The peers keep the last mark in their own logs, before anything that depends on those
// messages. When the replica comes back, each peer shows it the mark. Until it has seen enough of them
// (Config.Confirm) no message of it leaves the process. A mark carries a MAC of the replica that made it, so
// that a peer cannot invent one.

// mark says how far the log of a replica reaches.
type mark struct {
	life   uint64 // of the process that said so
	birth  uint64 // of the log: see wal.Recovery
	record uint64 // the last durable one
	proof  [markProof]byte
}

const (
	markProof = 8 // a wrong one costs a replica its log: 2^64 tries
	markSize  = 3*8 + markProof
)

func (m *mark) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, m.life)
	dst = binary.BigEndian.AppendUint64(dst, m.birth)
	dst = binary.BigEndian.AppendUint64(dst, m.record)
	return append(dst, m.proof[:]...)
}

func parseMark(b []byte) mark {
	return mark{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:]), [markProof]byte(b[24:])}
}

// newer reports whether m was made after n.
func (m *mark) newer(n *mark) bool {
	return m.life > n.life || m.life == n.life && (m.birth > n.birth || m.birth == n.birth && m.record > n.record)
}

// marks are the own mark and those of the other replicas.
type marks struct {
	own   atomic.Pointer[mark] // nil until something may leave, and for clients
	life  uint64               // of this process
	birth uint64               // of its log
	mu    sync.Mutex
	mac   hash.Hash
	peers []mark // by replica; zero is none
	news  bool   // since they were written down last
}

func (x *marks) init(cluster uint64, seed [32]byte) {
	key := hmac.New(sha256.New, seed[:])
	key.Write([]byte("edgebft marks"))
	key.Write(binary.BigEndian.AppendUint64(nil, cluster))
	x.mac = hmac.New(sha256.New, key.Sum(nil))
}

// say makes the mark that goes with what leaves from now on.
func (x *marks) say(record uint64) {
	m := &mark{life: x.life, birth: x.birth, record: record}
	m.proof = x.prove(m)
	for old := x.own.Load(); old == nil || old.record < record; old = x.own.Load() {
		if x.own.CompareAndSwap(old, m) {
			return
		}
	}
}

// prove returns the proof of an own mark.
func (x *marks) prove(m *mark) (proof [markProof]byte) {
	var room [markSize + sha256.Size]byte
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mac.Reset()
	x.mac.Write(m.append(room[:0])[:markSize-markProof])
	copy(proof[:], x.mac.Sum(room[:0]))
	return proof
}

// of returns what is remembered of a replica.
func (x *marks) of(id protocols.NodeID) mark {
	if !id.IsReplica() {
		return mark{}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if int(id) >= len(x.peers) {
		return mark{}
	}
	return x.peers[id]
}

// remember keeps a mark of a replica if it is a newer one.
func (x *marks) remember(id protocols.NodeID, m mark) {
	if !id.IsReplica() {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for len(x.peers) <= int(id) {
		x.peers = append(x.peers, mark{})
	}
	if m.newer(&x.peers[id]) {
		x.peers[id], x.news = m, true
	}
}

// beside returns all marks for the own log, nil if none is new.
func (x *marks) beside() []byte {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.news {
		return nil
	}
	x.news = false
	b := make([]byte, 0, len(x.peers)*markSize)
	for i := range x.peers {
		b = x.peers[i].append(b)
	}
	return b
}

// recall reads what beside wrote.
func (x *marks) recall(b []byte) {
	for x.peers = nil; len(b) >= markSize; b = b[markSize:] {
		x.peers = append(x.peers, parseMark(b))
	}
}

// errLost ends a replica that has to start again as one without its disk.
var errLost = errors.New("this replica's log lacks records that its earlier messages depended on")

// hear looks at what a member remembers of this replica. An error says that its log lacks something:
// then it has to begin again, without it.
func (h *Host) hear(from *Member, m mark) error {
	if h.opened == nil || !from.First.IsReplica() {
		return nil
	}
	if proof := h.marks.prove(&m); m != (mark{}) && bytes.Equal(proof[:], m.proof[:]) {
		if err := h.judge(from.First, m); err != nil {
			return err
		}
	}
	h.heard.add(from.First)
	return nil
}

// judge compares an own mark with the log.
func (h *Host) judge(from protocols.NodeID, m mark) error {
	rec, life := h.opened.rec, uint64(h.opened.boot.Incarnation)
	h.speech.Lock()
	select {
	case <-h.begun:
	default: // only the replica knows how far a log of its own reaches
		if h.early == nil {
			h.early = make(map[protocols.NodeID]mark)
		}
		h.early[from] = m
		h.speech.Unlock()
		return nil
	}
	birth, whole, now := rec.Birth, rec.Whole, h.log.Durable
	if p := h.place.Load(); p != nil {
		birth, whole, now = p.birth, p.found, p.now.Load
	}
	if m.life == life && h.confirmed.IsSet() { // perhaps of this life, which has said no more than that
		whole = now()
	}
	refuted := m.life > life || m.birth > birth || m.birth == birth && m.record > whole
	first := refuted && !h.refuted
	h.refuted = h.refuted || refuted
	h.speech.Unlock()
	if refuted && !first {
		return errLost
	}
	if refuted {
		err := fmt.Errorf("%w: replica %d has a watermark for record %d of incarnation %d, but the log ends at %d", errLost, from, m.record, m.life, whole)
		if e := h.cfg.Storage.lose(uint32(max(m.life, m.birth, life)) + 1); e != nil {
			err = errors.Join(err, e)
		}
		h.onFailed(err)
		return err
	}
	return nil
}

// judgeEarly judges what came before the replica had started, and reports whether all is well.
func (h *Host) judgeEarly() bool {
	h.speech.Lock()
	early := h.early
	h.early = nil
	h.speech.Unlock()
	for from, m := range early {
		if h.judge(from, m) != nil {
			return false
		}
	}
	return true
}

// heard counts the replicas that have said what they remember.
type heard struct {
	mu     sync.Mutex
	from   map[protocols.NodeID]bool
	need   int
	enough chan struct{}
}

func (x *heard) init(need int) {
	x.from, x.need, x.enough = make(map[protocols.NodeID]bool), need, make(chan struct{})
	if need <= 0 {
		close(x.enough)
	}
}

func (x *heard) add(id protocols.NodeID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.from[id] {
		return
	}
	if x.from[id] = true; len(x.from) == x.need {
		close(x.enough)
	}
}

// confirm lets the process speak when its past is certain: its nodes have started with it, and
// enough others remember no more.
func (h *Host) confirm() {
	for _, wait := range []<-chan struct{}{h.begun, h.heard.enough} {
		select {
		case <-wait:
		case <-h.stop.Done():
			return
		}
		if !h.judgeEarly() {
			return
		}
	}
	if o := h.opened; o != nil {
		err := o.log.Confirm()
		if err == nil && o.unowned {
			err = h.cfg.Storage.own(h.owner())
		}
		if err == nil && o.log.Former() != "" {
			err = o.log.RemoveFormer()
		}
		if err != nil {
			h.onFailed(err)
			return
		}
		reached := o.log.Durable()
		if p := h.place.Load(); p != nil {
			reached = p.now.Load()
		}
		h.marks.say(reached)
	}
	h.speech.Lock()
	defer h.speech.Unlock()
	if !h.refuted {
		h.confirmed.Set()
	}
}

// certain waits until the process may speak; false says that it stops.
func (h *Host) certain() bool {
	select {
	case <-h.confirmed.Done():
		return true
	case <-h.stop.Done():
		return false
	}
}
