// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Sizes in bytes.
const (
	EnvelopeSize  = 36
	SignatureSize = 73 // role, signer and signature
	MaxPayload    = math.MaxUint16
	// MaxTx bounds the wire form of a transaction.
	MaxTx = EnvelopeSize + MaxPayload + 1 + math.MaxUint8*SignatureSize
)

// Envelope is the header of every transaction. The payload length, its last field on the wire, is not stored here.
type Envelope struct {
	Version uint8
	Chain   uint32
	Type    Type
	// Sender is the account that pays the fee and whose nonce advances; 0 for a
	// ClockTick.
	Sender uint64
	// Nonce must be the sender's last used nonce plus one. For a ClockTick, it is the tick number.
	Nonce uint64
	// ValidUntil is the ledger time in ms from which the transaction is expired.
	ValidUntil uint64
	Fee        uint32
}

// Signature is one signature of a transaction over its signed bytes.
type Signature struct {
	Role   Role
	Signer uint64
	Sig    Sig
}

// Tx is a decoded transaction whose payload is still bytes.
type Tx struct {
	Envelope
	Payload    []byte
	Signatures []Signature
	// signedBytes is the wire form of the envelope and the payload.
	signedBytes []byte
}

func (e *Envelope) encodeOrDecode(c *codec, payloadLen *uint16) {
	c.u8(&e.Version)
	c.u32(&e.Chain)
	t := uint8(e.Type)
	c.u8(&t)
	e.Type = Type(t)
	c.u64(&e.Sender)
	c.u64(&e.Nonce)
	c.u64(&e.ValidUntil)
	c.u32(&e.Fee)
	c.u16(payloadLen)
}

// decode reads the wire form into x, reusing its signature slice. Payload and
// signed bytes alias op.
func (x *Tx) decode(op []byte) bool {
	c := codec{b: op}
	var n uint16
	x.Envelope.encodeOrDecode(&c, &n)
	x.Payload = c.take(int(n))
	if c.failed {
		return false
	}
	x.signedBytes = op[:c.off:c.off]
	var nsig uint8
	c.u8(&nsig)
	x.Signatures = x.Signatures[:0]
	for i := range int(nsig) {
		var s Signature
		r := uint8(0)
		c.u8(&r)
		s.Role = Role(r)
		c.u64(&s.Signer)
		c.sig(&s.Sig)
		if c.failed || s.Role > RoleAdmin {
			return false
		}
		// Signatures in descending order are an encoding error. Two signatures with the same role and signer pass here,
		// because duplicates have their own result code.
		if i > 0 {
			p := &x.Signatures[i-1]
			if s.Role < p.Role || s.Role == p.Role && s.Signer < p.Signer {
				return false
			}
		}
		x.Signatures = append(x.Signatures, s)
	}
	return c.isFullyDecoded()
}

// DecodeTx decodes a transaction and its payload. It fails for input that a replica rejects with code 101: trailing
// bytes, unsorted sets and signatures, over-long lists, and types that are unknown under the latest rules.
func DecodeTx(op []byte) (*Tx, Payload, error) {
	x := new(Tx)
	if len(op) > MaxTx || !x.decode(op) {
		return nil, nil, fmt.Errorf("transaction of %d bytes: malformed envelope or signatures; %d to %d bytes expected", len(op), EnvelopeSize+1, MaxTx)
	}
	p, err := DecodePayload(x.Type, x.Payload)
	if err != nil {
		return nil, nil, err
	}
	return x, p, nil
}

// ID is the transaction id; signatures are not part of it.
func (x *Tx) ID() Hash {
	h := sha256.New()
	h.Write([]byte(domainTxID))
	h.Write(x.signedBytes)
	return Hash(h.Sum(nil))
}

// signedMessage returns the message that every signature of the transaction covers.
func (x *Tx) signedMessage() []byte {
	m := make([]byte, 0, len(domainTx)+len(x.signedBytes))
	m = append(m, domainTx...)
	return append(m, x.signedBytes...)
}

// Signer is a party that signs a transaction, together with the role of its signature. Account is 0 for RoleNewKey and
// RoleDevice.
type Signer struct {
	Role    Role
	Account uint64
	Seed    [32]byte
}

