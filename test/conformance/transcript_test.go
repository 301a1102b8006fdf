// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
)

// TestTranscripts checks that nodes behave identically on all hosts. It runs the scripts in testdata on every host that
// the protocol declares, one message at a time, and compares each transcript with the stored one. -rewrite stores the
// first host's transcript.
//
// A line "0>1 TYPE {...}" is a delivered message with its non-zero fields. Digests are numbered d1, d2, ... in order of
// appearance, and authenticators are omitted. Indented lines are a node's actions: sent messages, log records, events
// and client results. "pass" shows which timers fire.
//
//	cluster protocol=pbft clients=2 [option=value ...]
//	put client=0 key=1 value=5, get client=0 key=1
//	run [max=10] [order=oldest|newest|SEED] [from=(0)] [to=(1,c0)] [type=(COMMIT)] [but-from=(0)] [but-type=...]
//	drop [from=...] [to=...] [type=...]     discard pending messages
//	pass for=100ms                          fire timers, but deliver no messages
func TestTranscripts(t *testing.T) {
	for _, h := range []struct {
		name  string
		needs protocols.Hosts
		on    func(*scriptRun) driver
	}{{"simulator", protocols.OnSimulator, newSimDriver}, {"tcp", protocols.OnTCP, newTCPDriver}} {
		t.Run(h.name, func(t *testing.T) {
			if testing.Short() && h.needs == protocols.OnSimulator {
				t.Skip("a short run looks for data races, and a simulation is one goroutine")
			}
			datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
				p := &scriptRun{t: t, newDriver: h.on, requiredHosts: h.needs}
				datadriven.RunTest(t, path, p.runCommand)
			})
		})
	}
}

// driver is a host on which the script controls message delivery and time.
type driver interface {
	// start starts all nodes.
	start()
	// takeNewMessages returns the messages that have become pending since the last call.
	takeNewMessages() []*heldMessage
	// deliver delivers a message and waits until all nodes are idle. drop discards a message.
	deliver(w *heldMessage)
	drop(w *heldMessage)
	// invoke starts an operation at a client.
	invoke(client int, id uint64, op []byte)
	// advance moves the clock forward by d.
	advance(d time.Duration)
}

// heldMessage is a message that awaits delivery.
type heldMessage struct {
	from, to protocols.NodeID
	mt       *protocols.MessageType
	m        protocols.Message
	handle   any // the driver's reference to the message
}

// deliveryGap is the time between two deliveries.
const deliveryGap = time.Microsecond

// scriptRun executes a script.
type scriptRun struct {
	t             *testing.T
	newDriver     func(*scriptRun) driver
	requiredHosts protocols.Hosts
	entry         *protocols.Entry
	n             int
	clients       int
	options       protocols.Options
	driver        driver
	pending       []*heldMessage // oldest first
	ops           uint64

	mu            sync.Mutex
	entries       []transcriptEntry
	digestNumbers map[protocols.Digest]int
}

// transcriptEntry records an action of a node. Its message is formatted only after the entries have been sorted.
type transcriptEntry struct {
	node protocols.NodeID
	text string
	m    any
}

func (p *scriptRun) addEntry(node protocols.NodeID, text string, m any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.entries = append(p.entries, transcriptEntry{node, text, m})
}

// flush writes the entries since the last flush, grouped by node, because simultaneous actions of different nodes have
// no defined order.
func (p *scriptRun) flush(out *strings.Builder) {
	p.mu.Lock()
	defer p.mu.Unlock()
	slices.SortStableFunc(p.entries, func(a, b transcriptEntry) int { return cmp.Compare(a.node, b.node) })
	for _, x := range p.entries {
		fmt.Fprintf(out, "    %s %s", formatID(x.node), x.text)
		if x.m != nil {
			out.WriteString(" " + p.format(reflect.ValueOf(x.m)))
		}
		out.WriteByte('\n')
	}
	p.entries = p.entries[:0]
}

func formatID(n protocols.NodeID) string {
	if n.IsClient() {
		return "c" + strconv.Itoa(int(n-protocols.FirstClient))
	}
	return strconv.Itoa(int(n))
}

func formatIDs(group []protocols.NodeID) string {
	var list []string
	for _, n := range group {
		list = append(list, formatID(n))
	}
	return strings.Join(list, ",")
}

