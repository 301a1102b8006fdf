// SPDX-License-Identifier: Apache-2.0

package test

import (
	"fmt"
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
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/stories"
)

// replayLoad submits a list of operations in order, each from its own client. It either waits for each result, or
// submits at fixed intervals.
type replayLoad struct {
	ops            [][]byte
	submitInterval time.Duration // the time between two submissions; 0 waits for each result
	results        [][]byte
	nextOp         int
	// answeredCount counts results.
	answeredCount int
	env           protocols.LoadEnv
}

func (r *replayLoad) Start(env protocols.LoadEnv, _ int) {
	r.env = env
	r.results = make([][]byte, len(r.ops))
	r.submit()
}

func (r *replayLoad) submit() {
	if r.nextOp == len(r.ops) {
		return
	}
	r.env.Invoke(r.nextOp, uint64(r.nextOp), r.ops[r.nextOp])
	r.nextOp++
	if r.submitInterval > 0 {
		r.env.WakeAt(r.env.Now().Add(r.submitInterval))
	}
}

func (r *replayLoad) Wake(protocols.Time) { r.submit() }

func (r *replayLoad) Completed(_ int, c protocols.Completion) {
	r.results[c.ID] = c.Result
	r.answeredCount++
	if r.submitInterval == 0 {
		r.submit()
	}
}

func (r *replayLoad) isDone() bool {
	for _, x := range r.results {
		if x == nil {
			return false
		}
	}
	return r.nextOp == len(r.ops)
}

// script configures a replicated run of a story, which is a fixed sequence of marketplace transactions.
type script struct {
	system
	realSignatures bool // use real signatures instead of modelled ones
	options        map[string]int64
	submitInterval time.Duration // the time between two submissions; 0 waits for each result
	// faultAfterOps is the number of operations that execute before fault is injected.
	faultAfterOps uint64
	fault         netsim.Fault
	// attack, if set, names the attack that replica 0 runs.
	attack string
}

// outcome is the result of a replicated run.
type outcome struct {
	states       []*market.State // the final states of the correct replicas
	restoreCount int             // states that came from a snapshot
	load         *replayLoad
	stats        netsim.Stats
}

// trackedState records which of a replica's application instances executes operations, and counts restores from
// snapshots.
type trackedState struct {
	*market.State
	executingState **market.State
	restoreCount   *int
}

func (w trackedState) Apply(op []byte, verify protocols.Verify) []byte {
	*w.executingState = w.State
	return w.State.Apply(op, verify)
}

func (w trackedState) Restore(r io.Reader) error {
	*w.restoreCount++
	return w.State.Restore(r)
}

