// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp"
)

// The identity once ran with a clock that was years ahead, and has since lost its stored counter.
func TestClientLearnsItsTimestampsFromTheReplicas(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range testenv.Sample(mainProtocols, 1) {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			cl := startCluster(t, "--workload counter --clients 1 --protocol "+protocol)
			identity, count := cl.path("clients-0"), 0
			invoke := func() {
				c := dial(t, identity)
				for range 70 { // more than the replies that a replica keeps per client
					count++
					require.Equal(t, count, invokeCounter(t, c, nil))
				}
				require.NoError(t, c.Close())
				require.NoError(t, os.Remove(cl.path("clients-0/lives")))
			}
			require.NoError(t, nettcp.LiveAfter(identity, 4_000_000_000))
			invoke()
			invoke()
			cl.run("cluster down")
			cl.run("cluster up")
			invoke()
		})
	}
}
