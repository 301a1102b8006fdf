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
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
)

// host runs a cluster. It is all that a behaviour knows of the simulator or of sockets.
type host interface {
	// start brings all replicas and clients up for the first time.
	start()
	// kill ends replicas at once: what they had not made durable is lost. stop asks one to
	// end. restart starts it again, with an empty disk if wipe is set.
	kill(replicas ...int)
	stop(replica int)
	restart(replica int, wipe bool)
	// pause and resume hold a replica up, which knows nothing of it.
	pause(replica int)
	resume(replica int)
	// cut loses what two sets of nodes send each other from now on, or with oneWay what
	// the first sends the second; heal ends all cuts.
	cut(a, b []protocols.NodeID, oneWay bool)
	heal()
	// garble damages on the way what the replica sends now.
	garble(replica int)
	// newLife ends the process of the clients and starts it again.
	newLife()
	// poke lets the load look for work.
	poke()
	// wait returns when cond holds, and fails if that takes too long. pass lets time go by.
	wait(what string, cond func() bool)
	pass(d time.Duration)
}

// Ids of the processes of clients: the crowd, and one stranger who sends what it likes.
const (
	crowdFirst = protocols.FirstClient
	stranger   = protocols.FirstClient + 1024
)

// registers of the application.
const registers = 1024

// cluster is what a behaviour has in its hands.
type cluster struct {
	host
	t       testing.TB
	e       *protocols.Entry
	n, f    int
	clients int
	options protocols.Options
	judge   *judge
	crowd   *crowd
	// newStranger makes the node of the stranger.
	newStranger func(c *protocols.Config) protocols.Client
	rant        rant
	lies        *protocols.Attack
	down        map[int]bool
}

// spec says what a behaviour needs.
type spec struct {
	clients int
	// tight makes checkpoints and the like frequent, where the protocol has such options.
	tight bool
	// shared lets the clients read, write and compare-and-swap a few registers instead of
	// raising one each.
	shared bool
	seed   uint64
	// races: short runs, which look for data races, have it too.
	races bool
	// hasty makes time-outs short, where the protocol has such options.
	hasty bool
	// lies is what replica 0 does; nil is nothing but what it should.
	lies *protocols.Attack
}

// newCluster makes a cluster on a host, which is not started yet.
func newCluster(t testing.TB, e *protocols.Entry, sp spec, on func(*cluster) host) *cluster {
	c := &cluster{t: t, e: e, f: 1, n: e.Replicas(1), clients: sp.clients, lies: sp.lies, down: make(map[int]bool)}
	if c.clients == 0 {
		c.clients = 4
	}
	set := make(map[string]int64)
	for _, o := range e.Options {
		if v, ok := tightValues[ownName(o.Name)]; ok && sp.tight {
			set[o.Name] = v
		}
		if v, ok := briskValues[o.Name]; ok && e.Name != "kauri" {
			set[o.Name] = int64(v)
		}
		if v, ok := hastyValues[o.Name]; ok && sp.hasty {
			set[o.Name] = int64(v)
		}
	}
	var err error
	c.options, err = protocols.ResolveOptions(e.Options, set)
	require.NoError(t, err)
	c.newStranger = func(cfg *protocols.Config) protocols.Client {
		return &junk{cfg: cfg, table: e.Messages(), seed: sp.seed}
	}
	c.judge = newJudge(c)
	c.crowd = &crowd{c: c, shared: sp.shared, random: rand.New(rand.NewPCG(sp.seed, 1))}
	c.host = on(c)
	cleanup(t, func() {
		if t.Failed() {
			c.judge.mu.Lock()
			defer c.judge.mu.Unlock()
			t.Log(c.judge.trail)
		}
	})
	return c
}

// cleanup is t.Cleanup, but releases f afterwards. Package testing keeps the cleanup functions of parallel subtests, and
// with them their clusters, until the parent test ends.
func cleanup(t testing.TB, f func()) {
	t.Cleanup(func() {
		f()
		f = nil
	})
}

// liar is the replica that an attack has.
const liar protocols.NodeID = 0

// adversary returns who has a replica, nil if nobody has.
func (c *cluster) adversary(id protocols.NodeID) protocols.Adversary {
	if c.lies == nil || id != liar {
		return nil
	}
	o, err := protocols.ResolveOptions(c.lies.Options, nil)
	require.NoError(c.t, err)
	return c.lies.New(c.config(id), o, protocols.Group{liar})
}

// compacts reports whether the protocol has options that bound its log, so that whoever was
// away for long needs a state.
func (c *cluster) compacts() bool {
	for _, o := range c.e.Options {
		if _, ok := tightValues[ownName(o.Name)]; ok && o.Name != "batch_max" {
			return true
		}
	}
	return false
}

