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

// TestTranscripts runs the scripts under testdata on every host that the protocol declares,
// one message at a time, and requires the same transcript of all of them, the one that stands
// there; -rewrite takes what the first host says. So the nodes see the same and do the same,
// whoever hosts them.
//
// A line "0>1 TYPE {...}" is a message that is delivered, with the fields that are not zero;
// "d" is a digest by order of appearance, seals are left out. Indented lines are what happens
// at a node: what it sends, logs and emits, results of clients. "pass" shows which timers fire.
//
//	cluster protocol=pbft clients=2 [option=value ...]
//	put client=0 key=1 value=5, get client=0 key=1
//	run [max=10] [order=oldest|newest|SEED] [from=(0)] [to=(1,c0)] [type=(COMMIT)] [but-from=(0)] [but-type=...]
//	drop [from=...] [to=...] [type=...]              lose what waits
//	pass for=100ms                                   timers fire, messages wait
func TestTranscripts(t *testing.T) {
	for _, h := range []struct {
		name  string
		needs protocols.Hosts
		on    func(*play) stage
	}{{"simulator", protocols.OnSimulator, onSimStage}, {"tcp", protocols.OnTCP, onTCPStage}} {
		t.Run(h.name, func(t *testing.T) {
			if testing.Short() && h.needs == protocols.OnSimulator {
				t.Skip("a short run looks for data races, and a simulation is one goroutine")
			}
			datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
				p := &play{t: t, on: h.on, needs: h.needs}
				datadriven.RunTest(t, path, p.step)
			})
		})
	}
}

// stage is a host on which the play decides what happens next.
type stage interface {
	// start starts everybody.
	start()
	// arrived returns what waits to be delivered and was not returned before.
	arrived() []*waiting
	// deliver delivers a message and waits until everything has come to rest; lose loses one.
	deliver(w *waiting)
	lose(w *waiting)
	// invoke asks a client for an operation.
	invoke(client int, id uint64, op []byte)
	// pass lets so much time go by.
	pass(d time.Duration)
}

// waiting is a message that waits to be delivered.
type waiting struct {
	from, to protocols.NodeID
	mt       *protocols.MessageType
	m        protocols.Message
	place    any // what the stage calls it
}

// instant is how far apart two deliveries are.
const instant = time.Microsecond

// play follows a script.
type play struct {
	t       *testing.T
	on      func(*play) stage
	needs   protocols.Hosts
	e       *protocols.Entry
	n       int
	clients int
	options protocols.Options
	stage   stage
	pending []*waiting // oldest first
	ops     uint64

	mu    sync.Mutex
	notes []note
	names map[protocols.Digest]int
}

// note is something that happened at a node. Messages are written out when it is clear in
// which order.
type note struct {
	node protocols.NodeID
	text string
	m    any
}

func (p *play) note(node protocols.NodeID, text string, m any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.notes = append(p.notes, note{node, text, m})
}

// flush writes what happened since the last time, node by node: what happens at different
// nodes in one instant has no order.
func (p *play) flush(out *strings.Builder) {
	p.mu.Lock()
	defer p.mu.Unlock()
	slices.SortStableFunc(p.notes, func(a, b note) int { return cmp.Compare(a.node, b.node) })
	for _, x := range p.notes {
		fmt.Fprintf(out, "    %s %s", id(x.node), x.text)
		if x.m != nil {
			out.WriteString(" " + p.show(reflect.ValueOf(x.m)))
		}
		out.WriteByte('\n')
	}
	p.notes = p.notes[:0]
}

func id(n protocols.NodeID) string {
	if n.IsClient() {
		return "c" + strconv.Itoa(int(n-protocols.FirstClient))
	}
	return strconv.Itoa(int(n))
}

func ids(group []protocols.NodeID) string {
	var list []string
	for _, n := range group {
		list = append(list, id(n))
	}
	return strings.Join(list, ",")
}

