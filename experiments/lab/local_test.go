// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/floor"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// TestMain runs the daemon or the echo server if the test binary is invoked under that name, as cmd/edgebft does.
func TestMain(m *testing.M) {
	switch filepath.Base(os.Args[0]) {
	case node.DaemonName:
		os.Exit(node.Daemon(os.Args[1:]))
	case floor.ServerName:
		if err := floor.Serve(os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(exit.Infrastructure)
		}
		return
	}
	os.Exit(m.Run())
}

// useTestBinaryAsDaemon removes edgebftd from PATH, so that the test binary serves as the daemon.
func useTestBinaryAsDaemon(t *testing.T) { t.Setenv("PATH", t.TempDir()) }

// bothModesSuite is a suite of one short cell that runs in both modes.
const bothModesSuite = `suite: both
base: {protocol: pbft, clients: 4, workload: {app: kv, kind: closed, keys: 16}, window: {warmup: 50ms, measure: 500ms, cooldown: 50ms}}
figures: [{kind: tput-latency}]
`

// One suite runs in the simulator and on real processes. The results are stored separately, share one schema, and are
// plotted the same way. A second sweep has nothing to run.
func TestSweepOnRealProcesses(t *testing.T) {
	testenv.Campaign(t)
	useTestBinaryAsDaemon(t)
	_, o := tempSuite(t, "both.yaml", bothModesSuite)
	o.Jobs = 0
	w, _ := newCapturingIO()
	require.NoError(t, Sweep(context.Background(), w, o))
	o.Mode = scenario.Local
	w, out := newCapturingIO()
	w.JSON = true
	require.NoError(t, Sweep(context.Background(), w, o))
	var rep sweepOutput
	require.NoError(t, json.Unmarshal(out.Bytes(), &rep))
	require.Len(t, rep.Cells, 1)
	require.Equal(t, result.OK, rep.Cells[0].State, rep.Cells[0].Reason)
	require.NotEmpty(t, rep.Figures)
	require.Equal(t, filepath.Join(o.Results, "both-local"), rep.Store)

	st, err := store.OpenExisting(rep.Store)
	require.NoError(t, err)
	rec, err := st.Read(rep.Cells[0].ID)
	require.NoError(t, err)
	require.Equal(t, "local", rec.Manifest.Mode)
	require.Equal(t, "none", rec.Manifest.Emulation)
	require.Equal(t, "always", rec.Result.Real.Fsync)
	require.Nil(t, rec.Result.Sim)
	require.Equal(t, result.Pass, rec.Result.Safety.Linearizable)
	left, err := filepath.Glob(filepath.Join(rep.Store, ".*"))
	require.NoError(t, err)
	require.Empty(t, left, "the cluster is gone")

	out.Reset()
	require.NoError(t, Sweep(context.Background(), w, o))
	require.NoError(t, json.Unmarshal(out.Bytes(), &rep))
	require.False(t, rep.Cells[0].Ran)

	o.Jobs = 2
	err = Sweep(context.Background(), w, o)
	require.ErrorContains(t, err, "one at a time")
	require.Equal(t, exit.Usage, exit.Code(err))
	o.Jobs, o.Mode = 0, "locale"
	err = Sweep(context.Background(), w, o)
	require.ErrorContains(t, err, `did you mean "local"`)
	require.Equal(t, exit.Usage, exit.Code(err))
}

// A scenario of mode local runs on real processes, in one command.
func TestSimOfModeLocal(t *testing.T) {
	testenv.Unix(t, "real replicas")
	useTestBinaryAsDaemon(t)
	t.Chdir(t.TempDir())
	w, out := newCapturingIO()
	w.JSON = true
	require.NoError(t, Sim(context.Background(), w, SimOptions{Set: []string{"mode=local", "protocol=pbft", "clients=4", "workload.app=kv", "fsync=off", "duration=300ms"}}))
	r, err := result.Decode(out.Bytes())
	require.NoError(t, err)
	require.Equal(t, "off", r.Real.Fsync)
	require.Equal(t, "loopback", r.Topology)
	require.Equal(t, "real", r.Costs)
	require.NotZero(t, r.Cost.MsgsPerReq)
	entries, err := os.ReadDir(".")
	require.NoError(t, err)
	require.Empty(t, entries)
}

// An interrupted run returns exit.Interrupted and leaves no files.
func TestSimOfModeLocalInterrupted(t *testing.T) {
	testenv.Unix(t, "real replicas")
	useTestBinaryAsDaemon(t)
	t.Chdir(t.TempDir())
	ctx, cancel := context.WithCancel(context.Background())
	w, _ := newCapturingIO()
	w.Quiet, w.Err = false, callbackWriter(func() { cancel() }) // cancel at the first progress report
	err := Sim(ctx, w, SimOptions{Set: []string{"mode=local", "protocol=pbft", "clients=4", "duration=1h"}})
	require.Equal(t, exit.Interrupted, exit.Code(err), "%v", err)
	entries, err := os.ReadDir(".")
	require.NoError(t, err)
	require.Empty(t, entries)
}

// callbackWriter calls a function for everything that is written.
type callbackWriter func()

func (w callbackWriter) Write(b []byte) (int, error) {
	w()
	return len(b), nil
}
