// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// The TCP host writes consecutive replies to the clients of one process as a bundle, which has one sender, path and
// MAC. These are the sizes that differ from those of separate frames.
const (
	bundleEntryHeaderBytes = 10
	// bundleOpeningBytes is how much longer a bundle of one message would be than its frame.
	bundleOpeningBytes = 7
)

// bundleSaving returns the number of bytes that a message saves by sharing a bundle with the last one of its flow.
func (s *Sim) bundleSaving(f *flow, pl *payload, dst int32) int32 {
	if pl.opensFlush || f.departedCount == f.messages.Len() || !canBeBundled(pl) || s.endpoints[dst].id.IsReplica() {
		return 0
	}
	m := f.messages.At(f.messages.Len() - 1)
	last := s.slabs.payloads.get(m.ref)
	if !canBeBundled(last) || last.from != pl.from || last.path != pl.path {
		return 0
	}
	saving := pl.size - pl.bodyBytes - bundleEntryHeaderBytes
	if m.bytes == last.tlsBytes {
		saving -= bundleOpeningBytes
	}
	return saving
}

func canBeBundled(pl *payload) bool {
	t := pl.msgType
	return t.Class == protocols.ClassClient && t.Seal == protocols.SealMAC && t.Sealed == nil
}
