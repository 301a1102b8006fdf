// SPDX-License-Identifier: Apache-2.0

package auth

import "github.com/edgebft/edgebft/protocols"

// Sum is the value that a message's seals cover, normally the digest of its canonical encoding. For a MAC, an encoding
// shorter than a digest is used directly, padded with zeros and followed by its length, which saves the hashing. The
// two forms cannot be confused, because each has its own Use.
type Sum struct {
	value protocols.Digest
	use   Use
}

// Hashed reports whether sealing an encoding of size bytes requires its digest.
func Hashed(seal protocols.Seal, size int) bool {
	return seal == protocols.SealSignature || seal == protocols.SealMAC && size >= protocols.DigestSize
}

// SealSum returns the Sum of a message, and reports the CPU cost of any hashing to c. All copies of a multicast share
// one Sum.
func SealSum(k Keys, c Charge, seal protocols.Seal, body []byte) (s Sum) {
	switch {
	case Hashed(seal, len(body)):
		c.charge(protocols.OpDigest, len(body))
		s.value, s.use = k.Digest(body), SealUse
	case seal == protocols.SealMAC:
		copy(s.value[:], body)
		s.value[len(s.value)-1], s.use = byte(len(body)), shortUse
	}
	return s
}

// Seal appends the authenticator of a message for one receiver. Depending on the message type, that is nothing, a MAC
// or a signature. A signature is the same for all receivers, so a host makes it once per multicast. The parameter sum
// comes from SealSum.
func Seal(dst []byte, k Keys, c Charge, mt *protocols.MessageType, path string, to protocols.NodeID, sum Sum) []byte {
	s := Scope{Use: sum.use, Path: path, Type: mt.Tag}
	switch mt.Seal {
	case protocols.SealMAC:
		c.charge(protocols.OpMAC, 0)
		mac := k.MAC(s, to, sum.value)
		dst = append(dst, mac[:]...)
	case protocols.SealSignature:
		c.charge(protocols.OpSign, 0)
		sig := k.Sign(s, sum.value)
		dst = append(dst, sig[:]...)
	}
	return dst
}

// CheckSeal verifies the MAC or signature of a received message. The receiver computes the parameter sum itself, with
// SealSum. A seal of the wrong size is rejected without charging any CPU cost.
func CheckSeal(k Keys, c Charge, mt *protocols.MessageType, path string, from protocols.NodeID, sum Sum, seal []byte) bool {
	if len(seal) != mt.Seal.SealSize() {
		return false
	}
	s := Scope{Use: sum.use, Path: path, Type: mt.Tag}
	switch mt.Seal {
	case protocols.SealNone:
		return true
	case protocols.SealMAC:
		c.charge(protocols.OpMACVerify, 0)
		return k.CheckMAC(s, from, sum.value, seal)
	case protocols.SealSignature:
		c.charge(protocols.OpVerify, 0)
		return k.CheckSignature(s, from, sum.value, seal)
	default:
		return false
	}
}
