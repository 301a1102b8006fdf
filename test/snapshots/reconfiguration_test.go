// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"encoding/binary"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

// epochApp is a paddedApp whose state depends on the epoch in which it executes each operation.
type epochApp struct {
	paddedApp
	epoch        uint64
	restoreCount *int
}

func (a *epochApp) Apply(op []byte, verify protocols.Verify) []byte {
	return a.paddedApp.Apply(binary.BigEndian.AppendUint64(slices.Clip(op), a.epoch), verify)
}

func (a *epochApp) Restore(r io.Reader) error {
	*a.restoreCount++
	return a.paddedApp.Restore(r)
}

// reconfiguringWorld is a cluster under load with one spare replica. It also implements the protocols.Load that drives
// the operator's client.
type reconfiguringWorld struct {
	*cluster.World
	events       cluster.Events
	restoreCount int
	plans        []epoch.Plan
	verdicts     []error
	env          protocols.LoadEnv
}

func (w *reconfiguringWorld) Start(env protocols.LoadEnv, _ int) {
	w.env = env
	env.WakeAt(env.Now().Add(time.Second))
}

func (w *reconfiguringWorld) Wake(protocols.Time) { w.env.Invoke(0, uint64(len(w.verdicts)), nil) }

func (w *reconfiguringWorld) Completed(_ int, c protocols.Completion) {
	if w.verdicts = append(w.verdicts, epoch.Verdict(c.Result)); len(w.verdicts) < len(w.plans) {
		w.Start(w.env, 1)
	}
}

// startReconfiguringWorld returns a world whose operator changes the configuration twice. If join is set, the second
// change adds the spare replica. The functions in wrappers wrap each replica's first lane.
func startReconfiguringWorld(t *testing.T, protocol string, join bool, wrappers ...func(protocols.Node) protocols.Node) *reconfiguringWorld {
	fixed, err := catalog.Protocols().Lookup(protocol)
	require.NoError(t, err)
	n, scheme, key := fixed.Replicas(1), netsim.AppSchemeOf(&netsim.Config{Seed: 1, Cluster: cluster.ID}), [32]byte{1}
	founding := epoch.Founding(fixed.FaultModel, make([]epoch.Member, n), 1, 1, []protocols.Digest{scheme.Public(key)})
	entry, err := epoch.Of(fixed, founding, epoch.Options{
		MaxFaults: 1, Prepare: func(app protocols.Application, r *epoch.Record) { app.(*epochApp).epoch = r.Epoch },
	})
	require.NoError(t, err)
	w := &reconfiguringWorld{plans: []epoch.Plan{{F: -1, Version: epoch.MaxVersion()}, {F: -1}}}
	if fixed.FaultModel != protocols.Crash { // also change the block length, which makes the replicas convert their state
		w.plans[1].Settings = []epoch.Setting{{Name: "block", Value: 16}}
	}
	if join {
		w.plans[1].Add = []epoch.Member{{ID: protocols.NodeID(n)}}
		if fixed.FaultModel == protocols.Byzantine {
			w.plans[1].Remove = []protocols.NodeID{1}
		}
	}
	w.World = cluster.New(t, cluster.Setup{
		Entry: *entry, N: n + 1, Clients: 1, PerClient: 1500, Options: map[string]int64{"checkpoint": 8},
		App: func() protocols.Application {
			return &epochApp{paddedApp: paddedApp{Application: micro.New(micro.Config{ReplyBytes: 8})}, restoreCount: &w.restoreCount}
		},
		Replica: func(c *protocols.Config) []protocols.Node {
			lanes := entry.NewReplica(c)
			for _, wrap := range wrappers {
				lanes[0] = wrap(lanes[0])
			}
			return lanes
		},
		// Replace the default checker, whose history does not cover the operator's requests or the epochs.
		Config: func(c *netsim.Config) {
			c.Observers[0] = observe.New(observe.Config{N: n + 1, Finality: entry.Finality, Restarts: true})
			c.Profile, c.Observers = slowSnapshotProfile(4), append(c.Observers, &w.events)
		},
	})
	options, err := protocols.ResolveOptions(entry.Options, w.Options)
	require.NoError(t, err)
	host, err := w.Sim.AddHost(netsim.HostSpec{})
	require.NoError(t, err)
	require.NoError(t, w.Sim.AddClients(netsim.ClientsSpec{
		Host: host, First: protocols.FirstClient + 1, Count: 1, Load: w, Outstanding: 1,
		New: func(id protocols.NodeID) protocols.Client {
			o := epoch.Operate(entry.NewClient(&protocols.Config{Cluster: cluster.ID, Self: id, Options: options}))
			o.Plan = func(i uint64) *epoch.Plan { return &w.plans[i] }
			o.Approve = func(message []byte) []epoch.Approval {
				signature := scheme.Sign(key, message)
				return []epoch.Approval{{Signature: signature[:]}}
			}
			return o
		},
	}))
	return w
}

