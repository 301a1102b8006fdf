// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// tagWord is the tag of frames that one host sends to another and that are no messages. A kind follows, u8,
// and its content.
const tagWord = 0

const (
	// wordGap: so many messages were lost before what comes next, u64.
	wordGap = iota + 1
	// wordMark: how far the log of the sender reaches. It comes before the messages that
	// depend on it.
	wordMark
	// wordHeight: how many requests the sender has executed, u64.
	wordHeight
	// wordLast: everything later comes on another connection.
	wordLast
	// wordBundle: several messages (bundle.go).
	wordBundle
)

func appendWord(dst []byte, kind byte, size int) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(2+1+size))
	dst = binary.BigEndian.AppendUint16(dst, tagWord)
	return append(dst, kind)
}

func appendGap(dst []byte, lost uint64) []byte {
	return binary.BigEndian.AppendUint64(appendWord(dst, wordGap, 8), lost)
}

// appendWords appends what a replica does not know yet. It is called when the messages that go with it
// were taken from the queue: their records are durable, and the mark covers them.
func (k *link) appendWords(buf []byte, c *conn) []byte {
	if !k.peer.member.First.IsReplica() || k.peer.local {
		return buf
	}
	if m := k.h.marks.own.Load(); m != nil && m.record != c.marked {
		c.marked = m.record
		buf = m.append(appendWord(buf, wordMark, markSize))
	}
	if f := k.h.cfg.Height; f != nil && k.class == protocols.ClassOrder {
		if height, beat := f(), k.h.heartbeats.Load(); height != c.height || beat != c.heartbeat {
			c.height, c.heartbeat = height, beat
			buf = binary.BigEndian.AppendUint64(appendWord(buf, wordHeight, 8), height)
		}
	}
	return buf
}

// onWord handles a word of another host.
func (c *conn) onWord(b []byte) error {
	if len(b) == 0 {
		return violated("empty control frame")
	}
	kind, b := b[0], b[1:]
	if kind == wordBundle {
		return c.unbundle(b)
	}
	size := 8
	switch kind {
	case wordMark:
		size = markSize
	case wordLast:
		size = 0
	}
	if len(b) != size {
		return violated("a control frame of kind %d has %d bytes, not %d", kind, len(b), size)
	}
	switch kind {
	case wordGap:
		c.h.count.gaps.Add(1)
		c.gap(max(binary.BigEndian.Uint64(b), 1))
	case wordMark:
		c.h.marks.remember(c.peer.member.First, parseMark(b))
	case wordHeight:
		c.peer.height.Store(binary.BigEndian.Uint64(b))
	case wordLast:
		return errLast
	default:
		return violated("control frame of unknown kind %d", kind)
	}
	return nil
}

// speak sends the other replicas words that they lack, even if no message goes there.
func (h *Host) speak() {
	for _, p := range h.others() {
		if p == nil || p.links[protocols.ClassOrder] == nil {
			continue
		}
		k := p.links[protocols.ClassOrder]
		k.mu.Lock()
		k.word = true
		k.mu.Unlock()
		k.signal()
	}
}