// format renders a value for the transcript. For structs, it includes only the exported, non-zero fields.
func (p *scriptRun) format(v reflect.Value) string {
	switch x := v.Interface().(type) {
	case protocols.Digest:
		n, ok := p.digestNumbers[x]
		if !ok {
			n = len(p.digestNumbers) + 1
			p.digestNumbers[x] = n
		}
		return "d" + strconv.Itoa(n)
	case protocols.NodeID:
		return formatID(x)
	case []byte:
		if len(x) >= 1024 { // padding
			return strconv.Itoa(len(x)) + "B"
		}
		return hex.EncodeToString(x)
	case protocols.EventKind:
		return x.String()
	}
	switch v.Kind() {
	case reflect.Pointer:
		return p.format(v.Elem())
	case reflect.Struct:
		var list []string
		for i := range v.NumField() {
			f := v.Type().Field(i)
			// Omit authenticators, because they depend on the host.
			empty := v.Field(i).IsZero() || v.Field(i).Kind() == reflect.Slice && v.Field(i).Len() == 0
			if !f.IsExported() || empty || f.Name == "Auth" || f.Name == "Signature" || f.Name == "Proof" {
				continue
			}
			if text := p.format(v.Field(i)); text != "{}" { // a decoder makes empty slices where the sender had none
				list = append(list, f.Name+"="+text)
			}
		}
		return "{" + strings.Join(list, " ") + "}"
	case reflect.Slice, reflect.Array:
		var list []string
		for i := range v.Len() {
			list = append(list, p.format(v.Index(i)))
		}
		return "[" + strings.Join(list, " ") + "]"
	default:
		return fmt.Sprint(v.Interface())
	}
}

func (p *scriptRun) config(self protocols.NodeID) *protocols.Config {
	return &protocols.Config{
		Cluster: 7, Self: self, N: p.n, F: 1, Replicas: protocols.Replicas(p.n), Options: p.options,
		NewApplication: func() protocols.Application { return kv.New(registerCount) },
	}
}

func (p *scriptRun) runCommand(t *testing.T, d *datadriven.TestData) string {
	var out strings.Builder
	number := func(name string) (v int) {
		d.ScanArgs(t, name, &v)
		return v
	}
	switch d.Cmd {
	case "cluster":
		p.startCluster(d)
	case "put", "get":
		in := kv.Input{Kind: kv.Get, Key: uint32(number("key"))}
		if d.Cmd == "put" {
			in.Kind, in.Value = kv.Put, uint64(number("value"))
		}
		p.ops++
		p.driver.invoke(number("client"), p.ops, in.Append(nil))
	case "run":
		p.run(d, &out)
	case "drop":
		lost, order := make(map[string]int), []string(nil)
		p.pending = slices.DeleteFunc(p.pending, func(w *heldMessage) bool {
			if !p.matches(d, w) {
				return false
			}
			what := fmt.Sprintf("%s>%s %s", formatID(w.from), formatID(w.to), w.mt.Name)
			if lost[what]++; lost[what] == 1 {
				order = append(order, what)
			}
			p.driver.drop(w)
			return true
		})
		for _, what := range order {
			fmt.Fprintf(&out, "%s is lost", what)
			if n := lost[what]; n > 1 {
				fmt.Fprintf(&out, ", %d times", n)
			}
			out.WriteByte('\n')
		}
	case "pass":
		span, err := time.ParseDuration(d.CmdArgs[0].Vals[0])
		require.NoError(t, err, d.Pos)
		p.driver.advance(span)
	default:
		t.Fatalf("%s: unknown command %q; allowed are cluster, put, get, run, drop and pass", d.Pos, d.Cmd)
	}
	p.flush(&out)
	p.pending = append(p.pending, p.driver.takeNewMessages()...)
	if d.Cmd == "run" {
		fmt.Fprintf(&out, "%d messages wait\n", len(p.pending))
	}
	return out.String()
}

// startCluster starts a cluster.
func (p *scriptRun) startCluster(d *datadriven.TestData) {
	set := make(map[string]int64)
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "protocol":
			var err error
			p.entry, err = run.Catalog().Registry.Lookup(a.Vals[0])
			require.NoError(p.t, err, d.Pos)
		case "clients":
			d.ScanArgs(p.t, "clients", &p.clients)
		default:
			v, err := strconv.ParseInt(a.Vals[0], 10, 64)
			require.NoError(p.t, err, d.Pos)
			set[a.Key] = v
		}
	}
	if p.entry.Hosts&p.requiredHosts == 0 {
		p.t.Skipf("%s does not declare this host", p.entry.Name)
	}
	var err error
	p.options, err = protocols.ResolveOptions(p.entry.Options, set)
	require.NoError(p.t, err, d.Pos)
	p.n, p.digestNumbers = p.entry.Replicas(1), make(map[protocols.Digest]int)
	p.driver = p.newDriver(p)
	p.driver.start()
}