// config is what a node is built from; every application is under the judge's eyes.
func (c *cluster) config(self protocols.NodeID) *protocols.Config {
	return &protocols.Config{
		Cluster: 7, Self: self, N: c.n, F: c.f, Replicas: protocols.Replicas(c.n), Options: c.options,
		NewApplication: func() protocols.Application { return c.judge.ledger(self) },
	}
}

// begin lets every client do so many operations more.
func (c *cluster) begin(each int) {
	c.crowd.raise(each)
	c.poke()
}

// reach waits until so many operations were answered since the beginning. A fast cluster may have used up the load while a replica
// restarted; the clients then get more.
func (c *cluster) reach(answered int) {
	for {
		c.wait(fmt.Sprintf("%d operations are answered", answered), func() bool { return c.crowd.idle() || c.crowd.answered() >= answered })
		lacking := answered - c.crowd.answered()
		if lacking <= 0 {
			return
		}
		c.begin(lacking)
	}
}

// all waits until every operation that was begun is answered.
func (c *cluster) all() {
	c.wait("all operations are answered", c.crowd.idle)
}

// do lets every client do so many operations and waits for the answers.
func (c *cluster) do(each int) {
	c.begin(each)
	c.all()
}

// leader is the replica that leads now, as far as the replicas say.
func (c *cluster) leader() int {
	c.judge.mu.Lock()
	defer c.judge.mu.Unlock()
	return int(c.judge.leads)
}

// backup returns a replica that does not lead: the i-th.
func (c *cluster) backup(i int) int { return (c.leader() + 1 + i) % c.n }

// kill is host.kill, and remembers it.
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
	c.judge.restarted(protocols.NodeID(replica))
	c.host.restart(replica, wipe)
	delete(c.down, replica)
}

// agree waits until all replicas that are up have executed as much and are in one state.
func (c *cluster) agree() {
	c.wait("all replicas are at one height, in one state", func() bool { return c.judge.agree(c.down) })
}

// end judges the run.
func (c *cluster) end() {
	if c.lies == nil { // a liar may give its vote to some and not to others, who then wait for more to happen
		c.agree()
	}
	for _, v := range c.verdict() {
		c.t.Errorf("%s at node %d: %s", v.Invariant, v.Node, v.Detail)
	}
	c.crowd.mu.Lock()
	defer c.crowd.mu.Unlock()
	require.Empty(c.t, c.crowd.wrong)
	c.judge.mu.Lock()
	defer c.judge.mu.Unlock()
	rep := c.judge.checker.Report()
	require.Equal(c.t, observe.True, rep.Linearizable, "%v", rep.Notes)
	require.NotZero(c.t, c.judge.windows.Checked(), "porcupine saw nothing")
	require.NotZero(c.t, c.judge.bounds, "no lane of a replica declares bounds")
}

// verdict returns what is wrong with the run so far, which is over for the judge.
func (c *cluster) verdict() []protocols.Violation {
	c.judge.mu.Lock()
	defer c.judge.mu.Unlock()
	return c.judge.checker.Finish(c.judge.now())
}

// judge sees everything that happens in a cluster. Its mutex orders what the lanes of real
// hosts tell it at the same time; each of them tells what it did before anybody else hears of
// it, so the order is one that the observers understand.
type judge struct {
	c       *cluster
	mu      sync.Mutex
	now     func() protocols.Time
	checker *observe.Checker
	history *observe.History
	windows *observe.Windows

	leads     protocols.NodeID
	heights   []uint64
	transfers []int
	committed []int
	executed  []int
	views     int
	bounds    int
	apps      [][]*ledger // of the present life, the latest last
	trail     trail
}

// judge is told of the simulator as of sockets.
var (
	_ protocols.SendObserver  = (*judge)(nil)
	_ protocols.BoundObserver = (*judge)(nil)
)

func newJudge(c *cluster) *judge {
	j := &judge{
		c: c, heights: make([]uint64, c.n), transfers: make([]int, c.n), committed: make([]int, c.n), executed: make([]int, c.n), apps: make([][]*ledger, c.n),
		windows: observe.NewWindows(run.KVModel(), 0, 0), trail: make(trail, c.n),
	}
	j.history = observe.NewHistory(observe.HistoryConfig{
		First: crowdFirst, NewApplication: func() protocols.Application { return kv.New(registers) }, Windows: j.windows,
	})
	j.checker = observe.New(observe.Config{
		N: c.n, Correct: func(id protocols.NodeID) bool { return id != stranger && (id != liar || c.lies == nil) }, Finality: c.e.Finality, Restarts: true, History: j.history,
	})
	return j
}

