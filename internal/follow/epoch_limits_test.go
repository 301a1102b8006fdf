// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

func TestRepeatedEpochExchangesBackOff(t *testing.T) {
	for _, limiter := range []string{"server", "requester"} {
		w := newWorld(t)
		relay := w.addRelay()
		relay.links = []epoch.Link{{Record: epoch.Record{Epoch: 1}}} // fails verification, as another cluster's link would
		leaf := w.addLeaf(relay)
		limits, other := relay, leaf
		if limiter == "requester" {
			limits, other = leaf, relay
		}
		for range 120 {
			other.epochLimits = epochLimits{}
			w.run(time.Second)
		}
		require.InDelta(t, backoff.FreeRepeats+6, leaf.Status().Rejected, 2, limiter)
		require.True(t, slices.ContainsFunc(limits.host.Events, func(e protocols.Event) bool {
			return e.Note == NoteRepeatedEpochs && e.Peer == other.id
		}), limiter)
		require.IsType(t, new(Links), relay.ask(leaf.id+1, new(Peek)), "other peers are served")
	}
}
