// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/internal/app/wrapper"
)

// packedMagic begins an operation in packed form. Its last byte is not a kind of entry. The size of the plain form
// follows (see wrapper.PlainSize), and then each entry: either as 0 and its plain form or, if its body has the layout
// of a marketplace transaction, as
//
//	device+1, number, shape, sender, nonce, expiry, object, rest of the payload, rest of the signatures
//
// Integers are varints; number and expiry are differences from the previous entry. Shape and object are words: 0 and
// the word itself at its first use, and afterwards its position among the new words. The shape holds the fields that
// transactions of one type share. The object is the start of the payload, which is usually an ID. The first signer is
// omitted, because it is the sender.
//
// A general compressor would make sizes depend on the bytes of keys and signatures, which differ between real and
// modelled cryptography.
const packedMagic = wrapper.PackedDomain

// Offsets in a marketplace transaction. A body with another layout only misses the savings.
const (
	senderAt, nonceAt, expiryAt, feeAt, payloadSizeAt, payloadAt = 6, 14, 22, 30, 34, 36
	// signerSize covers the number of signatures, and role and signer of the first.
	signerSize = 1 + 1 + 8
	wordSize   = 16
)

type word = [wordSize]byte

// splitTransaction returns the payload and the signatures of an entry that can be packed.
func splitTransaction(e *entry) (payload, signatures []byte, ok bool) {
	if e.kind != transaction || len(e.signature) > 0 || len(e.body) < payloadAt {
		return nil, nil, false
	}
	size, rest := int(binary.BigEndian.Uint16(e.body[payloadSizeAt:])), e.body[payloadAt:]
	if size < wordSize || len(rest) < size+signerSize || len(rest) >= 1<<16 {
		return nil, nil, false
	}
	return rest[:size], rest[size:], bytes.Equal(rest[size+2:size+signerSize], e.body[senderAt:nonceAt])
}

// pack returns the packed form of an operation, or op itself if packing saves nothing.
func pack(op []byte) []byte {
	out, words := append(make([]byte, 0, len(op)), packedMagic...), make(map[word]uint64)
	out = binary.BigEndian.AppendUint32(out, uint32(len(op)))
	appendWord := func(w word) {
		if out = binary.AppendUvarint(out, words[w]); words[w] == 0 {
			out, words[w] = append(out, w[:]...), uint64(len(words))+1
		}
	}
	var lastNumber, lastExpiry uint64
	list, _ := entries(op)
	for i := range list {
		e := &list[i]
		payload, signatures, ok := splitTransaction(e)
		if !ok {
			out = e.append(append(out, 0))
			continue
		}
		// The shape: version, chain and type (6 bytes), fee and payload size (6), number of signatures and first role
		// (2), size of the rest of the signatures (2).
		shape := slices.Concat(e.body[:senderAt], e.body[feeAt:payloadAt], signatures[:2])
		shape = binary.BigEndian.AppendUint16(shape, uint16(len(signatures)-signerSize))
		expiry := binary.BigEndian.Uint64(e.body[expiryAt:])
		out = binary.AppendUvarint(out, uint64(e.who)+1)
		out = binary.AppendVarint(out, int64(e.number-lastNumber))
		appendWord(word(shape))
		out = binary.AppendUvarint(out, binary.BigEndian.Uint64(e.body[senderAt:]))
		out = binary.AppendUvarint(out, binary.BigEndian.Uint64(e.body[nonceAt:]))
		out = binary.AppendVarint(out, int64(expiry-lastExpiry))
		appendWord(word(payload))
		out = append(append(out, payload[wordSize:]...), signatures[signerSize:]...)
		lastNumber, lastExpiry = e.number, expiry
	}
	if len(out) >= len(op) {
		return op
	}
	return out
}

// decode returns the entries of an operation that begins with magic, in either form, or false if it is malformed.
func (c *Config) decode(op []byte) ([]entry, bool) {
	packed, ok := bytes.CutPrefix(op, []byte(packedMagic))
	if !ok || !c.Edge {
		return entries(op)
	}
	var list []entry
	u := unpacker{rest: packed}
	for u.take(4); len(u.rest) > 0; {
		if list = append(list, u.entry()); u.malformed || len(list) > MaxBatch {
			return nil, false
		}
	}
	return list, !u.malformed
}

// unpacker reads packed entries. Once malformed is set, its results are meaningless.
type unpacker struct {
	rest           []byte
	words          []word
	number, expiry uint64 // of the previous entry
	malformed      bool
}

func (u *unpacker) entry() entry {
	device := u.uvarint()
	if device == 0 {
		e, rest, ok := next(u.rest)
		u.rest, u.malformed = rest, u.malformed || !ok
		return e
	}
	u.number += u.difference()
	shape, sender, nonce := u.word(), u.uvarint(), u.uvarint()
	u.expiry += u.difference()
	object := u.word()
	payload := u.take(int(binary.BigEndian.Uint16(shape[10:])) - wordSize)
	signatures := u.take(int(binary.BigEndian.Uint16(shape[14:])))

	var fields [feeAt - senderAt]byte
	for i, v := range [...]uint64{sender, nonce, u.expiry} {
		binary.BigEndian.PutUint64(fields[8*i:], v)
	}
	body := slices.Concat(shape[:6], fields[:], shape[6:12], object[:], payload, shape[12:14], fields[:8], signatures)
	return entry{kind: transaction, who: uint32(device - 1), number: u.number, body: body}
}

func (u *unpacker) take(n int) (b []byte) {
	if n < 0 || n > len(u.rest) {
		u.malformed = true
		return nil
	}
	b, u.rest = u.rest[:n], u.rest[n:]
	return b
}

func (u *unpacker) uvarint() uint64 {
	v, n := binary.Uvarint(u.rest)
	if len(u.take(n)) == 0 {
		u.malformed = true
	}
	return v
}

// difference reads a signed varint, modulo 2^64.
func (u *unpacker) difference() uint64 {
	v := u.uvarint()
	return v>>1 ^ -(v & 1)
}

func (u *unpacker) word() (w word) {
	switch position := u.uvarint(); {
	case position == 0:
		copy(w[:], u.take(wordSize))
		u.words = append(u.words, w)
	case position <= uint64(len(u.words)):
		w = u.words[position-1]
	default:
		u.malformed = true
	}
	return w
}