// show writes a value: of structs the exported fields that are not zero.
func (p *play) show(v reflect.Value) string {
	switch x := v.Interface().(type) {
	case protocols.Digest:
		n, ok := p.names[x]
		if !ok {
			n = len(p.names) + 1
			p.names[x] = n
		}
		return "d" + strconv.Itoa(n)
	case protocols.NodeID:
		return id(x)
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
		return p.show(v.Elem())
	case reflect.Struct:
		var list []string
		for i := range v.NumField() {
			f := v.Type().Field(i)
			// Who vouches for a message, and how, is the host's business.
			empty := v.Field(i).IsZero() || v.Field(i).Kind() == reflect.Slice && v.Field(i).Len() == 0
			if !f.IsExported() || empty || f.Name == "Auth" || f.Name == "Signature" || f.Name == "Proof" {
				continue
			}
			if text := p.show(v.Field(i)); text != "{}" { // a decoder makes empty slices where the sender had none
				list = append(list, f.Name+"="+text)
			}
		}
		return "{" + strings.Join(list, " ") + "}"
	case reflect.Slice, reflect.Array:
		var list []string
		for i := range v.Len() {
			list = append(list, p.show(v.Index(i)))
		}
		return "[" + strings.Join(list, " ") + "]"
	default:
		return fmt.Sprint(v.Interface())
	}
}

func (p *play) config(self protocols.NodeID) *protocols.Config {
	return &protocols.Config{
		Cluster: 7, Self: self, N: p.n, F: 1, Replicas: protocols.Replicas(p.n), Options: p.options,
		NewApplication: func() protocols.Application { return kv.New(registers) },
	}
}

func (p *play) step(t *testing.T, d *datadriven.TestData) string {
	var out strings.Builder
	number := func(name string) (v int) {
		d.ScanArgs(t, name, &v)
		return v
	}
	switch d.Cmd {
	case "cluster":
		p.begin(d)
	case "put", "get":
		in := kv.Input{Kind: kv.Get, Key: uint32(number("key"))}
		if d.Cmd == "put" {
			in.Kind, in.Value = kv.Put, uint64(number("value"))
		}
		p.ops++
		p.stage.invoke(number("client"), p.ops, in.Append(nil))
	case "run":
		p.run(d, &out)
	case "drop":
		lost, order := make(map[string]int), []string(nil)
		p.pending = slices.DeleteFunc(p.pending, func(w *waiting) bool {
			if !p.chosen(d, w) {
				return false
			}
			what := fmt.Sprintf("%s>%s %s", id(w.from), id(w.to), w.mt.Name)
			if lost[what]++; lost[what] == 1 {
				order = append(order, what)
			}
			p.stage.lose(w)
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
		p.stage.pass(span)
	default:
		t.Fatalf("%s: unknown command %q; allowed are cluster, put, get, run, drop and pass", d.Pos, d.Cmd)
	}
	p.flush(&out)
	p.pending = append(p.pending, p.stage.arrived()...)
	if d.Cmd == "run" {
		fmt.Fprintf(&out, "%d messages wait\n", len(p.pending))
	}
	return out.String()
}

// begin starts a cluster.
func (p *play) begin(d *datadriven.TestData) {
	set := make(map[string]int64)
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "protocol":
			var err error
			p.e, err = run.Catalog().Registry.Lookup(a.Vals[0])
			require.NoError(p.t, err, d.Pos)
		case "clients":
			d.ScanArgs(p.t, "clients", &p.clients)
		default:
			v, err := strconv.ParseInt(a.Vals[0], 10, 64)
			require.NoError(p.t, err, d.Pos)
			set[a.Key] = v
		}
	}
	if p.e.Hosts&p.needs == 0 {
		p.t.Skipf("%s does not declare this host", p.e.Name)
	}
	var err error
	p.options, err = protocols.ResolveOptions(p.e.Options, set)
	require.NoError(p.t, err, d.Pos)
	p.n, p.names = p.e.Replicas(1), make(map[protocols.Digest]int)
	p.stage = p.on(p)
	p.stage.start()
}

