// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestBodyCacheIgnoresNilRequest(t *testing.T) {
	var b bodyCache
	b.put(protocols.Digest{1}, new(protocols.Request), 1)
	b.put(protocols.Digest{2}, nil, 1)
	require.Contains(t, b.byDigest, protocols.Digest{1})
	b.put(protocols.Digest{2}, new(protocols.Request), 1)
	require.NotContains(t, b.byDigest, protocols.Digest{1})
}

func TestPanicTableIsBounded(t *testing.T) {
	table, opt := panicTable{byClient: make(map[protocols.NodeID]pendingPanic)}, &options{resendInterval: time.Second}
	for i := range protocols.NodeID(maxTrackedClients + 1) {
		table.record(protocols.RequestKey{Client: protocols.FirstClient + i, Timestamp: 1}, 1, 0, opt)
	}
	require.Equal(t, maxTrackedClients, len(table.byClient))
}