// run delivers pending messages one at a time.
func (p *scriptRun) run(d *datadriven.TestData, out *strings.Builder) {
	limit, order := 10_000, "oldest"
	if d.HasArg("max") {
		d.ScanArgs(p.t, "max", &limit)
	}
	if d.HasArg("order") {
		d.ScanArgs(p.t, "order", &order)
	}
	var random *rand.Rand
	if seed, err := strconv.ParseUint(order, 10, 64); err == nil {
		random = rand.New(rand.NewPCG(seed, 0))
	}
	for range limit {
		// Only the oldest message of each connection is eligible, because delivery is FIFO per sender and class.
		type connection struct {
			from, to protocols.NodeID
			class    protocols.Class
		}
		seen := make(map[connection]bool)
		var eligible []int
		for i, w := range p.pending {
			c := connection{processOf(w.from), processOf(w.to), w.mt.Class}
			if !seen[c] && p.matches(d, w) {
				eligible = append(eligible, i)
			}
			seen[c] = true
		}
		if len(eligible) == 0 {
			return
		}
		i := eligible[0]
		switch {
		case random != nil:
			i = eligible[random.IntN(len(eligible))]
		case order == "newest":
			i = eligible[len(eligible)-1]
		}
		w := p.pending[i]
		p.pending = slices.Delete(p.pending, i, i+1)
		p.mu.Lock()
		fmt.Fprintf(out, "%s>%s %s %s\n", formatID(w.from), formatID(w.to), w.mt.Name, p.format(reflect.ValueOf(w.m)))
		p.mu.Unlock()
		p.driver.deliver(w)
		p.flush(out)
		p.pending = append(p.pending, p.driver.takeNewMessages()...)
	}
}

// processOf returns the ID of the process that hosts a node. All clients share one process.
func processOf(n protocols.NodeID) protocols.NodeID {
	if n.IsClient() {
		return protocols.FirstClient
	}
	return n
}

// matches reports whether a message matches the filters of a command.
func (p *scriptRun) matches(d *datadriven.TestData, w *heldMessage) bool {
	for _, a := range d.CmdArgs {
		has := map[string]string{"from": formatID(w.from), "to": formatID(w.to), "type": w.mt.Name}
		key, not := strings.CutPrefix(a.Key, "but-")
		if x, ok := has[key]; ok && slices.Contains(a.Vals, x) == not {
			return false
		}
	}
	return true
}

// recorder adds a node's actions to the transcript. It also gives the node randomness, a wall clock and an incarnation
// number that do not depend on the host. It is installed as the node's adversary.
type recorder struct {
	p    *scriptRun
	self protocols.NodeID // set only for replicas; client IDs count from FirstClient
}

// Env implements protocols.Adversary.
func (s *recorder) Env(_ int, inner protocols.Env) protocols.Env {
	return &recorderEnv{Env: inner, p: s.p, subEnvs: make(map[string]*recorderEnv)}
}

// Node implements protocols.Adversary.
func (s *recorder) Node(lane int, inner protocols.Node) protocols.Node {
	if c, ok := inner.(protocols.Client); ok {
		return &recorderClient{recorderNode{inner, s.p, protocols.FirstClient + protocols.NodeID(lane)}, c}
	}
	return &recorderNode{inner, s.p, s.self}
}

type recorderNode struct {
	protocols.Node
	p    *scriptRun
	self protocols.NodeID
}

func (n *recorderNode) Start(env protocols.Env, boot protocols.Boot) {
	boot.Incarnation = 0
	n.Node.Start(env, boot)
}

func (n *recorderNode) Timeout(t protocols.Timer) {
	n.p.addEntry(n.self, fmt.Sprintf("timer %#x of %q, %d", t.Kind, t.Path, t.Arg), nil)
	n.Node.Timeout(t)
}

type recorderClient struct {
	recorderNode
	client protocols.Client
}

func (n *recorderClient) Invoke(id uint64, op []byte) { n.client.Invoke(id, op) }

type recorderEnv struct {
	protocols.Env
	p       *scriptRun
	rand    *rand.Rand
	subEnvs map[string]*recorderEnv
}