func (w *reconfiguringWorld) finish(t *testing.T) {
	w.Run(t, 20*time.Second)
	w.Finish(t, time.Minute)
	require.Equal(t, []error{nil, nil}, w.verdicts)
	for _, e := range w.events {
		require.NotEqual(t, protocols.EventUnfit, e.Kind, e.Note)
	}
}

func forEachReconfigurableProtocol(t *testing.T, test func(t *testing.T, protocol string)) {
	for _, name := range append([]string{"pbft", "etcd-raft"}, coreProtocols...) {
		t.Run(name, func(t *testing.T) {
			if name != "chain" {
				testenv.Campaign(t)
			}
			test(t, name)
		})
	}
}

func TestReconfigurationNeitherWaitsForASnapshotNorRestoresOne(t *testing.T) {
	forEachReconfigurableProtocol(t, func(t *testing.T, protocol string) {
		w := startReconfiguringWorld(t, protocol, false)
		w.finish(t)
		require.Zero(t, w.restoreCount)
		// The latencies are in simulated time, in which only snapshots and message delays take time.
		for _, x := range w.Samples[1:] {
			require.Less(t, x.Finished.Sub(x.Sent), snapshotTime*3/4)
		}
	})
}

// stateCounter counts the states that a lane has created and not released.
type stateCounter struct {
	protocols.Node
	openStates int
}

func (c *stateCounter) Start(env protocols.Env, boot protocols.Boot) {
	c.Node.Start(countingEnv{env, &c.openStates}, boot)
}

type countingEnv struct {
	protocols.Env
	openStates *int
}

func (e countingEnv) Sub(label string) protocols.Env {
	return countingEnv{e.Env.Sub(label), e.openStates}
}

func (e countingEnv) NewState() protocols.State {
	*e.openStates++
	return countedState{protocols.NewState(e.Env).(protocols.BackgroundState), e.openStates}
}

type countedState struct {
	protocols.BackgroundState
	openStates *int
}

func (s countedState) Release() {
	*s.openStates--
	s.BackgroundState.Release()
}

func TestReconfigurationReleasesItsStates(t *testing.T) {
	forEachReconfigurableProtocol(t, func(t *testing.T, protocol string) {
		w := startReconfiguringWorld(t, protocol, false,
			func(n protocols.Node) protocols.Node { return &stateCounter{Node: n} })
		w.finish(t)
		served := 0
		if protocol == "etcd-raft" { // etcd-raft keeps its last logged snapshot open, to serve it to peers
			served = 1
		}
		for _, id := range protocols.Replicas(w.N - 1) {
			require.Equal(t, served, w.Nodes[id][0].(*stateCounter).openStates, "replica %d", id)
		}
	})
}

func TestNewMemberGetsALargeState(t *testing.T) {
	forEachReconfigurableProtocol(t, func(t *testing.T, protocol string) {
		w := startReconfiguringWorld(t, protocol, true)
		w.finish(t)
		joined := w.Nodes[protocols.NodeID(w.N-1)][0].(*epoch.Replica)
		require.EqualValues(t, w.Want()+len(w.plans), joined.Executor().Executed())
	})
}

func TestAllReplicasCrashDuringReconfiguration(t *testing.T) {
	forEachReconfigurableProtocol(t, func(t *testing.T, protocol string) {
		w := startReconfiguringWorld(t, protocol, false)
		w.finish(t)
		var ends []time.Duration
		for _, e := range w.events {
			if e.Node == 0 && e.Note == epoch.NoteEnded {
				ends = append(ends, time.Duration(e.At))
			}
		}
		const hop = cluster.Hop
		for _, at := range []time.Duration{ends[0] - 200*hop, ends[0] + hop/2, ends[0] + 2*hop, ends[1] + 100*hop} {
			w := startReconfiguringWorld(t, protocol, false)
			w.Run(t, at)
			require.NoError(t, w.Sim.Crash(protocols.Replicas(w.N)...))
			w.Run(t, hop)
			require.NoError(t, w.Sim.Recover(true, protocols.Replicas(w.N)...))
			w.finish(t)
		}
	})
}
