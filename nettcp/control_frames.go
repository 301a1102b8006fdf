// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// tagControl is the tag of control frames, which are addressed to the host rather than to a node. The tag is followed
// by the kind (u8) and the content.
const tagControl = 0

const (
	// controlGap carries the number of messages lost before the next frame (u64).
	controlGap = iota + 1
	// controlWatermark carries the sender's log position. It precedes the messages that depend on that position.
	controlWatermark
	// controlHeight carries the number of requests that the sender has executed (u64).
	controlHeight
	// controlFinal is the last frame of a connection. Later data arrives on its successor.
	controlFinal
	// controlBundle carries several messages; see bundle.go.
	controlBundle
)

func appendControlHeader(dst []byte, kind byte, size int) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(2+1+size))
	dst = binary.BigEndian.AppendUint16(dst, tagControl)
	return append(dst, kind)
}

func appendGap(dst []byte, lost uint64) []byte {
	return binary.BigEndian.AppendUint64(appendControlHeader(dst, controlGap, 8), lost)
}

// appendStatus appends the control frames that report to a peer this replica's watermark (durable log position) and
// height (executed requests), if an update is due.
//
// The writer must call it after dequeuing the next messages. A message is queued only once its log records are durable,
// so the watermark then covers all those messages.
func (k *link) appendStatus(buf []byte, c *conn) []byte {
	if !k.peer.member.First.IsReplica() || k.peer.isSelf {
		return buf
	}
	if m := k.h.watermarks.own.Load(); m != nil && m.durableLSN != c.sentLSN {
		c.sentLSN = m.durableLSN
		buf = m.append(appendControlHeader(buf, controlWatermark, watermarkSize))
	}
	if f := k.h.cfg.Height; f != nil && k.class == protocols.ClassOrder {
		if height, beat := f(), k.h.heartbeatCount.Load(); height != c.sentHeight || beat != c.lastHeartbeatSent {
			c.sentHeight, c.lastHeartbeatSent = height, beat
			buf = binary.BigEndian.AppendUint64(appendControlHeader(buf, controlHeight, 8), height)
		}
	}
	return buf
}

// onControlFrame handles a control frame from the peer.
func (c *conn) onControlFrame(b []byte) error {
	if len(b) == 0 {
		return violationf("empty control frame")
	}
	kind, b := b[0], b[1:]
	if kind == controlBundle {
		return c.unbundle(b)
	}
	size := 8
	switch kind {
	case controlWatermark:
		size = watermarkSize
	case controlFinal:
		size = 0
	}
	if len(b) != size {
		return violationf("a control frame of kind %d has %d bytes, not %d", kind, len(b), size)
	}
	switch kind {
	case controlGap:
		c.h.counters.reportedGaps.Add(1)
		c.reportGap(max(binary.BigEndian.Uint64(b), 1))
	case controlWatermark:
		c.h.watermarks.updatePeer(c.peer.member.First, parseWatermark(b))
	case controlHeight:
		c.peer.height.Store(binary.BigEndian.Uint64(b))
	case controlFinal:
		return errFinalFrame
	default:
		return violationf("control frame of unknown kind %d", kind)
	}
	return nil
}

// broadcastStatus sends any pending watermark or height update to the other replicas, even on idle links.
func (h *Host) broadcastStatus() {
	for _, p := range h.replicaPeers() {
		if p == nil || p.links[protocols.ClassOrder] == nil {
			continue
		}
		k := p.links[protocols.ClassOrder]
		k.mu.Lock()
		k.statusDue = true
		k.mu.Unlock()
		k.wakeWriter()
	}
}