func (e *recorderEnv) Rand() *rand.Rand {
	if e.rand == nil {
		h := fnv.New64a()
		_, _ = h.Write([]byte(e.Path())) // never fails
		e.rand = rand.New(rand.NewPCG(uint64(e.Self()), h.Sum64()))
	}
	return e.rand
}

func (e *recorderEnv) Clock() protocols.Time { return e.Now() }

func (e *recorderEnv) messageName(m protocols.WireMessage) string {
	return e.p.entry.Messages().Lookup(m.Tag()).Name
}

func (e *recorderEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	e.p.addEntry(e.Self(), "sends "+formatID(to)+" "+e.messageName(m), m)
	e.Env.Send(to, m)
}

func (e *recorderEnv) Multicast(to protocols.Group, m protocols.WireMessage) {
	e.p.addEntry(e.Self(), "sends "+formatIDs(to)+" "+e.messageName(m), m)
	e.Env.Multicast(to, m)
}

func (e *recorderEnv) Log(m protocols.WireMessage) {
	e.p.addEntry(e.Self(), "logs "+e.messageName(m), m)
	e.Env.Log(m)
}

func (e *recorderEnv) LogLazily(m protocols.WireMessage) {
	e.p.addEntry(e.Self(), "logs lazily "+e.messageName(m), m)
	e.Env.LogLazily(m)
}

func (e *recorderEnv) Compact(m protocols.WireMessage) {
	e.p.addEntry(e.Self(), "compacts to "+e.messageName(m), m)
	e.Env.Compact(m)
}

func (e *recorderEnv) Emit(ev protocols.Event) {
	own := ev
	own.Kind = 0
	e.p.addEntry(e.Self(), ev.Kind.String(), own)
	e.Env.Emit(ev)
}

func (e *recorderEnv) Complete(c protocols.Completion) {
	e.p.addEntry(e.Self(), "answers", c)
	e.Env.Complete(c)
}

func (e *recorderEnv) Sub(label string) protocols.Env {
	k := e.subEnvs[label]
	if k == nil {
		k = &recorderEnv{Env: e.Env.Sub(label), p: e.p, subEnvs: make(map[string]*recorderEnv)}
		e.subEnvs[label] = k
	}
	return k
}

// scriptedLoad invokes the operations that the script specifies.
type scriptedLoad struct {
	env    protocols.LoadEnv
	client int
	id     uint64
	op     []byte
}

func (l *scriptedLoad) Start(env protocols.LoadEnv, _ int)  { l.env = env }
func (l *scriptedLoad) Wake(protocols.Time)                 { l.env.Invoke(l.client, l.id, l.op) }
func (l *scriptedLoad) Completed(int, protocols.Completion) {}
func (l *scriptedLoad) setNext(client int, id uint64, op []byte) {
	l.client, l.id, l.op = client, id, op
}

// simDriver runs a script in the simulator.
type simDriver struct {
	p            *scriptRun
	sim          *netsim.Sim
	scriptedLoad scriptedLoad
	seen         uint64
}

func newSimDriver(p *scriptRun) driver {
	s := &simDriver{p: p}
	var err error
	s.sim, err = netsim.New(netsim.Config{
		Cluster: 7, Table: p.entry.Messages(), Manual: true, RealCrypto: true,
		Topology: &topology.Topology{Places: []topology.Place{{Name: "here"}}, Paths: [][]topology.Path{{{Floor: 1}}}},
	})
	require.NoError(p.t, err)
	return s
}

func (s *simDriver) start() {
	host := func() netsim.HostID {
		h, err := s.sim.AddHost(netsim.HostSpec{})
		require.NoError(s.p.t, err)
		return h
	}
	for i := range s.p.n {
		self := protocols.NodeID(i)
		_, err := s.sim.AddNode(netsim.NodeSpec{
			ID: self, Host: host(), Adversary: &recorder{s.p, self},
			New: func() []protocols.Node { return s.p.entry.NewReplica(s.p.config(self)) },
		})
		require.NoError(s.p.t, err)
	}
	require.NoError(s.p.t, s.sim.AddClients(netsim.ClientsSpec{
		Host: host(), First: protocols.FirstClient, Count: s.p.clients, Load: &s.scriptedLoad, Outstanding: s.p.entry.Outstanding, Adversary: &recorder{p: s.p},
		New: func(self protocols.NodeID) protocols.Client { return s.p.entry.NewClient(s.p.config(self)) },
	}))
	s.advance(deliveryGap)
}

