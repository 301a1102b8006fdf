// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// A bundle carries the messages that one node sends at the same time to several clients of one process, typically the
// replies to a batch. It has one header and one MAC, which covers all messages, their receivers and their types. This
// does not weaken security: a process holds the keys of all its clients, so one MAC per client would prove no more. The
// MAC uses the key of the first message's receiver.
//
// A bundle is sent as a control frame. After the frame's kind byte, the encoding has the sender (i32), the path length
// (u8), the path and the MAC. Each message follows as receiver (i32), tag (u16), body size (u32) and body.

// bundleType is the message type that is bound into a bundle's MAC. No real message type uses this type's tag.
var bundleType = protocols.MessageType{Tag: tagControl, Name: "bundle", Seal: protocols.SealMAC}

const (
	bundleHeaderSize = 4 + 1                // without the path
	entryHeaderSize  = 4 + 2 + 4            // per message
	maxBundleBytes   = 2 * targetWriteBytes // total bytes of messages; a larger message is sent in its own frame
)

// canBundle reports whether messages of a type may be bundled.
func canBundle(mt *protocols.MessageType) bool {
	return mt.Class == protocols.ClassClient && mt.Seal == protocols.SealMAC && mt.Sealed == nil
}

// bundleLen returns how many frames at the start of list can share a bundle, at least 1.
func bundleLen(list []frame) int {
	first, bytes := list[0].payload, 0
	for i := range list {
		pl := list[i].payload
		bytes += entryHeaderSize + len(pl.body)
		if !canBundle(pl.msgType) || pl.corruptsSealFor != nil || pl.from != first.from || pl.path != first.path || pl.msgType.Since != first.msgType.Since ||
			list[i].to.IsReplica() || bytes > maxBundleBytes {
			return max(i, 1)
		}
	}
	return len(list)
}

// appendBundle appends a bundle of two or more frames, which bundleLen has selected.
func appendBundle(dst []byte, list []frame, charge auth.Charge) []byte {
	first, size := list[0].payload, 0
	for i := range list {
		size += entryHeaderSize + len(list[i].payload.body)
	}
	dst = appendControlHeader(dst, controlBundle, bundleHeaderSize+len(first.path)+protocols.MACSize+size)
	dst = binary.BigEndian.AppendUint32(dst, uint32(first.from))
	dst = append(dst, byte(len(first.path)))
	dst = append(dst, first.path...)
	mac := len(dst)
	dst = append(dst, make([]byte, protocols.MACSize)...)
	for i := range list {
		pl := list[i].payload
		dst = binary.BigEndian.AppendUint32(dst, uint32(list[i].to))
		dst = binary.BigEndian.AppendUint16(dst, uint16(pl.msgType.Tag))
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(pl.body)))
		dst = append(dst, pl.body...)
	}
	sum := auth.SealSum(first.keys, charge, protocols.SealMAC, dst[mac+protocols.MACSize:])
	auth.Seal(dst[:mac], first.keys, charge, &bundleType, first.path, list[0].to, sum)
	return dst
}

// bundle is a received bundle.
type bundle struct {
	from           protocols.NodeID
	path           string
	mac            []byte
	encodedEntries []byte
}

// bundleEntry is one message of a bundle.
type bundleEntry struct {
	to   protocols.NodeID
	tag  protocols.Tag
	body []byte
}

func parseBundle(b []byte) (x bundle, ok bool) {
	if len(b) < bundleHeaderSize || len(b) < bundleHeaderSize+int(b[4])+protocols.MACSize+entryHeaderSize {
		return x, false
	}
	x.from = protocols.NodeID(binary.BigEndian.Uint32(b))
	path := b[bundleHeaderSize:][:b[4]]
	b = b[bundleHeaderSize+len(path):]
	x.path, x.mac, x.encodedEntries = string(path), b[:protocols.MACSize], b[protocols.MACSize:]
	return x, true
}

// popEntry removes and returns the first message of a non-empty bundle. ok is false if the message is truncated.
func (x *bundle) popEntry() (e bundleEntry, ok bool) {
	b := x.encodedEntries
	if len(b) < entryHeaderSize || uint64(len(b)-entryHeaderSize) < uint64(binary.BigEndian.Uint32(b[6:])) {
		return e, false
	}
	e.to, e.tag = protocols.NodeID(binary.BigEndian.Uint32(b)), protocols.Tag(binary.BigEndian.Uint16(b[4:]))
	end := entryHeaderSize + int(binary.BigEndian.Uint32(b[6:]))
	e.body, x.encodedEntries = b[entryHeaderSize:end], b[end:]
	return e, true
}

// unbundle admits the messages of a bundle. An error closes the connection.
func (c *conn) unbundle(b []byte) error {
	x, ok := parseBundle(b)
	if !ok {
		return violationf("truncated bundle")
	}
	if !c.peer.member.Has(x.from) {
		return violationf("a bundle names node %d as its sender", x.from)
	}
	first := protocols.NodeID(binary.BigEndian.Uint32(x.encodedEntries))
	to := c.h.destinationOf(first)
	if to.keys == nil {
		return violationf("a bundle is for node %d, which is not in this process", first)
	}
	sum := auth.SealSum(to.keys, c.countCryptoOp, protocols.SealMAC, x.encodedEntries)
	good := auth.CheckSeal(to.keys, c.countCryptoOp, &bundleType, x.path, x.from, sum, x.mac)
	for len(x.encodedEntries) > 0 {
		e, ok := x.popEntry()
		if !ok {
			return violationf("truncated message in a bundle")
		}
		mt := c.h.cfg.Table.Lookup(e.tag)
		if mt == nil || mt.Record || !canBundle(mt) {
			return violationf("a bundle contains a message with tag %#04x, which cannot be bundled", uint16(e.tag))
		}
		f := protocols.Frame{From: x.from, To: e.to, Path: x.path, Type: mt, Body: e.body}
		size := entryHeaderSize + len(e.body)
		to, err := c.checkDestination(&f, size)
		if err != nil {
			return err
		}
		if !good {
			c.dropForged(to, x.from)
			continue
		}
		if f.Message, err = protocols.DecodeMessage(mt, e.body); err != nil {
			return violationError{err}
		}
		if err := c.addToBatch(&f, to, size); err != nil {
			return err
		}
	}
	return nil
}
