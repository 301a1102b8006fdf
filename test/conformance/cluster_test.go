// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/consensus/mutation"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
)

// host runs a cluster. It hides the differences between the simulator and real sockets from the behaviours.
type host interface {
	// start brings all replicas and clients up for the first time.
	start()
	// kill crashes replicas, which lose their unsynced data. stop shuts a replica down gracefully. restart restarts it,
	// with an empty disk if wipe is set.
	kill(replicas ...int)
	stop(replica int)
	restart(replica int, wipe bool)
	// pause suspends a replica without notifying it, until resume is called.
	pause(replica int)
	resume(replica int)
	// partition drops all messages between two sets of nodes, or only those from a to b if oneWay is set. heal ends all
	// partitions.
	partition(a, b []protocols.NodeID, oneWay bool)
	heal()
	// corrupt corrupts the replica's next messages in transit.
	corrupt(replica int)
	// restartClients kills and restarts the client process.
	restartClients()
	// wakeLoad makes the load generators start their queued operations.
	wakeLoad()
	// wait returns when cond holds, and fails the test on a timeout. advance lets the duration d elapse.
	wait(what string, cond func() bool)
	advance(d time.Duration)
}

// IDs of the two client processes: the correct clients, and one rogue client that sends arbitrary messages.
const (
	firstClient = protocols.FirstClient
	rogueClient = protocols.FirstClient + 1024
)

// registerCount is the number of keys in the key-value application.
const registerCount = 1024

// cluster is the system under test, which a behaviour drives.
type cluster struct {
	host
	t          testing.TB
	entry      *protocols.Entry
	n, f       int
	clients    int
	options    protocols.Options
	verifier   *verifier
	clientLoad *clientLoad
	// newRogueClient creates the rogue client's node.
	newRogueClient func(c *protocols.Config) protocols.Client
	rogueLoad      rogueLoad
	attack         *protocols.Attack
	down           map[int]bool
}

// spec describes the cluster that a behaviour needs.
type spec struct {
	clients int
	// frequentCheckpoints applies frequentCheckpointOptions.
	frequentCheckpoints bool
	// sharedRegisters makes the clients read, write and compare-and-swap a few shared registers, instead of incrementing
	// one register each.
	sharedRegisters bool
	seed            uint64
	// runWithRaceDetector includes the behaviour in -short runs, which look for data races.
	runWithRaceDetector bool
	// shortTimeouts applies shortTimeoutOptions.
	shortTimeouts bool
	// attack, if set, makes replica 0 Byzantine.
	attack *protocols.Attack
}

// newCluster creates a cluster on a host, without starting it.
func newCluster(t testing.TB, e *protocols.Entry, sp spec, on func(*cluster) host) *cluster {
	c := &cluster{t: t, entry: e, f: 1, n: e.Replicas(1), clients: sp.clients, attack: sp.attack, down: make(map[int]bool)}
	if c.clients == 0 {
		c.clients = 4
	}
	set := make(map[string]int64)
	for _, o := range e.Options {
		if v, ok := frequentCheckpointOptions[baseOptionName(o.Name)]; ok && sp.frequentCheckpoints {
			set[o.Name] = v
		}
		if v, ok := commonOptions[o.Name]; ok && e.Name != "kauri" {
			set[o.Name] = int64(v)
		}
		if v, ok := shortTimeoutOptions[o.Name]; ok && sp.shortTimeouts {
			set[o.Name] = int64(v)
		}
	}
	var err error
	c.options, err = protocols.ResolveOptions(e.Options, set)
	require.NoError(t, err)
	c.newRogueClient = func(cfg *protocols.Config) protocols.Client {
		return &junkClient{cfg: cfg, table: e.Messages(), seed: sp.seed}
	}
	c.verifier = newVerifier(c)
	c.clientLoad = &clientLoad{c: c, sharedRegisters: sp.sharedRegisters, random: rand.New(rand.NewPCG(sp.seed, 1))}
	c.host = on(c)
	cleanup(t, func() {
		if t.Failed() {
			c.verifier.mu.Lock()
			defer c.verifier.mu.Unlock()
			t.Log(c.verifier.recentEvents)
		}
	})
	return c
}

// cleanup is like t.Cleanup, but drops the reference to f after calling it. Package testing keeps the cleanup functions
// of parallel subtests until the parent test ends, which would keep all their clusters in memory.
func cleanup(t testing.TB, f func()) {
	t.Cleanup(func() {
		f()
		f = nil
	})
}

