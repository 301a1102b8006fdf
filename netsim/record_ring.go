// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// RingRecords is the minimum number of recent records that a run retains for Sim.Recent.
const RingRecords = 1 << 20

// recordRing keeps the latest records in about 11 bytes each: time delta, kind, node, peer, type and size, as varints.
// It is a list of chunks, and reuses the oldest chunk when it is full.
type recordRing struct {
	limit  int
	chunks []*ringChunk // oldest first
	count  int
}

type ringChunk struct {
	buf       []byte
	count     int
	firstTime int64 // base for the time delta of the first record
	lastTime  int64
}

const ringChunkBytes = 16 << 10

func newRecordRing(limit int) *recordRing { return &recordRing{limit: limit} }

func (g *recordRing) add(
	kind RecordKind, lane int, at, end int64, node, peer protocols.NodeID, typ uint16, size int32, drop DropReason,
) {
	var c *ringChunk
	if n := len(g.chunks); n > 0 {
		c = g.chunks[n-1]
	}
	if c == nil || len(c.buf)+binary.MaxVarintLen64*6 > cap(c.buf) {
		var fresh *ringChunk
		if len(g.chunks) > 1 && g.count-g.chunks[0].count >= g.limit {
			fresh = g.chunks[0]
			g.count -= fresh.count
			g.chunks = append(g.chunks[:0], g.chunks[1:]...)
			*fresh = ringChunk{buf: fresh.buf[:0]}
		} else {
			fresh = &ringChunk{buf: make([]byte, 0, ringChunkBytes)}
		}
		fresh.firstTime, fresh.lastTime = at, at
		c = fresh
		g.chunks = append(g.chunks, c)
	}
	b := c.buf
	b = append(b, byte(kind)|byte(min(lane, 15))<<4)
	b = binary.AppendVarint(b, at-c.lastTime)
	b = binary.AppendUvarint(b, uint64(end-at))
	b = binary.AppendUvarint(b, uint64(uint32(node)))
	switch kind {
	case RecordMessage, RecordReject, RecordDrop:
		b = binary.AppendUvarint(b, uint64(uint32(peer)))
		b = binary.AppendUvarint(b, uint64(typ))
		b = binary.AppendUvarint(b, uint64(size)<<4|uint64(drop))
	}
	c.buf, c.lastTime = b, at
	c.count++
	g.count++
}

// Recent returns, in order, the last limit records of the ring for which keep returns true (nil keeps all). Only Kind,
// At, End, Node, Lane, Peer, Type, Size and Drop are set. Lane is capped at 15.
func (s *Sim) Recent(limit int, keep func(*Record) bool) []Record {
	if s.trace.ring == nil || limit < 1 {
		return nil
	}
	var out []Record
	for i := len(s.trace.ring.chunks) - 1; i >= 0 && len(out) < limit; i-- {
		part := s.decodeChunk(s.trace.ring.chunks[i], keep)
		if extra := len(part) + len(out) - limit; extra > 0 {
			part = part[extra:]
		}
		out = append(part, out...)
	}
	return out
}

func (s *Sim) decodeChunk(c *ringChunk, keep func(*Record) bool) []Record {
	var out []Record
	at := c.firstTime
	for b := c.buf; len(b) > 0; {
		u := func() uint64 {
			v, n := binary.Uvarint(b)
			b = b[n:]
			return v
		}
		r := Record{Kind: RecordKind(b[0] & 15), Lane: int(b[0] >> 4), Peer: protocols.Nobody}
		b = b[1:]
		d, n := binary.Varint(b)
		b = b[n:]
		at += d
		r.At = protocols.Time(at)
		r.End = r.At + protocols.Time(u())
		r.Node = protocols.NodeID(uint32(u()))
		switch r.Kind {
		case RecordMessage, RecordReject, RecordDrop:
			r.Peer = protocols.NodeID(uint32(u()))
			if typ := u(); typ > 0 {
				r.Type = s.types[typ].msgType
			}
			v := u()
			r.Size, r.Drop = int(v>>4), DropReason(v&15)
		}
		if keep == nil || keep(&r) {
			out = append(out, r)
		}
	}
	return out
}
