// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestProveNeedsNoFollower(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	for _, protocol := range append([]string{"raft"}, mainProtocols...) {
		t.Run(protocol, func(t *testing.T) {
			c := dial(t, startCluster(t, "--workload pairs --protocol "+protocol).path("clients-0"))
			for key, want := range map[string][]byte{"colour": []byte("red\nblue"), "": {}, "absent": nil} {
				if want != nil {
					_, err := c.Invoke(timeoutContext(t), append([]byte(key+"="), want...))
					require.NoError(t, err)
				}
				p, err := c.Prove(timeoutContext(t), key)
				require.NoError(t, err)
				require.Equal(t, want, p.Value)
				require.NoError(t, p.Verify(p.Root))
				p.Value = []byte("green")
				require.Error(t, p.Verify(p.Root))
			}
		})
	}
}
