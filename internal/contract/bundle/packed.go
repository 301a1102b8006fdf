// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// Offsets in a marketplace transaction.
const (
	senderOffset, nonceOffset, expiryOffset, feeOffset, payloadSizeOffset, payloadOffset = 6, 14, 22, 30, 34, 36
	// signerSize is the size of the signature count plus the role and signer of the first signature.
	signerSize = 1 + 1 + 8
	wordSize   = 16
)

type word = [wordSize]byte

// Packer compresses a sequence of marketplace transactions. Each packed transaction consists of:
//
//	shape, sender, nonce, expiry, object, rest of the payload, rest of the signatures
//
// The field "shape" holds the values that transactions of one type share. The field "object" is the start of the
// payload, which is usually an ID. Both are 16-byte values ("words"), and are dictionary-coded: a new word is written
// as 0 followed by its bytes, and a repeated word as its position in the dictionary.
//
// Integers are varints. The expiry is written as the difference from the previous transaction's expiry. The first
// signer is omitted, because it is the sender.
//
// A general compressor is not used, because its output size would depend on the bytes of keys and signatures. Those
// bytes differ between real and modelled cryptography.
type Packer struct {
	wordPositions  map[word]uint64
	previousExpiry uint64 // expiry of the previous transaction
}

// CanPack reports whether tx has the layout that a Packer needs.
func CanPack(tx []byte) bool {
	if len(tx) < payloadOffset {
		return false
	}
	size, rest := int(binary.BigEndian.Uint16(tx[payloadSizeOffset:])), tx[payloadOffset:]
	return size >= wordSize && len(rest) >= size+signerSize && len(rest) < 1<<16 &&
		bytes.Equal(rest[size+2:size+signerSize], tx[senderOffset:nonceOffset])
}

// Append appends the packed form of a transaction for which CanPack is true.
func (p *Packer) Append(dst, tx []byte) []byte {
	end := payloadOffset + int(binary.BigEndian.Uint16(tx[payloadSizeOffset:]))
	payload, signatures := tx[payloadOffset:end], tx[end:]
	var shape word
	copy(shape[:], tx[:senderOffset])            // version, chain and type
	copy(shape[6:], tx[feeOffset:payloadOffset]) // fee and payload size
	copy(shape[12:], signatures[:2])             // number of signatures and first role
	binary.BigEndian.PutUint16(shape[14:], uint16(len(signatures)-signerSize))
	expiry := binary.BigEndian.Uint64(tx[expiryOffset:])

	dst = p.appendWord(dst, shape)
	dst = binary.AppendUvarint(dst, binary.BigEndian.Uint64(tx[senderOffset:]))
	dst = binary.AppendUvarint(dst, binary.BigEndian.Uint64(tx[nonceOffset:]))
	dst = binary.AppendVarint(dst, int64(expiry-p.previousExpiry))
	dst = p.appendWord(dst, word(payload))
	p.previousExpiry = expiry
	return append(append(dst, payload[wordSize:]...), signatures[signerSize:]...)
}

func (p *Packer) appendWord(dst []byte, w word) []byte {
	if position := p.wordPositions[w]; position > 0 {
		return binary.AppendUvarint(dst, position)
	}
	if p.wordPositions == nil {
		p.wordPositions = make(map[word]uint64)
	}
	p.wordPositions[w] = uint64(len(p.wordPositions)) + 1
	return append(append(dst, 0), w[:]...)
}

// Unpacker decodes the transactions that a Packer wrote. It also reads the integers and raw bytes that the caller
// stored between the transactions.
type Unpacker struct {
	// Rest is the unread input.
	Rest []byte
	// Malformed is set by a read that fails. All results are then meaningless.
	Malformed bool

	dictionary     []word
	previousExpiry uint64 // expiry of the previous transaction
}

// Transaction reads a packed transaction, and returns its original bytes.
func (u *Unpacker) Transaction() []byte {
	shape, sender, nonce := u.readWord(), u.Uvarint(), u.Uvarint()
	u.previousExpiry += u.Difference()
	object := u.readWord()
	// If the subtraction underflows, the resulting length exceeds any input, so Take fails.
	payload := u.Take(uint64(binary.BigEndian.Uint16(shape[10:])) - wordSize)
	signatures := u.Take(uint64(binary.BigEndian.Uint16(shape[14:])))

	var fields [feeOffset - senderOffset]byte
	for i, v := range [...]uint64{sender, nonce, u.previousExpiry} {
		binary.BigEndian.PutUint64(fields[8*i:], v)
	}
	return slices.Concat(shape[:6], fields[:], shape[6:12], object[:], payload, shape[12:14], fields[:8], signatures)
}

// Take reads n bytes.
func (u *Unpacker) Take(n uint64) (b []byte) {
	if n > uint64(len(u.Rest)) {
		u.Malformed = true
		return nil
	}
	b, u.Rest = u.Rest[:n:n], u.Rest[n:]
	return b
}

// Uvarint reads an unsigned varint.
func (u *Unpacker) Uvarint() uint64 {
	v, n := binary.Uvarint(u.Rest)
	if n <= 0 {
		u.Malformed = true
		return 0
	}
	u.Rest = u.Rest[n:]
	return v
}

// Difference reads a signed varint. It returns the value modulo 2^64, so that the caller can add it to a uint64.
func (u *Unpacker) Difference() uint64 {
	v := u.Uvarint()
	return v>>1 ^ -(v & 1)
}

func (u *Unpacker) readWord() (w word) {
	switch position := u.Uvarint(); {
	case position == 0:
		copy(w[:], u.Take(wordSize))
		u.dictionary = append(u.dictionary, w)
	case position <= uint64(len(u.dictionary)):
		w = u.dictionary[position-1]
	default:
		u.Malformed = true
	}
	return w
}
