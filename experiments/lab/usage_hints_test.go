// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
)

func TestClusterInitWarnsWithoutFaultTolerance(t *testing.T) {
	const warning = "warning: this cluster tolerates no faults (f = 0); "
	for set, want := range map[string]string{
		"protocol=minimmit n=4": warning + "minimmit needs 6 replicas for f = 1\n",
		"protocol=pbft n=3":     warning + "pbft needs 4 replicas for f = 1\n",
		"protocol=xpaxos n=3":   "",
		"protocol=xpaxos n=9":   "warning: with 9 replicas, XPaxos fails over slowly until you run edgebft cluster upgrade\n",

		`compose=[chain,{"backup":{"over":"pbft"}}]`: "",
		`compose=[chain,{"backup":{"over":"etcd-raft"}}]`: "warning: this cluster tolerates no Byzantine replica, " +
			"because its Backup tolerates only crashes; use over: pbft\n",
	} {
		var stderr strings.Builder
		w, _ := newCapturingIO()
		w.Err = &stderr
		o := ClusterOptions{Dir: filepath.Join(t.TempDir(), "edge"), Set: strings.Fields(set), Fsync: "never", Log: "info"}
		o.ClusterVersion = 1
		require.NoError(t, ClusterInit(w, o), set)
		require.Equal(t, want, stderr.String(), set)

		stderr.Reset()
		o.Dir, o.ClusterVersion = t.TempDir(), 0
		require.NoError(t, ClusterInit(w, o), set)
		require.NotContains(t, stderr.String(), "cluster upgrade", set)
	}
}

func TestCheckRejectsProtocolList(t *testing.T) {
	w, _ := newCapturingIO()
	err := Check(t.Context(), w, CheckOptions{Protocol: "quorum,chain", First: 1, Seeds: 1})
	require.Equal(t, exit.Usage, exit.Code(err))
	require.ErrorContains(t, err, "check takes one protocol")
	composition := CheckOptions{Protocol: "[zlight, {backup: {over: pbft}}]", First: 1, Seeds: 1, Show: true}
	require.NoError(t, Check(t.Context(), w, composition))
}

func TestSimSuggestsLongerWindowOnSlowLinks(t *testing.T) {
	w, _ := newCapturingIO()
	o := SimOptions{File: "{protocol: rbft, topology: nb-iot}"}
	require.ErrorContains(t, Sim(t.Context(), w, o), "try a longer --duration")
	o.Set = []string{"duration=2m"}
	require.NoError(t, Sim(t.Context(), w, o))
}
