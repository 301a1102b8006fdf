// SPDX-License-Identifier: Apache-2.0

package test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
)

// A handshake compares all message types of the common wire version. A new type without MessageType.Since would thus
// break rolling upgrades, even if it is never sent.
func TestReleasedWireVersionsGainNoMessageTypes(t *testing.T) {
	const released = 2
	want := map[string]int{"aliph": 37, "azyzzyva": 36, "pbft": 25, "rbft": 29, "xpaxos": 33}
	got := map[string]int{}
	for name := range want {
		entry, err := catalog.Protocols().Lookup(name)
		require.NoError(t, err)
		for _, mt := range entry.Messages().Types() {
			if !mt.Record && mt.Since <= released {
				got[name]++
			}
		}
	}
	require.Equal(t, want, got)
}
