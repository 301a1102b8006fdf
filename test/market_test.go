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

// recording is a Load that submits a list of operations, one client each, in
// order: the next once the one before was answered, or all a microsecond apart.
type recording struct {
	ops     [][]byte
	at      time.Duration // between two submissions; 0 waits for the answer
	results [][]byte
	next    int
	// answered counts results.
	answered int
	env      protocols.LoadEnv
}

func (r *recording) Start(env protocols.LoadEnv, _ int) {
	r.env = env
	r.results = make([][]byte, len(r.ops))
	r.submit()
}

func (r *recording) submit() {
	if r.next == len(r.ops) {
		return
	}
	r.env.Invoke(r.next, uint64(r.next), r.ops[r.next])
	r.next++
	if r.at > 0 {
		r.env.WakeAt(r.env.Now().Add(r.at))
	}
}

func (r *recording) Wake(protocols.Time) { r.submit() }

func (r *recording) Completed(_ int, c protocols.Completion) {
	r.results[c.ID] = c.Result
	r.answered++
	if r.at == 0 {
		r.submit()
	}
}

func (r *recording) done() bool {
	for _, x := range r.results {
		if x == nil {
			return false
		}
	}
	return r.next == len(r.ops)
}

// script is how a story is replicated.
type script struct {
	system
	real    bool // signatures, rather than modelled ones
	options map[string]int64
	gap     time.Duration // between two submissions; 0 waits for the answer
	// after is how many operations are executed when then strikes.
	after uint64
	then  netsim.Fault
	// attack is what replica 0 does; "" is nothing.
	attack string
}

// outcome is what a story has led to.
type outcome struct {
	states   []*market.State // of the correct replicas
	restored int             // states that came from a snapshot
	load     *recording
	stats    netsim.Stats
}

// witness notes which of a replica's states is the one that executes, and how often one
// was restored.
type witness struct {
	*market.State
	executes **market.State
	restored *int
}

func (w witness) Apply(op []byte, verify protocols.Verify) []byte {
	*w.executes = w.State
	return w.State.Apply(op, verify)
}

func (w witness) Restore(r io.Reader) error {
	*w.restored++
	return w.State.Restore(r)
}

// replicated runs a story through a protocol. The order in which requests reach the primary
// is that of the story: all paths take equally long.
func replicated(t *testing.T, st *stories.Story, sc script) outcome {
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
		Seed: 1, Cluster: 1, Table: table, Topology: cluster.OneHop(), Observers: observers, RealCrypto: sc.real, Interactive: sc.after > 0,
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
			return witness{s, &out.states[i], &out.restored}
		})
		var lies protocols.Adversary
		if !correct(c.Self) {
			for _, a := range adversary.All(table) {
				if a.Name == sc.attack {
					options, err := protocols.ResolveOptions(a.Options, nil)
					require.NoError(t, err)
					lies = a.New(c, options, protocols.Group{c.Self})
				}
			}
			require.NotNil(t, lies, sc.attack)
		}
		_, err = sim.AddNode(netsim.NodeSpec{ID: c.Self, Host: host, Adversary: lies, New: func() []protocols.Node { return entry.NewReplica(c) }})
		require.NoError(t, err)
	}
	load := &recording{at: sc.gap}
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
	if entry.Finality == protocols.Speculative { // it becomes final later, if at all
		executed = func() uint64 { return uint64(load.answered) }
	}
	for sc.after > 0 && executed() < sc.after {
		require.NoError(t, sim.Run(sim.Now().Add(500*time.Microsecond)))
	}
	if sc.after > 0 {
		require.Equal(t, sc.after, executed(), "it strikes right there")
		f := sc.then
		f.At = sim.Now()
		require.NoError(t, sim.Inject(f))
	}
	for end := protocols.Time(10 * time.Minute); !load.done() && sim.Now() < end; {
		require.NoError(t, sim.Run(sim.Now().Add(100*time.Millisecond)))
	}
	require.True(t, load.done(), "%s: %d of %d answered", st.Name, load.next, len(load.ops))
	require.NoError(t, sim.Run(sim.Now().Add(sc.then.For+2*time.Second))) // until everybody has caught up
	require.Empty(t, sim.Finish())
	require.Equal(t, observe.True, checker.Report().Application)
	if !correct(0) {
		out.states = out.states[1:]
	}
	out.load, out.stats = load, sim.Stats()
	return out
}

// recorded is a story with the root that it has on the state machine alone.
type recorded struct {
	stories.Story
	root protocols.Digest
}

var alone = make(map[bool][]recorded)

// record runs the stories on the state machine alone, once for each kind of signatures.
func record(t *testing.T, real bool) []recorded {
	if alone[real] == nil {
		scheme := netsim.AppSchemeOf(&netsim.Config{Seed: 1, Cluster: 1, RealCrypto: real})
		all, err := stories.All(scheme)
		require.NoError(t, err)
		for i := range all {
			s, err := all[i].Run(func(c protocols.SigCheck) bool { return scheme.Verify(c.Key, c.Message, c.Signature) })
			require.NoError(t, err)
			alone[real] = append(alone[real], recorded{all[i], s.Root()})
		}
	}
	return alone[real]
}