// run delivers messages one after the other.
func (p *play) run(d *datadriven.TestData, out *strings.Builder) {
	most, order := 10_000, "oldest"
	if d.HasArg("max") {
		d.ScanArgs(p.t, "max", &most)
	}
	if d.HasArg("order") {
		d.ScanArgs(p.t, "order", &order)
	}
	var random *rand.Rand
	if seed, err := strconv.ParseUint(order, 10, 64); err == nil {
		random = rand.New(rand.NewPCG(seed, 0))
	}
	for range most {
		// Of each connection only the first may go: order holds per sender and class.
		type connection struct {
			from, to protocols.NodeID
			class    protocols.Class
		}
		seen := make(map[connection]bool)
		var may []int
		for i, w := range p.pending {
			c := connection{process(w.from), process(w.to), w.mt.Class}
			if !seen[c] && p.chosen(d, w) {
				may = append(may, i)
			}
			seen[c] = true
		}
		if len(may) == 0 {
			return
		}
		i := may[0]
		switch {
		case random != nil:
			i = may[random.IntN(len(may))]
		case order == "newest":
			i = may[len(may)-1]
		}
		w := p.pending[i]
		p.pending = slices.Delete(p.pending, i, i+1)
		p.mu.Lock()
		fmt.Fprintf(out, "%s>%s %s %s\n", id(w.from), id(w.to), w.mt.Name, p.show(reflect.ValueOf(w.m)))
		p.mu.Unlock()
		p.stage.deliver(w)
		p.flush(out)
		p.pending = append(p.pending, p.stage.arrived()...)
	}
}

// process names the process of a node.
func process(n protocols.NodeID) protocols.NodeID {
	if n.IsClient() {
		return protocols.FirstClient
	}
	return n
}

// chosen reports whether the arguments of a command speak of a message.
func (p *play) chosen(d *datadriven.TestData, w *waiting) bool {
	for _, a := range d.CmdArgs {
		has := map[string]string{"from": id(w.from), "to": id(w.to), "type": w.mt.Name}
		key, not := strings.CutPrefix(a.Key, "but-")
		if x, ok := has[key]; ok && slices.Contains(a.Vals, x) == not {
			return false
		}
	}
	return true
}

// scribe writes down what a node does, and gives it randomness, wall clock and a past that do
// not depend on the host. It stands where adversaries stand.
type scribe struct {
	p    *play
	self protocols.NodeID // of a replica; clients follow FirstClient
}

// Env implements protocols.Adversary.
func (s *scribe) Env(_ int, inner protocols.Env) protocols.Env {
	return &scribeEnv{Env: inner, p: s.p, subs: make(map[string]*scribeEnv)}
}

// Node implements protocols.Adversary.
func (s *scribe) Node(lane int, inner protocols.Node) protocols.Node {
	if c, ok := inner.(protocols.Client); ok {
		return &scribeClient{scribeNode{inner, s.p, protocols.FirstClient + protocols.NodeID(lane)}, c}
	}
	return &scribeNode{inner, s.p, s.self}
}

type scribeNode struct {
	protocols.Node
	p    *play
	self protocols.NodeID
}

func (n *scribeNode) Start(env protocols.Env, boot protocols.Boot) {
	boot.Incarnation = 0
	n.Node.Start(env, boot)
}

func (n *scribeNode) Timeout(t protocols.Timer) {
	n.p.note(n.self, fmt.Sprintf("timer %#x of %q, %d", t.Kind, t.Path, t.Arg), nil)
	n.Node.Timeout(t)
}

type scribeClient struct {
	scribeNode
	client protocols.Client
}

func (n *scribeClient) Invoke(id uint64, op []byte) { n.client.Invoke(id, op) }

type scribeEnv struct {
	protocols.Env
	p    *play
	rand *rand.Rand
	subs map[string]*scribeEnv
}

func (e *scribeEnv) Rand() *rand.Rand {
	if e.rand == nil {
		h := fnv.New64a()
		_, _ = h.Write([]byte(e.Path())) // never fails
		e.rand = rand.New(rand.NewPCG(uint64(e.Self()), h.Sum64()))
	}
	return e.rand
}

