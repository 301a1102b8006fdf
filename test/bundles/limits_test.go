// SPDX-License-Identifier: Apache-2.0

package bundles

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/rbft"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
	"github.com/edgebft/edgebft/xpaxos"
)

// bundlingClient wraps each operation in a large bundle, by adding padding.
type bundlingClient struct {
	protocols.Client
	padding []byte
}

func (c bundlingClient) Invoke(id uint64, op []byte) {
	c.Client.Invoke(id, bundle.Encode([][]byte{op, c.padding}))
}

// bundleApp executes the first entry of a bundle, and counts the versions that can be rolled back.
type bundleApp struct {
	protocols.Application
	releasedVersion uint64 // the last released or restored version
}

func (*bundleApp) CoalescesBlocks() bool { return true }

func (a *bundleApp) Apply(op []byte, verify protocols.Verify) []byte {
	if entries, ok := bundle.Decode(op); ok {
		op = entries[0]
	}
	return a.Application.Apply(op, verify)
}

func (a *bundleApp) Release(v uint64) {
	a.releasedVersion = max(a.releasedVersion, v)
	a.Application.Release(v)
}

func (a *bundleApp) Restore(r io.Reader) error {
	err := a.Application.Restore(r)
	a.releasedVersion = a.Version()
	return err
}

func (a *bundleApp) unreleasedVersions() int { return int(a.Version() - a.releasedVersion) }

func newApp() *bundleApp { return &bundleApp{Application: micro.New(micro.Config{ReplyBytes: 8})} }

// logBytes returns the size of the records and states that a replica would read at a restart.
func logBytes(t *testing.T, w *cluster.World, id protocols.NodeID) (size int) {
	boots, err := w.Sim.Boots(id)
	require.NoError(t, err)
	for _, boot := range boots {
		for _, r := range boot.Records {
			size += r.Message.Msgsize()
			if m, ok := r.Message.(interface{ Held() protocols.State }); ok && m.Held() != nil {
				size += int(m.Held().Size())
			}
		}
	}
	return size
}

func mainProtocols() []protocols.Entry {
	entries := slices.DeleteFunc(composition.SingleInstances(pbft.Protocol()), func(e protocols.Entry) bool {
		return e.Name != "quorum" && e.Name != "chain"
	})
	return append(entries, rbft.Protocol(), xpaxos.Protocol())
}

func TestLargeBundlesStayBoundedThroughCrashAndRestart(t *testing.T) {
	testenv.Slow(t)
	for _, e := range append(mainProtocols(), pbft.Protocol()) {
		t.Run(e.Name, func(t *testing.T) { runLargeBundles(t, e, map[string]int64{}) })
	}
	t.Run("doubling", func(t *testing.T) {
		testenv.Long(t)
		runLargeBundles(t, mainProtocols()[0], map[string]int64{"switching": 0})
	})
}

func runLargeBundles(t *testing.T, e protocols.Entry, options map[string]int64) {
	const clients, size = 8, bundle.MaxBytes
	// The long test tier uses the default checkpoint interval; the other tiers use a shorter interval.
	interval, total := testenv.Size(8, 128), testenv.Size(160, 1280)
	options["block"], options["certificates"] = 1, 1024
	for _, o := range e.Options {
		if o.Name == "checkpoint" || o.Name == "pbft_checkpoint" {
			options[o.Name] = int64(interval)
		}
	}
	newClient, padding := e.NewClient, make([]byte, size-64)
	e.NewClient = func(c *protocols.Config) protocols.Client { return bundlingClient{newClient(c), padding} }
	apps := make(map[protocols.NodeID]*bundleApp)
	w := cluster.New(t, cluster.Setup{
		Entry: e, Clients: clients, PerClient: total / clients, Options: options, Readers: cluster.AgentsOf(1),
		App: func() protocols.Application { return newApp() },
		Replica: func(c *protocols.Config) []protocols.Node {
			c.NewApplication = func() protocols.Application {
				apps[c.Self] = newApp()
				return apps[c.Self]
			}
			return e.NewReplica(c)
		},
	})
	reader := w.ReadLate(t, 1, e.Outstanding, 1)
	maxLog, maxUnreleased := 0, 0
	runTo := func(percent int) {
		for len(w.Samples) < total*percent/100 {
			before := w.Sim.Now()
			w.Run(t, 2*cluster.Hop)
			if now := w.Sim.Now(); now == before || now > protocols.Time(time.Minute) {
				require.Fail(t, "the cluster has stalled", "%d answers; %v", len(w.Samples), w.Sim.Finish())
			}
			for _, app := range apps {
				maxUnreleased = max(maxUnreleased, app.unreleasedVersions())
			}
		}
		maxLog = max(maxLog, logBytes(t, w, 1))
	}
	all := protocols.Replicas(w.N)
	runTo(25)
	require.Positive(t, reader.App.Version())
	require.Zero(t, reader.Restored, "a connected reader needs no state transfer")
	require.NoError(t, w.Sim.Partition(0, all, w.Readers))
	require.NoError(t, w.Sim.Crash(0))
	runTo(65)
	w.Sim.Heal()
	require.NoError(t, w.Sim.Recover(true, 0))
	runTo(85)
	require.NoError(t, w.Sim.Crash(all...))
	w.Run(t, cluster.Hop)
	require.NoError(t, w.Sim.Recover(true, all...))
	runTo(100)
	w.Run(t, 20*time.Second)
	w.Finish(t, time.Minute)

	t.Logf("largest log: %d MiB; most unreleased bundles: %d", maxLog>>20, maxUnreleased)
	require.Positive(t, reader.Restored, "the blocks that the reader missed are pruned")
	require.EqualValues(t, total, reader.App.Version())
	for id, app := range apps {
		require.EqualValues(t, total, app.Version(), "replica %d", id)
	}
	require.Less(t, maxLog, 16<<20+4*interval*size)
	require.Less(t, maxUnreleased*size, 8<<20+3*interval*size)
}
