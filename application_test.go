// SPDX-License-Identifier: Apache-2.0

package edgebft_test

import (
	"crypto/sha256"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// hashChain is a state machine whose results depend on all earlier operations and their order.
type hashChain struct{ sum [sha256.Size]byte }

func (h *hashChain) Apply(op []byte) []byte {
	h.sum = sha256.Sum256(append(op, h.sum[:]...))
	return h.sum[:]
}

func (h *hashChain) Snapshot(w io.Writer) error {
	_, err := w.Write(h.sum[:])
	return err
}

func (h *hashChain) Restore(r io.Reader) error {
	_, err := io.ReadFull(r, h.sum[:])
	return err
}

// noRestore is a faulty hashChain that ignores the snapshot when it is restored.
type noRestore struct{ hashChain }

func (*noRestore) Restore(io.Reader) error { return nil }

func stateMachines() lab.IO {
	generate := func(r *rand.Rand) []byte { return []byte{byte(r.Uint32())} }
	correct := func() edgebft.StateMachine { return new(hashChain) }
	return lab.IO{Out: io.Discard, Err: io.Discard, Own: &catalog.Own{Applications: []workloads.App{
		edgebft.NewApplication("hash", correct, generate),
		edgebft.NewApplication("no-load", correct, nil),
		edgebft.NewApplication("no-restore", func() edgebft.StateMachine { return new(noRestore) }, generate),
	}}}
}

func TestStateMachineRunsOnEveryProtocol(t *testing.T) {
	registry := catalog.Protocols()
	for _, name := range registry.Names() {
		e, err := registry.Lookup(name)
		require.NoError(t, err)
		if e.Hosts&protocols.OnSimulator != 0 {
			o := lab.CheckOptions{Protocol: name, Workload: "hash", First: 1, Seeds: 10}
			require.NoError(t, lab.Check(t.Context(), stateMachines(), o), name)
		}
	}
}

func TestStateMachineRunsWithCombinedFeatures(t *testing.T) {
	o := lab.CheckOptions{Protocol: "xpaxos", Workload: "hash", Strategies: []string{"combined"}, First: 1, Seeds: 16}
	require.NoError(t, lab.Check(t.Context(), stateMachines(), o))
}

func TestCheckReportsApplicationErrors(t *testing.T) {
	for _, c := range []struct {
		protocol, workload string
		code               int
		want               string
	}{
		{"chain", "no-restore", exit.Safety, "Restore must replace the whole state"},
		{"rbft", "no-restore", exit.Safety, "--seeds 1 --workload no-restore"},
		{"rbft", "no-load", exit.Usage, "no-load has no load generator"},
		{"rbft", "hsah", exit.Usage, `did you mean "hash"?`},
		{"pag", "hash", exit.Usage, "only built-in applications"},
	} {
		o := lab.CheckOptions{Protocol: c.protocol, Workload: c.workload, First: 1, Seeds: 1}
		err := lab.Check(t.Context(), stateMachines(), o)
		require.ErrorContains(t, err, c.want)
		require.Equal(t, c.code, exit.Code(err), c.want)
	}
}

func TestApplicationWithoutGenerator(t *testing.T) {
	testenv.Unix(t, "real replicas")
	w, dir, set := stateMachines(), t.TempDir(), []string{"protocol=rbft", "workload.app=no-load"}
	require.NoError(t, lab.ClusterInit(w, lab.ClusterOptions{Dir: dir, Set: set, Fsync: "always", Log: "info"}))
	for _, err := range []error{
		lab.Sim(t.Context(), w, lab.SimOptions{Set: set}),
		lab.Sim(t.Context(), w, lab.SimOptions{Set: append(set, "mode=local")}),
		lab.Load(t.Context(), w, lab.LoadOptions{Dir: dir}),
	} {
		require.ErrorContains(t, err, "no-load has no load generator")
		require.Equal(t, exit.Usage, exit.Code(err))
	}
}

func TestNewApplicationRequiresState(t *testing.T) {
	p := edgebft.Program{Applications: []workloads.App{edgebft.NewApplication("empty", nil, nil)}}
	_, err := p.Run(t.Context(), "protocol: pbft")
	require.ErrorContains(t, err, `application "empty" needs NewApplication`)
}