func (s *simDriver) takeNewMessages() (list []*heldMessage) {
	for _, h := range s.sim.Held() {
		if h.ID > s.seen {
			s.seen = h.ID
			list = append(list, &heldMessage{h.From, h.To, h.Type, h.Message, h.ID})
		}
	}
	slices.SortStableFunc(list, func(a, b *heldMessage) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to), cmp.Compare(a.mt.Class, b.mt.Class))
	})
	return list
}

func (s *simDriver) deliver(w *heldMessage) {
	require.NoError(s.p.t, s.sim.Release(w.handle.(uint64)))
	s.advance(deliveryGap)
}

func (s *simDriver) drop(w *heldMessage) { require.NoError(s.p.t, s.sim.Discard(w.handle.(uint64))) }

func (s *simDriver) invoke(client int, id uint64, op []byte) {
	s.scriptedLoad.setNext(client, id, op)
	s.scriptedLoad.env.WakeAt(s.sim.Now())
	s.advance(deliveryGap)
}

func (s *simDriver) advance(d time.Duration) { require.NoError(s.p.t, s.sim.Run(s.sim.Now().Add(d))) }

// tcpDriver runs a script on real sockets, under a nettcp.Controller.
type tcpDriver struct {
	p            *scriptRun
	ctx          context.Context
	control      *nettcp.Controller
	factory      *tcpHost // provides the hosts' configurations and keys
	hosts        []*nettcp.Host
	scriptedLoad scriptedLoad
}

func newTCPDriver(p *scriptRun) driver {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute) // ends a test that hangs
	p.t.Cleanup(cancel)
	factory := newTCPHost(&cluster{t: p.t, entry: p.entry, n: p.n, clients: p.clients, verifier: new(verifier)}).(*tcpHost)
	return &tcpDriver{p: p, ctx: ctx, control: nettcp.NewController(), factory: factory}
}

func (s *tcpDriver) addHost(self protocols.NodeID, nodes func(h *nettcp.Host) error) {
	cfg := s.factory.config(self)
	cfg.Control, cfg.Observer = s.control, nil
	h, err := nettcp.New(cfg)
	require.NoError(s.p.t, err)
	require.NoError(s.p.t, nodes(h))
	s.hosts = append(s.hosts, h)
}

func (s *tcpDriver) start() {
	for i := range s.p.n {
		self := protocols.NodeID(i)
		s.addHost(self, func(h *nettcp.Host) error {
			return h.AddReplica(nettcp.ReplicaSpec{
				New:       func() []protocols.Node { return s.p.entry.NewReplica(s.p.config(self)) },
				Adversary: &recorder{s.p, self},
			})
		})
	}
	s.addHost(protocols.FirstClient, func(h *nettcp.Host) error {
		return h.AddClients(nettcp.ClientsSpec{
			First: protocols.FirstClient, Count: s.p.clients, Load: &s.scriptedLoad, Outstanding: s.p.entry.Outstanding, Adversary: &recorder{p: s.p}, Seed: 1,
			New: func(self protocols.NodeID) protocols.Client { return s.p.entry.NewClient(s.p.config(self)) },
		})
	})
	for _, h := range s.hosts {
		require.NoError(s.p.t, h.Start())
		cleanup(s.p.t, func() { s.factory.shutDown(h.Stop) })
	}
	for _, h := range s.hosts {
		testenv.Eventually(s.p.t, "the replica is connected", func() bool { return h.Connected() >= s.p.n-1 })
	}
	s.advance(deliveryGap)
}

func (s *tcpDriver) takeNewMessages() (list []*heldMessage) {
	for _, d := range s.control.Take() {
		list = append(list, &heldMessage{d.From, d.To, d.Type, d.Message, d})
	}
	return list
}

func (s *tcpDriver) deliver(w *heldMessage) {
	s.control.Release(w.handle.(*nettcp.Delivery))
	s.advance(deliveryGap)
}

func (s *tcpDriver) drop(*heldMessage) {}

func (s *tcpDriver) invoke(client int, id uint64, op []byte) {
	s.scriptedLoad.setNext(client, id, op)
	s.hosts[s.p.n].Do(protocols.FirstClient, func(env protocols.LoadEnv) { s.scriptedLoad.Wake(env.Now()) })
	s.advance(deliveryGap)
}

func (s *tcpDriver) advance(d time.Duration) {
	require.NoError(s.p.t, s.control.Pass(s.ctx, s.control.Now().Add(d)))
}
