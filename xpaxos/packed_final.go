// SPDX-License-Identifier: Apache-2.0

package xpaxos

//go:generate go tool -modfile=../tools/go.mod msgp -file=packed_final.go -o=packed_final_gen.go -tests=false -io=false -unexported
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen packed_final_gen.go

//msgp:tuple packedVCFinal
//msgp:tuple sharedLog
//msgp:limit arrays:65536 maps:0

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
)

const tagPackedVCFinal protocols.Tag = 0x061c

// maxSharedLogs is the limit of packedVCFinal.Shared. It bounds the factor by which unpacking enlarges a message.
const maxSharedLogs = 64

// packedVCFinal is a VCFinal that omits each commit log that is a prefix of another. The n logs are usually almost
// equal, and each active replica sends them to all others. The signatures cover the unpacked message.
type packedVCFinal struct {
	Final  VCFinal
	Shared []sharedLog `msg:",limit=64"`
}

// sharedLog states that the log of Set[Index] consists of the first Length entries of the log of Set[Source].
type sharedLog struct {
	Index, Source, Length uint32
}

// Tag implements protocols.Message.
func (*packedVCFinal) Tag() protocols.Tag { return tagPackedVCFinal }

// Unpack implements edge.Packed. It ignores references that are out of range; the signature check rejects a wrong log.
func (m *packedVCFinal) Unpack() protocols.WireMessage {
	f, packed := m.Final, m.Final.Set
	f.Set = slices.Clone(packed)
	for _, s := range m.Shared {
		if max(s.Index, s.Source) < uint32(len(packed)) && s.Length <= uint32(len(packed[s.Source].Log)) {
			f.Set[s.Index].Log = packed[s.Source].Log[:s.Length:s.Length]
		}
	}
	return &f
}

// packVCFinal is the inverse of Unpack.
func packVCFinal(m protocols.WireMessage) edge.Packed {
	p := &packedVCFinal{Final: *m.(*VCFinal)}
	set := p.Final.Set
	p.Final.Set = slices.Clone(set)
	logs := make([][]byte, len(set))
	for i := range set {
		for j := range set[i].Log {
			logs[i], _ = set[i].Log[j].MarshalMsg(logs[i]) // encoding cannot fail
		}
	}
	for i := range min(len(set), maxSharedLogs) {
		source := i // ends at a log that is sent in full: no other extends it, and no earlier one equals it
		for j := range logs {
			if (j < source || len(logs[j]) > len(logs[source])) && bytes.HasPrefix(logs[j], logs[source]) {
				source = j
			}
		}
		if source != i {
			p.Final.Set[i].Log = nil
			p.Shared = append(p.Shared, sharedLog{uint32(i), uint32(source), uint32(len(set[i].Log))})
		}
	}
	return p
}

// vcFinalToSend returns this replica's VC-FINAL in the form in which it is sent.
func (x *Replica) vcFinalToSend() protocols.WireMessage {
	if isLargeCluster(x.cfg) {
		return packVCFinal(x.viewChange.ownVCFinal)
	}
	return x.viewChange.ownVCFinal
}