// runReplicated runs a story through a protocol. Requests reach the primary in the story's order, because all links
// have the same delay.
func runReplicated(t *testing.T, st *stories.Story, sc script) outcome {
	t.Helper()
	entry := sc.entry(t)
	n, f := entry.Replicas(sc.f), sc.f
	resolved, err := protocols.ResolveOptions(entry.Options, sc.options)
	require.NoError(t, err)
	correct := func(id protocols.NodeID) bool { return sc.attack == "" || id != 0 }
	checker := observe.New(observe.Config{N: n, Finality: entry.Finality, Correct: correct})
	table := entry.Messages()
	observers := []protocols.Observer{checker}
	if entry.Observers != nil {
		observers = append(observers, entry.Observers(&protocols.Config{N: n, F: f, Options: resolved}, correct)...)
	}
	sim, err := netsim.New(netsim.Config{
		Seed: 1, Cluster: 1, Table: table, Topology: cluster.OneHop(), Observers: observers, RealCrypto: sc.realSignatures, Interactive: sc.faultAfterOps > 0,
	})
	require.NoError(t, err)
	out := outcome{states: make([]*market.State, n)}
	for i := range n {
		host, err := sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		c := &protocols.Config{Cluster: 1, Self: protocols.NodeID(i), N: n, F: f, Replicas: protocols.Replicas(n), Options: resolved}
		c.NewApplication = checker.Audit(c.Self, func() protocols.Application {
			s, err := market.New(st.Genesis)
			require.NoError(t, err)
			return trackedState{s, &out.states[i], &out.restoreCount}
		})
		var attacker protocols.Adversary
		if !correct(c.Self) {
			for _, a := range adversary.All(table) {
				if a.Name == sc.attack {
					options, err := protocols.ResolveOptions(a.Options, nil)
					require.NoError(t, err)
					attacker = a.New(c, options, protocols.Group{c.Self})
				}
			}
			require.NotNil(t, attacker, sc.attack)
		}
		_, err = sim.AddNode(netsim.NodeSpec{ID: c.Self, Host: host, Adversary: attacker, New: func() []protocols.Node { return entry.NewReplica(c) }})
		require.NoError(t, err)
	}
	load := &replayLoad{submitInterval: sc.submitInterval}
	for _, step := range st.Steps {
		load.ops = append(load.ops, step.Tx)
	}
	host, err := sim.AddHost(netsim.HostSpec{})
	require.NoError(t, err)
	require.NoError(t, sim.AddClients(netsim.ClientsSpec{
		Host: host, First: protocols.FirstClient, Count: len(load.ops), Load: load,
		New: func(id protocols.NodeID) protocols.Client {
			return entry.NewClient(&protocols.Config{Cluster: 1, Self: id, N: n, F: f, Replicas: protocols.Replicas(n), Options: resolved})
		},
	}))
	executed := checker.Executed
	if entry.Finality == protocols.Speculative { // speculative executions become final later, if at all
		executed = func() uint64 { return uint64(load.answeredCount) }
	}
	for sc.faultAfterOps > 0 && executed() < sc.faultAfterOps {
		require.NoError(t, sim.Run(sim.Now().Add(500*time.Microsecond)))
	}
	if sc.faultAfterOps > 0 {
		require.Equal(t, sc.faultAfterOps, executed(), "the fault is injected at the planned position")
		f := sc.fault
		f.At = sim.Now()
		require.NoError(t, sim.Inject(f))
	}
	for end := protocols.Time(10 * time.Minute); !load.isDone() && sim.Now() < end; {
		require.NoError(t, sim.Run(sim.Now().Add(100*time.Millisecond)))
	}
	require.True(t, load.isDone(), "%s: %d of %d answered", st.Name, load.nextOp, len(load.ops))
	require.NoError(t, sim.Run(sim.Now().Add(sc.fault.For+2*time.Second))) // let all replicas catch up
	require.Empty(t, sim.Finish())
	require.Equal(t, observe.True, checker.Report().Application)
	if !correct(0) {
		out.states = out.states[1:]
	}
	out.load, out.stats = load, sim.Stats()
	return out
}

// referenceRun is a fixed sequence of transactions (a story), with the state root that it produces without replication.
type referenceRun struct {
	stories.Story
	root protocols.Digest
}

var referenceRuns = make(map[bool][]referenceRun)

// runReference runs the stories without replication. It caches the results for real and for modelled signatures.
func runReference(t *testing.T, real bool) []referenceRun {
	if referenceRuns[real] == nil {
		scheme := netsim.AppSchemeOf(&netsim.Config{Seed: 1, Cluster: 1, RealCrypto: real})
		all, err := stories.All(scheme)
		require.NoError(t, err)
		for i := range all {
			s, err := all[i].Run(func(c protocols.SigCheck) bool { return scheme.Verify(c.Key, c.Message, c.Signature) })
			require.NoError(t, err)
			referenceRuns[real] = append(referenceRuns[real], referenceRun{all[i], s.Root()})
		}
	}
	return referenceRuns[real]
}

// requireSameOutcome checks the story's result codes and balances, and that every replica has the reference root. Roots
// are therefore equal across protocols and batch sizes.
func (r *referenceRun) requireSameOutcome(t *testing.T, o outcome) {
	t.Helper()
	for k, step := range r.Steps {
		require.NoError(t, step.Judge(o.load.results[k]), "step %d (%s)", k, step.Comment)
	}
	for i, s := range o.states {
		require.Equal(t, r.root, s.Root(), "replica %d", i)
		require.NoError(t, r.Check(s), "replica %d", i)
		require.NoError(t, market.Check(s))
	}
}