func (e *scribeEnv) Clock() protocols.Time { return e.Now() }

func (e *scribeEnv) name(m protocols.WireMessage) string {
	return e.p.e.Messages().Lookup(m.Tag()).Name
}

func (e *scribeEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	e.p.note(e.Self(), "sends "+id(to)+" "+e.name(m), m)
	e.Env.Send(to, m)
}

func (e *scribeEnv) Multicast(to protocols.Group, m protocols.WireMessage) {
	e.p.note(e.Self(), "sends "+ids(to)+" "+e.name(m), m)
	e.Env.Multicast(to, m)
}

func (e *scribeEnv) Log(m protocols.WireMessage) {
	e.p.note(e.Self(), "logs "+e.name(m), m)
	e.Env.Log(m)
}

func (e *scribeEnv) LogLazily(m protocols.WireMessage) {
	e.p.note(e.Self(), "logs lazily "+e.name(m), m)
	e.Env.LogLazily(m)
}

func (e *scribeEnv) Compact(m protocols.WireMessage) {
	e.p.note(e.Self(), "compacts to "+e.name(m), m)
	e.Env.Compact(m)
}

func (e *scribeEnv) Emit(ev protocols.Event) {
	own := ev
	own.Kind = 0
	e.p.note(e.Self(), ev.Kind.String(), own)
	e.Env.Emit(ev)
}

func (e *scribeEnv) Complete(c protocols.Completion) {
	e.p.note(e.Self(), "answers", c)
	e.Env.Complete(c)
}

func (e *scribeEnv) Sub(label string) protocols.Env {
	k := e.subs[label]
	if k == nil {
		k = &scribeEnv{Env: e.Env.Sub(label), p: e.p, subs: make(map[string]*scribeEnv)}
		e.subs[label] = k
	}
	return k
}

// prompt is a load that asks for what the script says.
type prompt struct {
	env    protocols.LoadEnv
	client int
	id     uint64
	op     []byte
}

func (l *prompt) Start(env protocols.LoadEnv, _ int)   { l.env = env }
func (l *prompt) Wake(protocols.Time)                  { l.env.Invoke(l.client, l.id, l.op) }
func (l *prompt) Completed(int, protocols.Completion)  {}
func (l *prompt) ask(client int, id uint64, op []byte) { l.client, l.id, l.op = client, id, op }

// simStage is the simulator.
type simStage struct {
	p      *play
	sim    *netsim.Sim
	prompt prompt
	seen   uint64
}

func onSimStage(p *play) stage {
	s := &simStage{p: p}
	var err error
	s.sim, err = netsim.New(netsim.Config{
		Cluster: 7, Table: p.e.Messages(), Manual: true, RealCrypto: true,
		Topology: &topology.Topology{Places: []topology.Place{{Name: "here"}}, Paths: [][]topology.Path{{{Floor: 1}}}},
	})
	require.NoError(p.t, err)
	return s
}

func (s *simStage) start() {
	host := func() netsim.HostID {
		h, err := s.sim.AddHost(netsim.HostSpec{})
		require.NoError(s.p.t, err)
		return h
	}
	for i := range s.p.n {
		self := protocols.NodeID(i)
		_, err := s.sim.AddNode(netsim.NodeSpec{
			ID: self, Host: host(), Adversary: &scribe{s.p, self},
			New: func() []protocols.Node { return s.p.e.NewReplica(s.p.config(self)) },
		})
		require.NoError(s.p.t, err)
	}
	require.NoError(s.p.t, s.sim.AddClients(netsim.ClientsSpec{
		Host: host(), First: protocols.FirstClient, Count: s.p.clients, Load: &s.prompt, Outstanding: s.p.e.Outstanding, Adversary: &scribe{p: s.p},
		New: func(self protocols.NodeID) protocols.Client { return s.p.e.NewClient(s.p.config(self)) },
	}))
	s.pass(instant)
}