// Sign builds the wire form of a transaction: envelope, payload, and one signature per signer in canonical order. It
// sets the envelope's Type field, and also the Version field if that is zero. It fails if a list of the payload is
// longer than the encoding allows.
func Sign(scheme protocols.AppScheme, e Envelope, p Payload, signers ...Signer) ([]byte, error) {
	e.Type = p.Type()
	if e.Version == 0 {
		e.Version = Version
	}
	if len(signers) > math.MaxUint8 {
		return nil, fmt.Errorf("transaction with %d signatures, at most %d allowed", len(signers), math.MaxUint8)
	}
	body, err := AppendPayload(make([]byte, 0, 192), p) // enough for most payloads
	if err != nil {
		return nil, err
	}
	c := codec{isEncoding: true, b: make([]byte, 0, EnvelopeSize+len(body)+1+len(signers)*SignatureSize)}
	n := uint16(len(body))
	e.encodeOrDecode(&c, &n)
	c.raw(body)
	msg := append([]byte(domainTx), c.b...)
	sorted := slices.Clone(signers)
	slices.SortStableFunc(sorted, func(a, b Signer) int {
		if a.Role != b.Role {
			return int(a.Role) - int(b.Role)
		}
		switch {
		case a.Account < b.Account:
			return -1
		case a.Account > b.Account:
			return 1
		}
		return 0
	})
	k := uint8(len(sorted))
	c.u8(&k)
	for _, s := range sorted {
		r := uint8(s.Role)
		c.u8(&r)
		c.u64(&s.Account)
		sig := Sig(scheme.Sign(s.Seed, msg))
		c.sig(&sig)
	}
	return c.b, nil
}

// Forever is the ValidUntil of a transaction that does not expire.
const Forever = math.MaxUint64

// Wallet builds the transactions of one account and tracks the account's nonce. A ValidUntil of 0 means Forever.
type Wallet struct {
	Scheme     protocols.AppScheme
	Chain      uint32
	Account    uint64
	Seed       [32]byte
	Nonce      uint64 // the nonce of the last transaction built
	ValidUntil uint64
	Fee        uint32
}

// Tx builds and signs the account's next transaction. The argument "co" lists any co-signers. The account's own
// signature has RoleAdmin for an administrative transaction, and RoleSender for any other transaction. The nonce
// advances only on success.
func (w *Wallet) Tx(p Payload, co ...Signer) ([]byte, error) {
	e := Envelope{Chain: w.Chain, Sender: w.Account, Nonce: w.Nonce + 1, ValidUntil: w.ValidUntil, Fee: w.Fee}
	if e.ValidUntil == 0 {
		e.ValidUntil = Forever
	}
	role := RoleSender
	if r := rules[p.Type()]; r != nil && r.needsAdminQuorum {
		role = RoleAdmin
	}
	op, err := Sign(w.Scheme, e, p, append([]Signer{{role, w.Account, w.Seed}}, co...)...)
	if err == nil {
		w.Nonce++
	}
	return op, err
}

// Answered corrects the nonce, given the result of the last transaction built. A transaction whose envelope was
// rejected did not consume its nonce.
func (w *Wallet) Answered(code Code) {
	switch {
	case code == ErrNonceReplay: // the ledger has already consumed this nonce
	case code == ErrNonceGap:
		w.Nonce -= min(w.Nonce, 2)
	case code.Refused():
		w.Nonce--
	}
}

// Signer returns the wallet's account as a co-signer of another account's transaction.
func (w *Wallet) Signer(r Role) Signer { return Signer{Role: r, Account: w.Account, Seed: w.Seed} }

// SignClock makes one replica's report for tick k.
func SignClock(scheme protocols.AppScheme, seed [32]byte, chain uint32, replica uint16, k, ts uint64) ClockReport {
	return ClockReport{Replica: replica, Time: ts, Sig: Sig(scheme.Sign(seed, ClockMessage(chain, k, ts)))}
}

// NewClockTick assembles reports, sorted by replica, into the transaction of tick
// k. It needs no key: the reports carry the signatures.
func NewClockTick(chain uint32, k uint64, reports []ClockReport) ([]byte, error) {
	r := slices.Clone(reports)
	slices.SortStableFunc(r, func(a, b ClockReport) int { return int(a.Replica) - int(b.Replica) })
	return Sign(nil, Envelope{Chain: chain, Nonce: k, ValidUntil: Forever}, &ClockTick{Reports: r})
}