// system is a protocol configuration on which the stories are run.
type system struct {
	protocol string
	f        int
	// proposalType is the message type that carries a batch, or "" if the protocol has none.
	proposalType string
	// recoveryMessageTypes lists the message types that are sent only after a required replica has failed.
	recoveryMessageTypes []string
}

var systems = []system{
	{"pbft", 1, "PRE-PREPARE", []string{"NEW-VIEW"}},
	{"rbft", 1, "PRE-PREPARE", []string{"INSTANCE_CHANGE"}},
	{"aliph", 1, "", []string{"PANIC", "ABORT", "PRE-PREPARE"}},
	{"azyzzyva", 1, "", []string{"PANIC", "ABORT", "PRE-PREPARE"}},
	{"xpaxos", 1, "PREPARE", []string{"NEW-VIEW"}},
	{"pbft", 2, "PRE-PREPARE", []string{"NEW-VIEW"}},
	{"xpaxos", 2, "PREPARE", []string{"NEW-VIEW"}},
}

func (s system) String() string { return fmt.Sprintf("%s, f = %d", s.protocol, s.f) }

func (s system) entry(t *testing.T) *protocols.Entry {
	t.Helper()
	e, err := catalog.Protocols().Lookup(s.protocol)
	require.NoError(t, err)
	return e
}

func (s system) replicas(t *testing.T) protocols.Group {
	return protocols.Replicas(s.entry(t).Replicas(s.f))
}

// supportedOptions returns those entries of the parameter wanted that the protocol has as options.
func (s system) supportedOptions(t *testing.T, wanted map[string]int64) map[string]int64 {
	out := make(map[string]int64)
	for _, o := range s.entry(t).Options {
		if v, ok := wanted[o.Name]; ok {
			out[o.Name] = v
		}
	}
	return out
}

// The marketplace's acceptance stories give the same result codes, balances and root under every protocol and batch
// size as without replication.
func TestStoriesThroughProtocols(t *testing.T) {
	all := runReference(t, false)
	hour := int64(time.Hour) // long enough that no replica is ever suspected
	for _, sys := range systems {
		for i := range all {
			st := &all[i]
			if sys.f > 1 && st.Name != "AC13" {
				continue // the number of replicas does not affect the state machine
			}
			t.Run(sys.String()+", "+st.Name, func(t *testing.T) {
				if sys.f > 1 || st.Name != "AC13" {
					testenv.Campaign(t)
				}
				proposals := make(map[int64]uint64)
				for _, batching := range []struct {
					name  string
					batch int64
					gap   time.Duration
				}{{"one at a time", 64, 0}, {"batches of 1", 1, time.Microsecond}, {"batches of 256", 256, time.Microsecond}} {
					if batching.gap == 0 && len(st.Steps) > 1000 {
						continue // takes seconds and adds no coverage
					}
					t.Log(batching.name)
					o := runReplicated(t, &st.Story, script{system: sys, submitInterval: batching.gap, options: sys.supportedOptions(t, map[string]int64{
						"batch_max": batching.batch, "pipeline": 1, "client_timeout": hour, "client_timeout_max": hour, "view_change_timeout": hour, "request_timeout": hour,
					})})
					st.requireSameOutcome(t, o)
					for _, messageType := range sys.recoveryMessageTypes {
						require.Zero(t, o.stats.Type(messageType).Sent, messageType)
					}
					proposals[batching.batch] = o.stats.Type(sys.proposalType).Sent
				}
				if sys.proposalType != "" && len(st.Steps) > 8 {
					require.Less(t, 2*proposals[256], proposals[1], "requests were batched")
				}
			})
		}
	}
}

