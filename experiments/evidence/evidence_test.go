// SPDX-License-Identifier: Apache-2.0

package evidence_test

import (
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/evidence"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

var update = flag.Bool("update", false, "write testdata anew")

// simulateGossip simulates 12 gossiping nodes with real keys, of which three are Byzantine and one crashes. It returns
// the group file and the verdict files.
func simulateGossip(t *testing.T) []evidence.File {
	const source, registrar = protocols.FirstAgent, protocols.FirstAgent + 1
	scheme, err := sethash.New("ristretto255")
	require.NoError(t, err)
	buffermap, err := sethash.NewBuffermap("mac", scheme)
	require.NoError(t, err)
	c := &pag.Config{
		Relations: pag.Relations{Successors: 2, Monitors: 3, Targets: 2},
		Genesis:   &pag.Epoch{Members: protocols.Replicas(12), Sources: []protocols.NodeID{source}},
		Scheme:    scheme, Buffermap: buffermap, Window: 2, Expiry: 6, Memory: 3,
		Round: time.Second, Start: protocols.Time(time.Second), Committee: protocols.Group{registrar},
		Produce: func(_ protocols.NodeID, round uint64) [][]byte { return [][]byte{{byte(round), 1}, {byte(round), 2}} },
	}
	require.NoError(t, c.Check())
	cfg := netsim.Config{
		Seed: 1, Cluster: 42, RealCrypto: true, Table: protocols.NewMessageTable(pag.MessageTypes()),
		Topology: &topology.Topology{Places: []topology.Place{{Name: "here"}}, Paths: [][]topology.Path{{{Floor: 1e7}}}},
		Faults:   []netsim.Fault{{Kind: netsim.FaultCrash, At: 3e9, Nodes: []protocols.NodeID{9}}},
	}
	sim, err := netsim.New(cfg)
	require.NoError(t, err)
	add := func(id protocols.NodeID, n protocols.Node, a protocols.Adversary) {
		host, err := sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		_, err = sim.AddNode(netsim.NodeSpec{ID: id, Host: host, New: func() []protocols.Node { return []protocols.Node{n} }, Adversary: a})
		require.NoError(t, err)
	}
	attacks := map[protocols.NodeID]string{2: "drop", 4: "skip", 7: "forge"}
	for i := range protocols.NodeID(12) {
		var a protocols.Adversary
		for _, x := range pag.Attacks() {
			if x.Name == attacks[i] {
				o, err := protocols.ResolveOptions(x.Options, map[string]int64{"after": int64(3 * time.Second)})
				require.NoError(t, err)
				a = x.New(&protocols.Config{Self: i, N: 12, Replicas: protocols.Replicas(12)}, o, nil)
			}
		}
		add(i, pag.New(c), a)
	}
	add(source, pag.New(c), nil)
	g := pag.NewRegistrar(c, true)
	add(registrar, g, nil)
	require.NoError(t, sim.Run(protocols.Time(12*time.Second)))
	files, err := evidence.Files(c, cfg.Cluster, "", g.Epochs(), g.Verdicts, sim.Public)
	require.NoError(t, err)
	return files
}

// The evidence files alone suffice to verify the verdicts. The copies in testdata ensure that the current format stays
// readable.
func TestFiles(t *testing.T) {
	const dir = "testdata"
	files := simulateGossip(t)
	require.Len(t, files, 5)
	if *update {
		require.NoError(t, os.RemoveAll(dir))
		require.NoError(t, os.MkdirAll(dir, 0o755))
		for _, f := range files {
			require.NoError(t, os.WriteFile(filepath.Join(dir, f.Name), f.Data, 0o644))
		}
	}
	g, err := evidence.ReadGroup(filepath.Join(dir, evidence.GroupFile))
	require.NoError(t, err)
	judge, err := g.Judge()
	require.NoError(t, err)
	for _, f := range files[1:] {
		data, err := os.ReadFile(filepath.Join(dir, f.Name))
		require.NoError(t, err)
		v, err := evidence.Decode(data)
		require.NoError(t, err)
		require.NoError(t, judge.Prove(v), f.Name)
		// Flipping any bit invalidates a file. The full test tries every bit of the shortest file, and samples the others.
		step := 1 + len(data)*8/testenv.Size(60, 4000)
		for i := 0; i < len(data)*8; i += step {
			data[i/8] ^= 1 << (i % 8)
			changed, err := evidence.Decode(data)
			if err == nil {
				err = judge.Prove(changed)
			}
			require.Error(t, err, "%s with bit %d flipped", f.Name, i)
			data[i/8] ^= 1 << (i % 8)
		}
	}
}