func (s *simStage) arrived() (list []*waiting) {
	for _, h := range s.sim.Held() {
		if h.ID > s.seen {
			s.seen = h.ID
			list = append(list, &waiting{h.From, h.To, h.Type, h.Message, h.ID})
		}
	}
	slices.SortStableFunc(list, func(a, b *waiting) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to), cmp.Compare(a.mt.Class, b.mt.Class))
	})
	return list
}

func (s *simStage) deliver(w *waiting) {
	require.NoError(s.p.t, s.sim.Release(w.place.(uint64)))
	s.pass(instant)
}

func (s *simStage) lose(w *waiting) { require.NoError(s.p.t, s.sim.Discard(w.place.(uint64))) }

func (s *simStage) invoke(client int, id uint64, op []byte) {
	s.prompt.ask(client, id, op)
	s.prompt.env.WakeAt(s.sim.Now())
	s.pass(instant)
}

func (s *simStage) pass(d time.Duration) { require.NoError(s.p.t, s.sim.Run(s.sim.Now().Add(d))) }

// tcpStage is real sockets under a controller.
type tcpStage struct {
	p       *play
	ctx     context.Context
	control *nettcp.Controller
	keys    *tcpHost // knows how to make hosts
	hosts   []*nettcp.Host
	prompt  prompt
}

func onTCPStage(p *play) stage {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute) // for what hangs
	p.t.Cleanup(cancel)
	keys := onTCP(&cluster{t: p.t, e: p.e, n: p.n, clients: p.clients, judge: new(judge)}).(*tcpHost)
	return &tcpStage{p: p, ctx: ctx, control: nettcp.NewController(), keys: keys}
}

func (s *tcpStage) add(self protocols.NodeID, nodes func(h *nettcp.Host) error) {
	cfg := s.keys.config(self)
	cfg.Control, cfg.Observer = s.control, nil
	h, err := nettcp.New(cfg)
	require.NoError(s.p.t, err)
	require.NoError(s.p.t, nodes(h))
	s.hosts = append(s.hosts, h)
}

func (s *tcpStage) start() {
	for i := range s.p.n {
		self := protocols.NodeID(i)
		s.add(self, func(h *nettcp.Host) error {
			return h.AddReplica(nettcp.ReplicaSpec{
				New:       func() []protocols.Node { return s.p.e.NewReplica(s.p.config(self)) },
				Adversary: &scribe{s.p, self},
			})
		})
	}
	s.add(protocols.FirstClient, func(h *nettcp.Host) error {
		return h.AddClients(nettcp.ClientsSpec{
			First: protocols.FirstClient, Count: s.p.clients, Load: &s.prompt, Outstanding: s.p.e.Outstanding, Adversary: &scribe{p: s.p}, Seed: 1,
			New: func(self protocols.NodeID) protocols.Client { return s.p.e.NewClient(s.p.config(self)) },
		})
	})
	for _, h := range s.hosts {
		require.NoError(s.p.t, h.Start())
		cleanup(s.p.t, func() { s.keys.ended(h.Stop) })
	}
	for _, h := range s.hosts {
		testenv.Eventually(s.p.t, "the replica is connected", func() bool { return h.Connected() >= s.p.n-1 })
	}
	s.pass(instant)
}

func (s *tcpStage) arrived() (list []*waiting) {
	for _, d := range s.control.Take() {
		list = append(list, &waiting{d.From, d.To, d.Type, d.Message, d})
	}
	return list
}

func (s *tcpStage) deliver(w *waiting) {
	s.control.Release(w.place.(*nettcp.Delivery))
	s.pass(instant)
}

func (s *tcpStage) lose(*waiting) {}

func (s *tcpStage) invoke(client int, id uint64, op []byte) {
	s.prompt.ask(client, id, op)
	s.hosts[s.p.n].Do(protocols.FirstClient, func(env protocols.LoadEnv) { s.prompt.Wake(env.Now()) })
	s.pass(instant)
}

func (s *tcpStage) pass(d time.Duration) {
	require.NoError(s.p.t, s.control.Pass(s.ctx, s.control.Now().Add(d)))
}