// byzantineReplica is the replica that runs spec.attack.
const byzantineReplica protocols.NodeID = 0

// adversary returns the adversary that controls a replica, or nil if the replica is correct.
func (c *cluster) adversary(id protocols.NodeID) protocols.Adversary {
	if c.attack == nil || id != byzantineReplica {
		return nil
	}
	o, err := protocols.ResolveOptions(c.attack.Options, nil)
	require.NoError(c.t, err)
	return c.attack.New(c.config(id), o, protocols.Group{byzantineReplica})
}

// canCompactLog reports whether the protocol has options that bound its log. If so, a replica needs a state transfer
// after a long absence.
func (c *cluster) canCompactLog() bool {
	for _, o := range c.entry.Options {
		if _, ok := frequentCheckpointOptions[baseOptionName(o.Name)]; ok && o.Name != "batch_max" {
			return true
		}
	}
	return false
}

// config returns a node's configuration. The verifier tracks every application that a replica creates.
func (c *cluster) config(self protocols.NodeID) *protocols.Config {
	return &protocols.Config{
		Cluster: 7, Self: self, N: c.n, F: c.f, Replicas: protocols.Replicas(c.n), Options: c.options,
		NewApplication: func() protocols.Application { return c.verifier.newApp(self) },
	}
}

// submit queues the given number of additional operations for each client.
func (c *cluster) submit(each int) {
	c.clientLoad.addOps(each)
	c.wakeLoad()
}

// awaitAnswers waits until the given total number of operations has completed. It submits more operations if the
// clients run out of them first, as can happen while a replica restarts.
func (c *cluster) awaitAnswers(answered int) {
	for {
		c.wait(fmt.Sprintf("%d operations are answered", answered), func() bool { return c.clientLoad.isIdle() || c.clientLoad.answeredCount() >= answered })
		lacking := answered - c.clientLoad.answeredCount()
		if lacking <= 0 {
			return
		}
		c.submit(lacking)
	}
}

// awaitAll waits until every submitted operation has completed.
func (c *cluster) awaitAll() {
	c.wait("all operations are answered", c.clientLoad.isIdle)
}

// submitAndWait submits the given number of operations per client, and waits for them to complete.
func (c *cluster) submitAndWait(each int) {
	c.submit(each)
	c.awaitAll()
}

// leader returns the leader of the most recently reported view.
func (c *cluster) leader() int {
	c.verifier.mu.Lock()
	defer c.verifier.mu.Unlock()
	return int(c.verifier.leader)
}

// nonLeader returns the i-th replica other than the leader.
func (c *cluster) nonLeader(i int) int { return (c.leader() + 1 + i) % c.n }

// kill crashes replicas and marks them as down.
func (c *cluster) kill(replicas ...int) {
	c.host.kill(replicas...)
	for _, i := range replicas {
		c.down[i] = true
	}
}

func (c *cluster) stop(replica int) {
	c.host.stop(replica)
	c.down[replica] = true
}

func (c *cluster) restart(replica int, wipe bool) {
	c.verifier.recordRestart(protocols.NodeID(replica))
	c.host.restart(replica, wipe)
	delete(c.down, replica)
}

// awaitAgreement waits until all running replicas have the same height and state.
func (c *cluster) awaitAgreement() {
	c.wait("all replicas have the same height and state", func() bool { return c.verifier.haveSameState(c.down) })
}

// finish ends the run and checks all invariants.
func (c *cluster) finish() {
	// A Byzantine replica may withhold its vote from some replicas, which then lag until more requests arrive.
	if c.attack == nil {
		c.awaitAgreement()
	}
	for _, v := range c.violations() {
		c.t.Errorf("%s at node %d: %s", v.Invariant, v.Node, v.Detail)
	}
	c.clientLoad.mu.Lock()
	defer c.clientLoad.mu.Unlock()
	require.Empty(c.t, c.clientLoad.wrongResults)
	c.verifier.mu.Lock()
	defer c.verifier.mu.Unlock()
	rep := c.verifier.checker.Report()
	require.Equal(c.t, observe.True, rep.Linearizable, "%v", rep.Notes)
	require.NotZero(c.t, c.verifier.windows.Checked(), "porcupine checked no operations")
	require.NotZero(c.t, c.verifier.boundsChecked, "no lane of a replica declares bounds")
}