// The worked examples of the tier 2 markets give the expected balances under every protocol that the simulator runs.
func TestTier2ThroughEveryProtocol(t *testing.T) {
	all := runReference(t, false)
	for _, name := range catalog.Protocols().Names() {
		sys := system{protocol: name, f: 1}
		if e := sys.entry(t); !e.Complete || e.Hosts&protocols.OnSimulator == 0 {
			continue
		}
		for i := range all {
			if st := &all[i]; slices.Contains([]string{"charging", "AC12", "energy", "cover"}, st.Name) {
				t.Run(name+", "+st.Name, func(t *testing.T) { st.requireSameOutcome(t, runReplicated(t, &st.Story, script{system: sys})) })
			}
		}
	}
}

// A recorded log with real signatures produces the same root under every protocol and fault.
func TestReplayUnderFaults(t *testing.T) {
	testenv.Slow(t)
	all := runReference(t, true)
	log := all[slices.IndexFunc(all, func(r referenceRun) bool { return r.Name == "AC13" })]
	step := func(comment string) uint64 { // returns the number of operations up to and including a step
		i := slices.IndexFunc(log.Steps, func(s stories.Step) bool { return s.Comment == comment })
		require.GreaterOrEqual(t, i, 0, comment)
		return uint64(i + 1)
	}
	closed, paid := step("tick to 300"), step("c2 pays") // the bond-mode auction
	require.Less(t, closed+1, paid)
	middle := uint64(len(log.Steps) / 2)
	crash := func(length time.Duration, wipe bool, nodes ...protocols.NodeID) netsim.Fault {
		return netsim.Fault{Kind: netsim.FaultCrash, Nodes: nodes, For: length, Wipe: wipe}
	}
	ms := int64(time.Millisecond)
	type incident struct {
		name string
		script
		recovers, restores bool
	}
	for i, sys := range systems {
		incidents := []incident{
			{"nothing", script{}, false, false},
			{"a replica restarts from its log", script{faultAfterOps: middle, fault: crash(50*time.Millisecond, false, 1)}, false, false},
			// A PBFT or RBFT replica fetches requests instead of a snapshot, as long as its peers retain them all.
			{"a replica restarts with an empty disk and catches up", script{faultAfterOps: middle, fault: crash(50*time.Millisecond, true, 2)}, false, sys.protocol != "pbft" && sys.protocol != "rbft"},
			{"all replicas crash and restart at once", script{faultAfterOps: middle, fault: crash(50*time.Millisecond, false, sys.replicas(t)...)}, false, false},
			{"replica 0 equivocates", script{attack: "equivocate"}, false, false},
		}
		for _, r := range sys.replicas(t) {
			// Only the crash of replica 0 triggers a recovery in every protocol: either replica 0 is the leader, or the
			// protocol needs all replicas.
			name := fmt.Sprintf("replica %d is killed between the bond-mode close and the payment", r)
			incidents = append(incidents, incident{name, script{faultAfterOps: closed, fault: crash(3*time.Second, false, r)}, r == 0, false})
		}
		// Outside make test-all, run only one fault per protocol configuration, and a different one for each.
		for _, incident := range testenv.Size(incidents[(i+1)%len(incidents):][:1], incidents) {
			t.Run(sys.String()+", "+incident.name, func(t *testing.T) {
				sc := incident.script
				sc.system, sc.realSignatures = sys, true
				sc.options = sys.supportedOptions(t, map[string]int64{
					"checkpoint": 8, "client_timeout": 100 * ms, "request_timeout": 100 * ms, "view_change_timeout": 200 * ms, "resend": 20 * ms,
				})
				o := runReplicated(t, &log.Story, sc)
				log.requireSameOutcome(t, o)
				for _, messageType := range sys.recoveryMessageTypes {
					// PANIC messages are optional, because replicas can detect the crash and send ABORT before any client sends
					// PANIC.
					if incident.recovers && messageType != "PANIC" {
						require.NotZero(t, o.stats.Type(messageType).Sent, messageType)
					}
				}
				if incident.restores {
					require.NotZero(t, o.restoreCount)
				}
			})
		}
	}
}
