// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The protocols quorum, chain and zlight must each send exactly the same messages as a composition of that instance
// with a Backup instance. The tests of compositions therefore cover these protocols too. The scenario includes a crash,
// so that both instances serve requests.
func TestSingleInstanceEqualsItsComposition(t *testing.T) {
	const rest = ", clients: 1, duration: 1s, workload: {think: 5ms}, faults: [{kind: crash, at: 200ms, nodes: [3]}]}"
	for _, name := range []string{"quorum", "chain", "zlight"} {
		named := simulate(t, "{protocol: "+name+rest, Options{}).Result
		composed := simulate(t, "{compose: ["+name+", backup]"+rest, Options{}).Result
		require.Equal(t, name, named.Protocol)
		require.Equal(t, name+"-backup", composed.Protocol)
		require.Equal(t, composed.Sim.TraceHash, named.Sim.TraceHash, name)
		require.Len(t, named.Instances, 2)
		for _, instance := range named.Instances {
			require.Positive(t, instance.Committed, "%s: %s", name, instance.Kind)
		}
	}
}