// violations finishes the checker and returns the violations that it found.
func (c *cluster) violations() []protocols.Violation {
	c.verifier.mu.Lock()
	defer c.verifier.mu.Unlock()
	return c.verifier.checker.Finish(c.verifier.now())
}

// verifier observes and checks all events of a cluster. Its mutex serialises the concurrent reports of the lanes on
// real hosts. Each lane reports an event before other nodes can see its effects, so the checkers receive the events in
// causal order.
type verifier struct {
	c       *cluster
	mu      sync.Mutex
	now     func() protocols.Time
	checker *observe.Checker
	history *observe.History
	windows *observe.Windows

	leader         protocols.NodeID
	heights        []uint64
	stateTransfers []int
	commitCounts   []int
	executed       []int
	viewEventCount int
	boundsChecked  int
	apps           [][]*lockedApp // the applications of each replica's current incarnation, newest last
	recentEvents   recentEvents
}

// The same verifier observes both simulated and TCP clusters.
var (
	_ protocols.SendObserver  = (*verifier)(nil)
	_ protocols.BoundObserver = (*verifier)(nil)
)

func newVerifier(c *cluster) *verifier {
	j := &verifier{
		c: c, heights: make([]uint64, c.n), stateTransfers: make([]int, c.n), commitCounts: make([]int, c.n), executed: make([]int, c.n), apps: make([][]*lockedApp, c.n),
		windows: observe.NewWindows(run.KVModel(), 0, 0), recentEvents: make(recentEvents, c.n),
	}
	j.history = observe.NewHistory(observe.HistoryConfig{
		First: firstClient, NewApplication: func() protocols.Application { return kv.New(registerCount) },
		Windows: j.windows,
	})
	j.checker = observe.New(observe.Config{
		N: c.n, Correct: func(id protocols.NodeID) bool {
			return id != rogueClient && (id != byzantineReplica || c.attack == nil)
		}, Finality: c.entry.Finality, Restarts: true, History: j.history,
	})
	return j
}

// Observe implements protocols.Observer.
func (j *verifier) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.checker.Observe(at, node, ev)
	if !node.IsReplica() {
		return
	}
	j.recentEvents.add(at, node, ev)
	switch ev.Kind {
	case protocols.EventExecuted:
		j.executed[node]++
		j.heights[node] = ev.Index
	case protocols.EventRolledBack:
		j.heights[node] = ev.Index
	case protocols.EventTransfer:
		j.stateTransfers[node]++
		j.heights[node] = ev.Index
	case protocols.EventCommitted:
		j.commitCounts[node]++
	case protocols.EventNewView:
		j.leader = ev.Peer
		j.viewEventCount++
	}
}

// Sent implements protocols.SendObserver. Only the simulator calls it, because a real host cannot determine when a
// message has irrevocably been sent.
func (j *verifier) Sent(at protocols.Time, node protocols.NodeID, path string, mt *protocols.MessageType, m protocols.WireMessage) {
	j.checker.Sent(at, node, path, mt, m)
}

// Exceeded implements protocols.BoundObserver.
func (j *verifier) Exceeded(at protocols.Time, node protocols.NodeID, b protocols.Bound) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.checker.Exceeded(at, node, b)
}

// Finish implements protocols.Observer. It returns nothing, because cluster.finish collects the violations.
func (j *verifier) Finish(protocols.Time) []protocols.Violation { return nil }

// recordRestart records the start of a replica's new incarnation.
func (j *verifier) recordRestart(node protocols.NodeID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.checker.Restarted(node)
	j.apps[node], j.heights[node] = nil, 0
}

// checkBounds reports a violation for each resource bound that a lane exceeds.
func (j *verifier) checkBounds(node protocols.NodeID, b protocols.Bounded, list []protocols.Bound) []protocols.Bound {
	list = b.Bounds(list[:0])
	j.mu.Lock()
	defer j.mu.Unlock()
	j.boundsChecked += len(list)
	for _, x := range list {
		if x.Value > x.Max {
			j.checker.Exceeded(j.now(), node, x)
		}
	}
	return list
}

// haveSameState reports whether all running replicas have the same height and state.
func (j *verifier) haveSameState(down map[int]bool) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	first := -1
	var root protocols.Digest
	for i := range j.c.n {
		if down[i] {
			continue
		}
		r, ok := j.root(i)
		switch {
		case !ok:
			return false
		case first < 0:
			first, root = i, r
		case j.heights[i] != j.heights[first] || r != root:
			return false
		}
	}
	return true
}