// Observe implements protocols.Observer.
func (j *judge) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.checker.Observe(at, node, ev)
	if !node.IsReplica() {
		return
	}
	j.trail.add(at, node, ev)
	switch ev.Kind {
	case protocols.EventExecuted:
		j.executed[node]++
		j.heights[node] = ev.Index
	case protocols.EventRolledBack:
		j.heights[node] = ev.Index
	case protocols.EventTransfer:
		j.transfers[node]++
		j.heights[node] = ev.Index
	case protocols.EventCommitted:
		j.committed[node]++
	case protocols.EventNewView:
		j.leads = ev.Peer
		j.views++
	}
}

// Sent implements protocols.SendObserver; only the simulator knows when something was sent
// for good.
func (j *judge) Sent(at protocols.Time, node protocols.NodeID, path string, mt *protocols.MessageType, m protocols.WireMessage) {
	j.checker.Sent(at, node, path, mt, m)
}

// Exceeded implements protocols.BoundObserver.
func (j *judge) Exceeded(at protocols.Time, node protocols.NodeID, b protocols.Bound) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.checker.Exceeded(at, node, b)
}

// Finish implements protocols.Observer; cluster.end asks for what was found.
func (j *judge) Finish(protocols.Time) []protocols.Violation { return nil }

// restarted tells of a new life of a replica.
func (j *judge) restarted(node protocols.NodeID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.checker.Restarted(node)
	j.apps[node], j.heights[node] = nil, 0
}

// look asks a lane what it holds.
func (j *judge) look(node protocols.NodeID, b protocols.Bounded, list []protocols.Bound) []protocols.Bound {
	list = b.Bounds(list[:0])
	j.mu.Lock()
	defer j.mu.Unlock()
	j.bounds += len(list)
	for _, x := range list {
		if x.Value > x.Max {
			j.checker.Exceeded(j.now(), node, x)
		}
	}
	return list
}

// agree reports whether the replicas that are up have executed as much and are in one
// state.
func (j *judge) agree(down map[int]bool) bool {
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

// root returns the state root of a replica at its height. A replica may have made
// applications to look at a state that it then refused.
func (j *judge) root(replica int) (protocols.Digest, bool) {
	for _, a := range j.apps[replica] {
		if v, r := a.at(); v == j.heights[replica] {
			return r, true
		}
	}
	return protocols.Digest{}, false
}

// kept is how many applications of one life of a replica are looked at.
const kept = 8

// ledger returns an application for a replica.
func (j *judge) ledger(node protocols.NodeID) protocols.Application {
	a := &ledger{app: kv.New(registers)}
	if !node.IsReplica() {
		return a
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	list := append(j.apps[node], a)
	j.apps[node] = list[max(len(list)-kept, 0):]
	return a
}

// ledger is an application that can be asked from outside.
type ledger struct {
	mu  sync.Mutex
	app *kv.App
}

func (a *ledger) at() (uint64, protocols.Digest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Version(), a.app.Root()
}

func (a *ledger) Apply(op []byte, v protocols.Verify) []byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Apply(op, v)
}

func (a *ledger) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	return a.app.Checks(dst, op)
}

func (a *ledger) Query(q []byte) []byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Query(q)
}

func (a *ledger) Version() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Version()
}

func (a *ledger) Rollback(v uint64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Rollback(v)
}

func (a *ledger) Release(v uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.app.Release(v)
}

func (a *ledger) Snapshot(w io.Writer) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Snapshot(w)
}

func (a *ledger) Restore(r io.Reader) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Restore(r)
}

func (a *ledger) Root() protocols.Digest {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.app.Root()
}

// crowd is the load: clients of which each raises a register of its own by one with each
// operation, by compare-and-swap. If an acknowledged operation were lost, or one executed
// twice, the next would find another value. With shared they use a few registers together,
// and what they see is judged by its history alone.
type crowd struct {
	c      *cluster
	shared bool
	random *rand.Rand

	mu     sync.Mutex
	env    protocols.LoadEnv
	users  []user
	count  int
	unique uint64
	resent int
	wrong  []string
}

// user is one client of the crowd.
type user struct {
	value uint64 // of its register
	left  int    // operations that it still has to begin
	open  []byte // the operation under way
	id    uint64
	doubt bool // whether the last raise of an earlier life took effect is not known
}

var _ protocols.Restarter = (*crowd)(nil)

// raise lets every client do so many operations more.
func (l *crowd) raise(each int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.users == nil {
		l.users = make([]user, l.c.clients)
	}
	for i := range l.users {
		l.users[i].left += each
	}
}

func (l *crowd) answered() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count
}

// again is how often something was sent again.
func (l *crowd) again() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.resent
}

