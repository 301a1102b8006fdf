// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/remote"
)

// A run with mode=cluster needs remote machines, and a cluster on this machine does not qualify. In every other mode,
// naming remote machines is an error.
func TestMachinesAndModes(t *testing.T) {
	named := MachineOptions{Options: remote.Options{Machines: []string{"pi1"}}}
	t.Chdir(t.TempDir())
	w, _ := newCapturingIO()
	require.NoError(t, ClusterInit(w, ClusterOptions{Dir: "here", Set: []string{"protocol=pbft"}, Fsync: "never", Log: "info"}))
	for _, tc := range []struct {
		mode string
		on   MachineOptions
		want string
	}{
		{"cluster", MachineOptions{}, "needs machines"},
		{"cluster", named, "1 machines, but a cell has 4 replicas"},
		{"cluster", MachineOptions{Cluster: "here"}, "which is this machine"},
		{"cluster", MachineOptions{Cluster: "nowhere"}, "holds no cluster"},
		{"local", named, "add --mode cluster"},
		{"sim", named, "add --mode cluster"},
	} {
		err := Sim(context.Background(), w, SimOptions{Set: []string{"mode=" + tc.mode, "protocol=pbft"}, Machines: tc.on})
		require.ErrorContains(t, err, tc.want)
		require.Equal(t, exit.Usage, exit.Code(err), tc.want)
	}
}
