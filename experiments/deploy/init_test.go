// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
)

func TestEndpointsOnRemoteHosts(t *testing.T) {
	for _, x := range []struct {
		hosts   []string
		port    int
		want    []endpoint
		wantErr string
	}{
		{hosts: []string{"10.0.0.1", "pi2", "[fd00::1]"}, want: []endpoint{{"10.0.0.1:7000", "10.0.0.1:7001"}, {"pi2:7000", "pi2:7001"}, {"[fd00::1]:7000", "[fd00::1]:7001"}}},
		{hosts: []string{"a", "a:8002", "b"}, port: 8000, want: []endpoint{{"a:8000", "a:8001"}, {"a:8002", "a:8003"}, {"b:8000", "b:8001"}}},
		{hosts: []string{"a", "b"}, wantErr: "2 hosts for 3 replicas (xpaxos with f = 1)"},
		{hosts: []string{"a", "b", "a"}, wantErr: "two replicas would listen at a:7000"},
		{hosts: []string{"a", "a:7001", "b"}, wantErr: "two replicas would listen at a:7001"},
		{hosts: []string{"a", "b:x", "c"}, wantErr: `host "b:x"`},
		{hosts: []string{"a", "b:65535", "c"}, wantErr: `host "b:65535"`},
		{hosts: []string{"a", "", "c"}, wantErr: `host ""`},
		{hosts: []string{"a", "http://b", "c"}, wantErr: `host "http://b"`},
	} {
		s := &scenario.Scenario{Protocol: "xpaxos", N: 3, F: 1}
		got, err := allocateEndpoints(InitOptions{Scenario: s, Hosts: x.hosts, Port: x.port})
		if x.wantErr != "" {
			require.ErrorContains(t, err, x.wantErr, "%q", x.hosts)
			continue
		}
		require.NoError(t, err, "%q", x.hosts)
		require.Equal(t, x.want, got)
	}
}