func (l *crowd) idle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.users {
		if l.users[i].left > 0 || l.users[i].open != nil {
			return false
		}
	}
	return true
}

// draw returns a number below n, from the seed of the behaviour.
func (l *crowd) draw(n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.random.IntN(n)
}

// Start implements protocols.Load.
func (l *crowd) Start(env protocols.LoadEnv, clients int) {
	l.mu.Lock()
	l.env = env
	l.mu.Unlock()
	l.raise(0)
	l.Wake(env.Now())
}

// Restarted implements protocols.Restarter.
func (l *crowd) Restarted() error {
	l.mu.Lock()
	for i := range l.users {
		u := &l.users[i]
		if u.open != nil {
			u.open, u.doubt = nil, true
			u.left++
		}
	}
	l.mu.Unlock()
	l.c.judge.mu.Lock()
	for i := range l.c.clients {
		l.c.judge.history.Restarted(crowdFirst + protocols.NodeID(i))
	}
	l.c.judge.mu.Unlock()
	l.Wake(l.env.Now())
	return nil
}

// Wake implements protocols.Load.
func (l *crowd) Wake(protocols.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.users {
		l.next(i)
	}
}

// next begins an operation of a client that has none.
func (l *crowd) next(i int) {
	u := &l.users[i]
	if u.open != nil || u.left == 0 {
		return
	}
	u.left--
	u.id++
	in := kv.Input{Kind: kv.CAS, Key: uint32(i), Expected: u.value, Value: u.value + 1}
	if l.shared {
		l.unique++
		in = kv.Input{Kind: kv.Kind(1 + l.random.IntN(3)), Key: uint32(l.random.IntN(3)), Value: l.unique}
		if in.Kind == kv.CAS {
			in.Expected = uint64(l.random.IntN(int(l.unique) + 1))
		}
	}
	u.open = in.Append(nil)
	j := l.c.judge
	j.mu.Lock()
	j.history.Invoked(j.now(), crowdFirst+protocols.NodeID(i), u.id, u.open)
	j.mu.Unlock()
	l.env.Invoke(i, u.id, u.open)
}

// Completed implements protocols.Load.
func (l *crowd) Completed(i int, c protocols.Completion) {
	j := l.c.judge
	j.mu.Lock()
	j.history.Completed(j.now(), crowdFirst+protocols.NodeID(i), c.ID, c.Result)
	j.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	u := &l.users[i]
	in, out, err := kv.Decode(u.open, c.Result)
	late := u.doubt && out.Status == kv.Mismatch && out.Previous == u.value+1
	if err != nil || c.ID != u.id || !l.shared && !late && (out.Status != kv.OK || out.Previous != in.Expected) {
		l.wrong = append(l.wrong, fmt.Sprintf("client %d asks for %+v and is told %+v, %v", i, in, out, err))
	}
	u.open, u.doubt = nil, false
	u.value++
	l.count++
	l.resent += c.Retransmissions
	l.next(i)
}

// junk is a client that sends every message type of the protocol to every replica, empty and
// with every lie that the type declares, under its own name.
type junk struct {
	cfg   *protocols.Config
	table *protocols.MessageTable
	seed  uint64
	env   protocols.Env
}

func (x *junk) Start(env protocols.Env, _ protocols.Boot) { x.env = env }

func (x *junk) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {}

func (x *junk) Timeout(protocols.Timer) {}

// Invoke implements protocols.Client.
func (x *junk) Invoke(id uint64, _ []byte) {
	r := rand.New(rand.NewPCG(x.seed, 2))
	for _, mt := range x.table.Types() {
		if mt.Record {
			continue
		}
		m := mt.New()
		x.env.Multicast(x.cfg.Replicas, m)
		for _, lie := range mt.Mutations {
			x.env.Multicast(x.cfg.Replicas, lie.Apply(mt.New(), r))
		}
	}
	x.env.Complete(protocols.Completion{ID: id})
}

// rant is the load of the stranger.
type rant struct {
	mu   sync.Mutex
	env  protocols.LoadEnv
	id   uint64
	left int
}

func (r *rant) Start(env protocols.LoadEnv, _ int) {
	r.mu.Lock()
	r.env = env
	r.mu.Unlock()
	r.Wake(env.Now())
}

func (r *rant) Wake(protocols.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.left > 0 {
		r.left--
		r.id++
		r.env.Invoke(0, r.id, nil)
	}
}

func (r *rant) Completed(int, protocols.Completion) { r.Wake(0) }

// ownName returns the name that an option has in the protocol that it belongs to: a Backup puts that of
// its inner protocol in front.
func ownName(option string) string { return strings.TrimPrefix(option, "pbft_") }
