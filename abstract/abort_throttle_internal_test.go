// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestAbortThrottlePicksClientsOfDifferentHosts(t *testing.T) {
	const hosts, perHost = 64, 128
	c := abortThrottle{waitingClients: make(map[protocols.NodeID]struct{})}
	for i := range protocols.NodeID(hosts * perHost) {
		c.waitingClients[protocols.FirstClient+i] = struct{}{}
	}
	seen := make(map[protocols.NodeID]bool)
	for _, id := range c.takeWaitingClients(minInitialProofCarriers) {
		seen[id/perHost] = true
	}
	require.Len(t, seen, minInitialProofCarriers)
}