// root returns the state root of a replica at its height. It searches the replica's applications, because some may hold
// a transferred state that the replica then rejected.
func (j *verifier) root(replica int) (protocols.Digest, bool) {
	for _, a := range j.apps[replica] {
		if v, r := a.versionAndRoot(); v == j.heights[replica] {
			return r, true
		}
	}
	return protocols.Digest{}, false
}

// maxTrackedApps is the number of most recent applications that are tracked per incarnation of a replica.
const maxTrackedApps = 8

// newApp creates an application, and tracks it if node is a replica.
func (j *verifier) newApp(node protocols.NodeID) protocols.Application {
	a := &lockedApp{app: kv.New(registerCount)}
	if !node.IsReplica() {
		return a
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	list := append(j.apps[node], a)
	j.apps[node] = list[max(len(list)-maxTrackedApps, 0):]
	return a
}

// lockedApp is an application that the test can inspect while its replica runs.
type lockedApp struct {
	mu  sync.Mutex
	app *kv.App
}

func (a *lockedApp) versionAndRoot() (uint64, protocols.Digest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Version(), a.app.Root()
}

func (a *lockedApp) Apply(op []byte, v protocols.Verify) []byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Apply(op, v)
}

func (a *lockedApp) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	return a.app.Checks(dst, op)
}

func (a *lockedApp) Query(q []byte) []byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Query(q)
}

func (a *lockedApp) Version() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Version()
}

func (a *lockedApp) Rollback(v uint64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Rollback(v)
}

func (a *lockedApp) Release(v uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.app.Release(v)
}

func (a *lockedApp) Snapshot(w io.Writer) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Snapshot(w)
}

func (a *lockedApp) Restore(r io.Reader) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Restore(r)
}

func (a *lockedApp) Root() protocols.Digest {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Root()
}

// clientLoad drives the correct clients. Each client increments its own register by compare-and-swap, so if an
// acknowledged operation were lost or executed twice, the next one would find an unexpected value. If shared is set,
// the clients share a few registers, and only the history check verifies their results.
type clientLoad struct {
	c               *cluster
	sharedRegisters bool
	random          *rand.Rand

	mu                  sync.Mutex
	env                 protocols.LoadEnv
	users               []user
	completedOps        int
	lastUniqueValue     uint64
	retransmissionCount int
	wrongResults        []string
}

// user is the state of one client in a clientLoad.
type user struct {
	value          uint64 // the expected value of the client's register
	remainingOps   int    // operations not yet invoked
	inFlight       []byte // the pending operation, or nil
	id             uint64
	outcomeUnknown bool // the previous incarnation's last increment may or may not have executed
}

var _ protocols.Restarter = (*clientLoad)(nil)

// addOps queues the given number of additional operations for each client.
func (l *clientLoad) addOps(each int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.users == nil {
		l.users = make([]user, l.c.clients)
	}
	for i := range l.users {
		l.users[i].remainingOps += each
	}
}

func (l *clientLoad) answeredCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.completedOps
}

// retransmissions returns the total number of client retransmissions.
func (l *clientLoad) retransmissions() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.retransmissionCount
}

func (l *clientLoad) isIdle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.users {
		if l.users[i].remainingOps > 0 || l.users[i].inFlight != nil {
			return false
		}
	}
	return true
}

// randomInt returns a number in [0, n), determined by the behaviour's seed.
func (l *clientLoad) randomInt(n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.random.IntN(n)
}

// Start implements protocols.Load.
func (l *clientLoad) Start(env protocols.LoadEnv, clients int) {
	l.mu.Lock()
	l.env = env
	l.mu.Unlock()
	l.addOps(0)
	l.Wake(env.Now())
}

// Restarted implements protocols.Restarter.
func (l *clientLoad) Restarted() error {
	l.mu.Lock()
	for i := range l.users {
		u := &l.users[i]
		if u.inFlight != nil {
			u.inFlight, u.outcomeUnknown = nil, true
			u.remainingOps++
		}
	}
	l.mu.Unlock()
	l.c.verifier.mu.Lock()
	for i := range l.c.clients {
		l.c.verifier.history.Restarted(firstClient + protocols.NodeID(i))
	}
	l.c.verifier.mu.Unlock()
	l.Wake(l.env.Now())
	return nil
}

// Wake implements protocols.Load.
func (l *clientLoad) Wake(protocols.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.users {
		l.invokeNext(i)
	}
}

