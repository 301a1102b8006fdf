// SPDX-License-Identifier: Apache-2.0

package federation

import "crypto/sha256"

// Hash is a SHA-256 digest.
type Hash = [sha256.Size]byte

// Kind distinguishes a payment from its return, and gives the reason for a return.
type Kind uint8

// Kinds of packets.
const (
	Payment           Kind = iota + 1
	ReturnUnknownKey       // no account at the destination has the key
	ReturnUnknownSite      // the destination is not a registered site of the hub
	ReturnFrozen           // the hub has frozen the destination
	ReturnBacklog          // the hub's stream to the destination is full
)

// Packet is a payment, or the return of an undeliverable payment. A return differs from its payment only in Kind, and
// travels in the opposite direction.
type Packet struct {
	Kind Kind
	// From, Account and Nonce identify the transaction that sent the payment.
	From           uint32
	Account, Nonce uint64
	// To and Key are the recipient's chain id and public key. The recipient is identified by its key, because account
	// numbers differ between ledgers.
	To     uint32
	Key    [32]byte
	Amount uint64
}

// PacketSize is the encoded size of a Packet.
const PacketSize = 65

// route returns the chain ids of the ledgers at which the packet's route starts and ends.
func (p *Packet) route() (source, destination uint32) {
	if p.Kind == Payment {
		return p.From, p.To
	}
	return p.To, p.From
}

func (p *Packet) append(dst []byte) []byte {
	dst = be.AppendUint32(append(dst, byte(p.Kind)), p.From)
	dst = be.AppendUint64(be.AppendUint64(dst, p.Account), p.Nonce)
	return be.AppendUint64(append(be.AppendUint32(dst, p.To), p.Key[:]...), p.Amount)
}

func (r *reader) readPacket() Packet {
	p := Packet{Kind(r.u8()), r.u32(), r.u64(), r.u64(), r.u32(), r.hash(), r.u64()}
	r.require(p.Kind >= Payment && p.Kind <= ReturnBacklog)
	return p
}

// Stream summarises the packets that one ledger has sent to another. Packets are numbered from 1.
type Stream struct {
	Count  uint64
	Amount uint64 // total amount of all packets, modulo 2^64
	Head   Hash
}

// Extend returns the stream after one more packet from sender.Local to sender.Remote.
func (s Stream) Extend(sender Pair, p *Packet) Stream {
	b := append(make([]byte, 0, 128), "BFTMKT/pkt/v1"...)
	b = RowKey{sender, s.Count + 1}.Append(b)
	return Stream{s.Count + 1, s.Amount + p.Amount, sha256.Sum256(p.append(append(b, s.Head[:]...)))}
}

func (s *Stream) append(dst []byte) []byte {
	return append(be.AppendUint64(be.AppendUint64(dst, s.Count), s.Amount), s.Head[:]...)
}

func (r *reader) readStream() Stream { return Stream{r.u64(), r.u64(), r.hash()} }

// RowKey is the key of an outgoing packet in the state.
type RowKey struct {
	Pair
	Number uint64
}

// Append appends the key's encoding.
func (k RowKey) Append(dst []byte) []byte { return be.AppendUint64(k.Pair.Append(dst), k.Number) }

// Row is an unacknowledged packet in the sender's state, together with the hash of the stream up to and including that
// packet.
type Row struct {
	Packet
	Head Hash
}

// RowSize is the encoded size of a Row.
const RowSize = PacketSize + len(Hash{})

// Append appends the row's encoding.
func (v *Row) Append(dst []byte) []byte { return append(v.append(dst), v.Head[:]...) }

// Decode is the inverse of Append, and reports whether b is valid.
func (v *Row) Decode(b []byte) bool {
	r := reader{rest: b}
	*v = Row{r.readPacket(), r.hash()}
	return r.isFullyDecoded()
}
