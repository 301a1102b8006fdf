// SPDX-License-Identifier: Apache-2.0

// Package sigscope defines the bytes that a node's signature covers, for the node's own cluster and for verifiers
// outside it.
package sigscope

import "encoding/binary"

// Scope is the context that a signature covers in addition to the digest.
type Scope struct {
	Use     uint8
	Cluster uint64
	Type    uint16
	Signer  int32
	Path    string
}

// Append appends the bytes that a signature covers: the scope and the digest. Fields of fixed length come first, and
// the path is preceded by its length, so no two inputs give the same bytes.
func (s Scope) Append(dst []byte, digest [32]byte) []byte {
	dst = append(dst, "edgebft/1s"...)
	dst = append(dst, s.Use)
	dst = binary.BigEndian.AppendUint64(dst, s.Cluster)
	dst = binary.BigEndian.AppendUint16(dst, s.Type)
	dst = binary.BigEndian.AppendUint32(dst, uint32(s.Signer))
	dst = binary.BigEndian.AppendUint32(dst, ^uint32(0)) // the receiver's id; unlike a MAC, a signature has none
	dst = append(dst, digest[:]...)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(s.Path)))
	return append(dst, s.Path...)
}
