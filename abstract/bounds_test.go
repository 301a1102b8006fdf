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

func TestPanicTableEvictsExpiredEntriesOnceItHasGrown(t *testing.T) {
	r := startStubbed(t, stubSetup{})
	for i := range 65 {
		r.deliver(firstClient+protocols.NodeID(i), &Panic{Instance: 1, Timestamp: 1})
		require.Len(t, r.panics.byClient, i%64+1)
		r.advance(time.Minute)
	}
}

func TestDeferredMessagesAreBounded(t *testing.T) {
	var d deferredInput
	for range maxDeferredMessages + 1 {
		d.add(&protocols.Envelope{}, &Where{}, protocols.Verdicts{})
	}
	require.Equal(t, maxDeferredMessages, d.len())
}

func TestCrashDetectorTracksBoundedNumberOfClients(t *testing.T) {
	r := startStubbed(t, stubSetup{adaptive: true})
	for i := range protocols.NodeID(maxTrackedClients + 1) {
		r.detectCrash(protocols.RequestKey{Client: firstClient + i}, 0)
	}
	require.Equal(t, maxTrackedClients, len(r.detector.probes))
}