// same demands the story's codes, its balances and the root that the state machine has
// alone: with that, roots are equal across protocols and batch sizes.
func (r *recorded) same(t *testing.T, o outcome) {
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

// system is a protocol under which the stories have to come out.
type system struct {
	protocol string
	f        int
	// proposal is the type of message that carries a batch, if there are any.
	proposal string
	// recovery are the types that are sent only when a replica that was needed is gone.
	recovery []string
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

// options returns those of the wanted ones that the protocol has.
func (s system) options(t *testing.T, wanted map[string]int64) map[string]int64 {
	out := make(map[string]int64)
	for _, o := range s.entry(t).Options {
		if v, ok := wanted[o.Name]; ok {
			out[o.Name] = v
		}
	}
	return out
}

// The acceptance stories of the marketplace give the same codes, balances and root under every
// protocol as on the state machine alone, whatever the batches are.
func TestStoriesThroughProtocols(t *testing.T) {
	all := record(t, false)
	hour := int64(time.Hour) // nobody is ever suspected
	for _, sys := range systems {
		for i := range all {
			st := &all[i]
			if sys.f > 1 && st.Name != "AC13" {
				continue // the number of replicas is nothing to the state machine
			}
			t.Run(sys.String()+", "+st.Name, func(t *testing.T) {
				if sys.f > 1 || st.Name != "AC13" {
					testenv.Campaign(t)
				}
				proposals := make(map[int64]uint64)
				for _, way := range []struct {
					name  string
					batch int64
					gap   time.Duration
				}{{"one at a time", 64, 0}, {"batches of 1", 1, time.Microsecond}, {"batches of 256", 256, time.Microsecond}} {
					if way.gap == 0 && len(st.Steps) > 1000 {
						continue // it takes seconds, and shows the same
					}
					t.Log(way.name)
					o := replicated(t, &st.Story, script{system: sys, gap: way.gap, options: sys.options(t, map[string]int64{
						"batch_max": way.batch, "pipeline": 1, "client_timeout": hour, "client_timeout_max": hour, "view_change_timeout": hour, "request_timeout": hour,
					})})
					st.same(t, o)
					for _, sign := range sys.recovery {
						require.Zero(t, o.stats.Type(sign).Sent, sign)
					}
					proposals[way.batch] = o.stats.Type(sys.proposal).Sent
				}
				if sys.proposal != "" && len(st.Steps) > 8 {
					require.Less(t, 2*proposals[256], proposals[1], "requests were batched")
				}
			})
		}
	}
}

// The worked examples of tier 2 balance under every protocol that the simulator runs.
func TestTier2ThroughEveryProtocol(t *testing.T) {
	all := record(t, false)
	for _, name := range catalog.Protocols().Names() {
		sys := system{protocol: name, f: 1}
		if e := sys.entry(t); !e.Complete || e.Hosts&protocols.OnSimulator == 0 {
			continue
		}
		for i := range all {
			if st := &all[i]; slices.Contains([]string{"charging", "AC12", "energy", "cover"}, st.Name) {
				t.Run(name+", "+st.Name, func(t *testing.T) { st.same(t, replicated(t, &st.Story, script{system: sys})) })
			}
		}
	}
}

// One recorded log, with real signatures, ends in one root under every protocol, whatever
// happens on the way.
func TestReplayUnderFaults(t *testing.T) {
	all := record(t, true)
	log := all[slices.IndexFunc(all, func(r recorded) bool { return r.Name == "AC13" })]
	step := func(comment string) uint64 { // how many are executed when it is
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
			{"a replica restarts from its log", script{after: middle, then: crash(50*time.Millisecond, false, 1)}, false, false},
			// A replica of PBFT or RBFT gets the requests instead, as long as the others have them all.
			{"a replica restarts with an empty disk, and gets what it lacks from the others", script{after: middle, then: crash(50*time.Millisecond, true, 2)}, false, sys.protocol != "pbft" && sys.protocol != "rbft"},
			{"everybody is killed and comes back at once", script{after: middle, then: crash(50*time.Millisecond, false, sys.replicas(t)...)}, false, false},
			{"replica 0 equivocates", script{attack: "equivocate"}, false, false},
		}
		for _, r := range sys.replicas(t) {
			// The first replica is needed everywhere: it leads, or all are.
			name := fmt.Sprintf("replica %d is killed between the bond-mode close and the payment", r)
			incidents = append(incidents, incident{name, script{after: closed, then: crash(3*time.Second, false, r)}, r == 0, false})
		}
		// The quick tests give each system a different incident.
		for _, incident := range testenv.Size(incidents[(i+1)%len(incidents):][:1], incidents) {
			t.Run(sys.String()+", "+incident.name, func(t *testing.T) {
				sc := incident.script
				sc.system, sc.real = sys, true
				sc.options = sys.options(t, map[string]int64{
					"checkpoint": 8, "client_timeout": 100 * ms, "request_timeout": 100 * ms, "view_change_timeout": 200 * ms, "resend": 20 * ms,
				})
				o := replicated(t, &log.Story, sc)
				log.same(t, o)
				for _, sign := range sys.recovery {
					// Replicas can detect the crash, and send ABORT, before any client panics.
					if incident.recovers && sign != "PANIC" {
						require.NotZero(t, o.stats.Type(sign).Sent, sign)
					}
				}
				if incident.restores {
					require.NotZero(t, o.restored)
				}
			})
		}
	}
}