// invokeNext invokes a client's next operation, unless one is in flight.
func (l *clientLoad) invokeNext(i int) {
	u := &l.users[i]
	if u.inFlight != nil || u.remainingOps == 0 {
		return
	}
	u.remainingOps--
	u.id++
	in := kv.Input{Kind: kv.CAS, Key: uint32(i), Expected: u.value, Value: u.value + 1}
	if l.sharedRegisters {
		l.lastUniqueValue++
		in = kv.Input{Kind: kv.Kind(1 + l.random.IntN(3)), Key: uint32(l.random.IntN(3)), Value: l.lastUniqueValue}
		if in.Kind == kv.CAS {
			in.Expected = uint64(l.random.IntN(int(l.lastUniqueValue) + 1))
		}
	}
	u.inFlight = in.Append(nil)
	j := l.c.verifier
	j.mu.Lock()
	j.history.Invoked(j.now(), firstClient+protocols.NodeID(i), u.id, u.inFlight)
	j.mu.Unlock()
	l.env.Invoke(i, u.id, u.inFlight)
}

// Completed implements protocols.Load.
func (l *clientLoad) Completed(i int, c protocols.Completion) {
	j := l.c.verifier
	j.mu.Lock()
	j.history.Completed(j.now(), firstClient+protocols.NodeID(i), c.ID, c.Result)
	j.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	u := &l.users[i]
	in, out, err := kv.Decode(u.inFlight, c.Result)
	late := u.outcomeUnknown && out.Status == kv.Mismatch && out.Previous == u.value+1
	if err != nil || c.ID != u.id || !l.sharedRegisters && !late && (out.Status != kv.OK || out.Previous != in.Expected) {
		l.wrongResults = append(l.wrongResults, fmt.Sprintf("client %d invoked %+v and got %+v, %v", i, in, out, err))
	}
	u.inFlight, u.outcomeUnknown = nil, false
	u.value++
	l.completedOps++
	l.retransmissionCount += c.Retransmissions
	l.invokeNext(i)
}

// junkClient sends every message type of the protocol to every replica, under its own identity: once empty, and once
// with each mutation that the type declares.
type junkClient struct {
	cfg   *protocols.Config
	table *protocols.MessageTable
	seed  uint64
	env   protocols.Env
}

func (x *junkClient) Start(env protocols.Env, _ protocols.Boot) { x.env = env }

func (x *junkClient) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {}

func (x *junkClient) Timeout(protocols.Timer) {}

// Invoke implements protocols.Client.
func (x *junkClient) Invoke(id uint64, _ []byte) {
	r := rand.New(rand.NewPCG(x.seed, 2))
	mutator := mutation.New(x.table, x.cfg.Replicas, &mutation.Accomplices{
		Nodes: protocols.Group{x.env.Self()}, Auth: func(protocols.NodeID, string) protocols.Auth { return x.env.Auth() },
	})
	for _, mt := range x.table.Types() {
		if mt.Record {
			continue
		}
		m := mt.New()
		x.env.Multicast(x.cfg.Replicas, m)
		for _, declared := range mt.Mutations {
			x.env.Multicast(x.cfg.Replicas, declared.Apply(mt.New(), r))
		}
		original := mutation.Original{Message: m, From: x.env.Self(), To: x.cfg.Replicas, Hasher: x.env.Auth()}
		for range 4 {
			if mutant := mutator.Mutate(original, mutation.Any, r.Uint64()); mutant != nil {
				x.env.Multicast(x.cfg.Replicas, mutant)
			}
		}
	}
	x.env.Complete(protocols.Completion{ID: id})
}

// rogueLoad drives the rogue client.
type rogueLoad struct {
	mu           sync.Mutex
	env          protocols.LoadEnv
	id           uint64
	remainingOps int
}

func (r *rogueLoad) Start(env protocols.LoadEnv, _ int) {
	r.mu.Lock()
	r.env = env
	r.mu.Unlock()
	r.Wake(env.Now())
}

func (r *rogueLoad) Wake(protocols.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.remainingOps > 0 {
		r.remainingOps--
		r.id++
		r.env.Invoke(0, r.id, nil)
	}
}

func (r *rogueLoad) Completed(int, protocols.Completion) { r.Wake(0) }

// baseOptionName strips the prefix "pbft_", which marks the options of the PBFT instance inside a composed protocol.
func baseOptionName(option string) string { return strings.TrimPrefix(option, "pbft_") }
