// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Thousands of clients on small boards wait longer than a client that is alone would. They do not end the instance that
// serves them, and where they all have to leave Quorum at once, the next one gets going.
func TestCrowdsAreServed(t *testing.T) {
	testenv.Campaign(t)
	for _, protocol := range []string{"compose: [chain, backup]", "protocol: azyzzyva", "protocol: aliph"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			r := simulate(t, fmt.Sprintf("{%s, f: 1, clients: 8192, costs: a53, duration: 3s}", protocol), Options{}).Result
			require.Greater(t, r.Steady.SecondHalfTPS.Float(), 10_000.0, "the first half includes the switch")
		})
	}
}
