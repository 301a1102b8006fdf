// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

// scriptedCluster is a cluster whose network and timers the test controls: messages are delivered and timers fire only
// on request. Correct replicas run the real orderer and shell. Byzantine replicas run no code; the test sends their
// messages.
type scriptedCluster struct {
	bounds    []protocols.Bound // reused by requireWithinBounds
	t         testing.TB
	n, f      int
	now       protocols.Time
	replicas  []*scriptedReplica
	queue     []packet
	drop      func(p packet) bool // if set, selects the messages that the network loses
	digests   map[protocols.Digest]int
	table     *protocols.MessageTable
	options   map[string]int64
	configure func(*OrdererConfig)
	newApp    func() protocols.Application // defaults to the micro application

	transcript strings.Builder
	// pendingLines holds the entries that are not yet written to the transcript. Entries with equal text are merged.
	pendingLines []transcriptLine
}

type transcriptLine struct {
	nodes []protocols.NodeID
	text  string
}

type packet struct {
	from, to protocols.NodeID
	path     string
	msg      protocols.WireMessage
}

type scriptedReplica struct {
	cluster         *scriptedCluster
	id              protocols.NodeID
	incarnation     uint32
	replica         *smr.Replica // nil if Byzantine or crashed
	orderer         *Orderer
	records         []protocols.Record
	onLog           func() // if set, called after every change to records
	timers          []pendingTimer
	lastTimerID     protocols.TimerID
	executed        []protocols.RequestKey
	decidedDigests  []protocols.Digest  // decided digests, indexed by slot-1
	inbox           []packet            // messages received while Byzantine or crashed
	viewChangeTimes []protocols.Time    // start times of its view changes
	startupError    string              // why the replica rejected its log at startup
	pendingChecks   []uint64            // ids of unanswered Env.Check calls
	postedMessages  []protocols.Message // messages passed to Env.Post, which the script never delivers
	rejoinCount     int                 // number of protocols.NoteRecovered events
}

type pendingTimer struct {
	at    protocols.Time
	timer protocols.Timer
}

// newScript starts a cluster in which the listed replicas are Byzantine.
func newScript(t testing.TB, n, f int, options map[string]int64, byzantine ...protocols.NodeID) *scriptedCluster {
	s := &scriptedCluster{t: t, n: n, f: f, digests: make(map[protocols.Digest]int), table: Messages(), options: map[string]int64{
		"block": 0, "checkpoint": 4, "batch_max": 1,
	}}
	for k, v := range options {
		s.options[k] = v
	}
	for i := range n {
		a := &scriptedReplica{cluster: s, id: protocols.NodeID(i)}
		s.replicas = append(s.replicas, a)
		if !slices.Contains(byzantine, a.id) {
			a.start(protocols.Fresh)
		}
	}
	return s
}

func (s *scriptedCluster) orderer(id protocols.NodeID) *Orderer { return s.replicas[id].orderer }

func (a *scriptedReplica) start(kind protocols.BootKind) {
	options, err := protocols.ResolveOptions(Protocol().Options, a.cluster.options)
	require.NoError(a.cluster.t, err)
	c := &protocols.Config{
		Cluster: 7, Self: a.id, N: a.cluster.n, F: a.cluster.f, Replicas: protocols.Replicas(a.cluster.n), Options: options,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) },
	}
	if a.cluster.newApp != nil {
		c.NewApplication = a.cluster.newApp
	}
	oc := Configure(c)
	if a.cluster.configure != nil {
		a.cluster.configure(&oc)
	}
	if kind == protocols.Wiped {
		a.records = nil
	}
	if kind != protocols.Fresh {
		a.incarnation++
	}
	a.executed, a.decidedDigests, a.timers, a.pendingChecks = nil, nil, nil, nil
	a.orderer = NewOrderer(oc)
	a.replica = smr.NewReplica(c, a.orderer, replicaOptions(c, oc))
	a.replica.Start(&scriptEnv{replica: a}, protocols.Boot{Kind: kind, Incarnation: a.incarnation, Records: slices.Clone(a.records)})
}

// crash stops replicas. Messages that they have already sent stay in transit.
func (s *scriptedCluster) crash(ids ...protocols.NodeID) {
	for _, id := range ids {
		s.replicas[id].replica, s.replicas[id].orderer = nil, nil
	}
}

func (s *scriptedCluster) restart(kind protocols.BootKind, ids ...protocols.NodeID) {
	for _, id := range ids {
		s.replicas[id].start(kind)
	}
	s.flushTranscript()
}

// request returns a client request whose MACs are valid except at the replicas in bad.
func request(client int, timestamp uint64, n int, bad ...protocols.NodeID) *protocols.Request {
	r := &protocols.Request{Client: protocols.FirstClient + protocols.NodeID(client), Timestamp: timestamp, Op: []byte{byte(client), byte(timestamp)}}
	r.Auth = make([]byte, protocols.MACSize*n)
	for i := range n {
		if !slices.Contains(bad, protocols.NodeID(i)) {
			r.Auth[i*protocols.MACSize] = 1
		}
	}
	return r
}

func withSignature(r *protocols.Request) *protocols.Request {
	c := r.Clone()
	c.Signed, c.Auth = true, make([]byte, protocols.SignatureSize)
	c.Auth[0] = 1
	return c
}

// submit delivers a client request to the given replicas immediately.
func (s *scriptedCluster) submit(r *protocols.Request, to ...protocols.NodeID) {
	for _, id := range to {
		s.deliver(packet{r.Client, id, "", r})
	}
	s.flushTranscript()
}

// send queues a message from a Byzantine replica.
func (s *scriptedCluster) send(from protocols.NodeID, m protocols.WireMessage, to ...protocols.NodeID) {
	for _, id := range to {
		s.queue = append(s.queue, packet{from, id, smr.OrdererPath, m})
	}
}

func (s *scriptedCluster) deliver(p packet) {
	a := s.replicas[p.to]
	if a.replica == nil {
		a.inbox = append(a.inbox, p)
		return
	}
	mt := s.table.Lookup(p.msg.Tag())
	e := &protocols.Envelope{From: p.from, To: p.to, Path: p.path, Type: mt}
	var v protocols.Verdicts
	if mt.Parts != nil {
		for i, part := range mt.Parts(nil, fakeAuth{}, e, p.msg) {
			if !(fakeAuth{}).VerifyPart(&part, int(p.to), s.n) {
				v = v.Fail(i)
			}
		}
	}
	// Scripted tests expect exact slot numbers, so suppress the null requests that a primary orders for learners.
	// null_requests_test.go covers those.
	if m, ok := p.msg.(*Status); ok && m.Life > 0 {
		o := a.orderer
		defer func(pipeline int) { o.cfg.Pipeline = pipeline; o.tryPropose() }(o.cfg.Pipeline)
		o.cfg.Pipeline = 0
	}
	a.replica.Receive(e, p.msg, v)
}

// deliverRound delivers the queued messages and reports whether there were any. Messages sent in response are queued
// for the next round.
func (s *scriptedCluster) deliverRound() bool {
	queue := s.queue
	s.queue = nil
	for _, p := range queue {
		if s.drop != nil && s.drop(p) {
			continue
		}
		s.addTranscriptLine(p.from, "> "+s.describe(p.msg), p.to)
	}
	s.flushTranscript()
	for _, p := range queue {
		if !p.to.IsClient() && (s.drop == nil || !s.drop(p)) {
			s.deliver(p)
		}
	}
	s.flushTranscript()
	return len(queue) > 0
}

// run delivers messages until the queue is empty.
func (s *scriptedCluster) run() {
	for range 1000 {
		if !s.deliverRound() {
			return
		}
	}
	s.t.Fatal("the replicas never stop sending")
}

// fireTimer advances the clock to the first timer of the given kind at each listed replica, and fires it.
func (s *scriptedCluster) fireTimer(kind uint32, ids ...protocols.NodeID) {
	for _, id := range ids {
		a := s.replicas[id]
		for i, t := range a.timers {
			if t.timer.Kind == kind {
				a.timers = slices.Delete(a.timers, i, i+1)
				s.now = max(s.now, t.at)
				a.replica.Timeout(t.timer)
				break
			}
		}
	}
	s.flushTranscript()
}

// advance moves the clock forward by d, firing due timers and delivering messages without delay.
func (s *scriptedCluster) advance(d time.Duration) {
	s.run()
	end := s.now.Add(d)
	for {
		var next *scriptedReplica
		at := 0
		for _, a := range s.replicas {
			for i, t := range a.timers {
				if a.replica != nil && t.at <= end && (next == nil || t.at < next.timers[at].at) {
					next, at = a, i
				}
			}
		}
		if next == nil {
			s.now = end
			return
		}
		t := next.timers[at]
		next.timers = slices.Delete(next.timers, at, at+1)
		s.now = max(s.now, t.at)
		next.replica.Timeout(t.timer)
		s.flushTranscript()
		s.run()
	}
}

// completeChecks reports all outstanding signature checks of the given replicas as successful.
func (s *scriptedCluster) completeChecks(ids ...protocols.NodeID) {
	for _, id := range ids {
		a := s.replicas[id]
		checks := a.pendingChecks
		a.pendingChecks = nil
		for _, c := range checks {
			a.replica.Receive(&protocols.Envelope{From: id, To: id, Local: true, FromLane: -1}, &protocols.Checked{ID: c}, protocols.Verdicts{})
		}
	}
	s.flushTranscript()
}

// suspectPrimary makes replicas leave their view for the next.
func (s *scriptedCluster) suspectPrimary(ids ...protocols.NodeID) {
	for _, id := range ids {
		s.orderer(id).Leave(s.orderer(id).View() + 1)
	}
	s.flushTranscript()
}

// requireAgreement requires that no two correct replicas decided differently.
func (s *scriptedCluster) requireAgreement() {
	s.t.Helper()
	for _, a := range s.replicas {
		for _, b := range s.replicas {
			if a.replica == nil || b.replica == nil {
				continue
			}
			for i := range min(len(a.decidedDigests), len(b.decidedDigests)) {
				if x, y := a.decidedDigests[i], b.decidedDigests[i]; x != (protocols.Digest{31: 255}) && y != (protocols.Digest{31: 255}) {
					require.Equal(s.t, x, y, "slot %d: replica %d decided %v, replica %d %v", i+1, a.id, x, b.id, y)
				}
			}
		}
	}
}

// sentMessages returns a replica's queued messages of type M.
func sentMessages[M protocols.WireMessage](s *scriptedCluster, from protocols.NodeID) []M {
	var out []M
	for _, p := range s.queue {
		if m, ok := p.msg.(M); ok && p.from == from {
			out = append(out, m)
		}
	}
	return out
}

// addTranscriptLine adds a transcript line, or adds a node to an existing line with the same text.
func (s *scriptedCluster) addTranscriptLine(node protocols.NodeID, text string, to ...protocols.NodeID) {
	if len(to) == 1 {
		head := fmt.Sprintf("%d %s", node, text)
		for i := range s.pendingLines {
			if s.pendingLines[i].text == head {
				s.pendingLines[i].nodes = append(s.pendingLines[i].nodes, to[0])
				return
			}
		}
		s.pendingLines = append(s.pendingLines, transcriptLine{[]protocols.NodeID{to[0]}, head})
		return
	}
	for i := range s.pendingLines {
		if s.pendingLines[i].text == text {
			s.pendingLines[i].nodes = append(s.pendingLines[i].nodes, node)
			return
		}
	}
	s.pendingLines = append(s.pendingLines, transcriptLine{[]protocols.NodeID{node}, text})
}

// requireWithinBounds requires that every replica respects its declared memory bounds.
func (s *scriptedCluster) requireWithinBounds() {
	for _, a := range s.replicas {
		if a.replica == nil {
			continue
		}
		s.bounds = a.replica.Bounds(s.bounds[:0])
		for _, b := range s.bounds {
			if b.Value > b.Max {
				s.t.Fatalf("replica %d: %s: %d, above the bound of %d", a.id, b.Quantity, b.Value, b.Max)
			}
		}
	}
}

// flushTranscript appends the buffered lines to the transcript: messages as "from>to,to TYPE ...", and events indented.
func (s *scriptedCluster) flushTranscript() {
	s.requireWithinBounds()
	for _, l := range s.pendingLines {
		ids := make([]string, len(l.nodes))
		for i, id := range l.nodes {
			ids[i] = fmt.Sprint(id)
			if id.IsClient() {
				ids[i] = fmt.Sprintf("c%d", id-protocols.FirstClient)
			}
		}
		if from, what, ok := strings.Cut(l.text, " > "); ok {
			fmt.Fprintf(&s.transcript, "%s>%s %s\n", from, strings.Join(ids, ","), what)
		} else {
			fmt.Fprintf(&s.transcript, "    %s %s\n", strings.Join(ids, ","), l.text)
		}
	}
	s.pendingLines = s.pendingLines[:0]
}

// digestLabel returns a short label for a digest, numbered in order of first appearance.
func (s *scriptedCluster) digestLabel(d protocols.Digest) string {
	if d.IsZero() {
		return "null"
	}
	if _, ok := s.digests[d]; !ok {
		s.digests[d] = len(s.digests) + 1
	}
	return fmt.Sprintf("d%d", s.digests[d])
}

func formatKey(k protocols.RequestKey) string {
	return fmt.Sprintf("c%d.%d", k.Client-protocols.FirstClient, k.Timestamp)
}

func (s *scriptedCluster) formatBatch(list []protocols.Request) string {
	keys := make([]string, len(list))
	for i := range list {
		keys[i] = formatKey(list[i].Key())
	}
	return "[" + strings.Join(keys, " ") + "]"
}

func (s *scriptedCluster) describe(m protocols.WireMessage) string {
	entries := func(list []Entry) string {
		var b strings.Builder
		for _, e := range list {
			fmt.Fprintf(&b, " n%d:%s@v%d", e.Seq, s.digestLabel(e.Digest), e.View)
		}
		return b.String()
	}
	text := s.table.Lookup(m.Tag()).Name
	switch m := m.(type) {
	case *protocols.Request:
		text += " " + formatKey(m.Key())
	case *protocols.Reply:
		text += fmt.Sprintf(" v%d %s", m.View, formatKey(protocols.RequestKey{Client: m.Client, Timestamp: m.Timestamp}))
	case *PrePrepare:
		text += fmt.Sprintf(" v%d n%d %s %s", m.View, m.Seq, s.digestLabel(m.Digest), s.formatBatch(m.Requests))
	case *Prepare:
		text += fmt.Sprintf(" v%d n%d %s", m.View, m.Seq, s.digestLabel(m.Digest))
	case *Commit:
		text += fmt.Sprintf(" v%d n%d %s", m.View, m.Seq, s.digestLabel(m.Digest))
	case *Checkpoint:
		text += fmt.Sprintf(" n%d %s", m.Seq, s.digestLabel(m.Digest))
	case *ViewChange:
		text += fmt.Sprintf(" v%d h%d P(%s ) Q(%s )", m.View, m.Stable, entries(m.Prepared), entries(m.PrePrepared))
	case *ViewChangeAck:
		text += fmt.Sprintf(" v%d of %d", m.View, m.Replica)
	case *NewView:
		text += fmt.Sprintf(" v%d V(", m.View)
		for _, r := range m.ViewChanges {
			text += fmt.Sprintf(" %d", r.Replica)
		}
		text += fmt.Sprintf(" ) from %d X(", m.Stable)
		for _, c := range m.Chosen {
			text += fmt.Sprintf(" n%d:%s", c.Seq, s.digestLabel(c.Digest))
		}
		text += " )"
	case *Status:
		text += fmt.Sprintf(" v%d active=%v h%d delivered %d", m.View, m.Active, m.Stable, m.Delivered)
	case *FetchBatch:
		text += " " + s.digestLabel(m.Digest)
	case *Batch:
		text += " " + s.formatBatch(m.Requests)
	case *smr.FetchState:
		text += fmt.Sprintf(" from slot %d", m.First())
	case *smr.StateChunk:
		text += fmt.Sprintf(" of slot %d, chunk %d of %d", m.Slot, m.Chunk+1, m.Chunks)
	}
	return text
}

// scriptEnv is the Env of one incarnation of a scripted replica.
type scriptEnv struct {
	replica *scriptedReplica
	path    string
	rng     *rand.Rand
}

func (e *scriptEnv) Self() protocols.NodeID { return e.replica.id }
func (e *scriptEnv) Lane() int              { return 0 }
func (e *scriptEnv) Path() string           { return e.path }
func (e *scriptEnv) Now() protocols.Time    { return e.replica.cluster.now }
func (e *scriptEnv) Clock() protocols.Time  { return e.replica.cluster.now }
func (e *scriptEnv) Rand() *rand.Rand {
	if e.rng == nil {
		e.rng = rand.New(rand.NewPCG(uint64(e.replica.id), uint64(e.replica.incarnation)))
	}
	return e.rng
}

func (e *scriptEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	e.replica.cluster.queue = append(e.replica.cluster.queue, packet{e.replica.id, to, e.path, m})
}

func (e *scriptEnv) Multicast(to protocols.Group, m protocols.WireMessage) {
	for _, id := range to {
		if id != e.replica.id {
			e.Send(id, m)
		}
	}
}

func (e *scriptEnv) Post(_ int, m protocols.Message) {
	e.replica.postedMessages = append(e.replica.postedMessages, m)
}

func (e *scriptEnv) SetTimer(d time.Duration, kind uint32, arg uint64) protocols.TimerID {
	e.replica.lastTimerID++
	e.replica.timers = append(e.replica.timers, pendingTimer{e.replica.cluster.now.Add(d), protocols.Timer{ID: e.replica.lastTimerID, Path: e.path, Kind: kind, Arg: arg}})
	return e.replica.lastTimerID
}

func (e *scriptEnv) CancelTimer(id protocols.TimerID) {
	e.replica.timers = slices.DeleteFunc(e.replica.timers, func(t pendingTimer) bool { return t.timer.ID == id })
}
func (e *scriptEnv) Auth() protocols.Auth { return fakeAuth{} }
func (e *scriptEnv) Check(id uint64, _ []protocols.SigCheck) {
	e.replica.pendingChecks = append(e.replica.pendingChecks, id)
}

func (e *scriptEnv) Log(m protocols.WireMessage) {
	e.replica.records = append(e.replica.records, protocols.Record{Path: e.path, Message: m})
	if e.replica.onLog != nil {
		e.replica.onLog()
	}
}
func (e *scriptEnv) LogLazily(m protocols.WireMessage) { e.Log(m) }
func (e *scriptEnv) Compact(m protocols.WireMessage) {
	e.replica.records = slices.DeleteFunc(e.replica.records, func(r protocols.Record) bool { return r.Path == e.path })
	e.Log(m)
}

func (e *scriptEnv) Emit(ev protocols.Event) {
	a, s := e.replica, e.replica.cluster
	switch ev.Kind {
	case protocols.EventExecuted:
		k := protocols.RequestKey{Client: ev.Client, Timestamp: ev.Timestamp}
		a.executed = append(a.executed, k)
		s.addTranscriptLine(a.id, "executes "+formatKey(k))
	case protocols.EventDuplicate:
		s.addTranscriptLine(a.id, "skips "+formatKey(protocols.RequestKey{Client: ev.Client, Timestamp: ev.Timestamp}))
	case protocols.EventCommitted:
		for len(a.decidedDigests) < int(ev.Seq) { // placeholders for slots skipped by state transfer
			a.decidedDigests = append(a.decidedDigests, protocols.Digest{31: 255})
		}
		a.decidedDigests[ev.Seq-1] = ev.Digest
		s.addTranscriptLine(a.id, fmt.Sprintf("decides n%d %s in v%d", ev.Seq, s.digestLabel(ev.Digest), ev.View))
	case protocols.EventProtocol:
		if ev.Note == protocols.NoteRecovered {
			a.rejoinCount++
		}
	case protocols.EventUnfit:
		a.startupError = ev.Note
	case protocols.EventViewChange:
		if ev.Note == protocols.NoteLearns {
			s.addTranscriptLine(a.id, fmt.Sprintf("learns of v%d", ev.View))
			break
		}
		a.viewChangeTimes = append(a.viewChangeTimes, s.now)
		s.addTranscriptLine(a.id, fmt.Sprintf("leaves for v%d", ev.View))
	case protocols.EventNewView:
		s.addTranscriptLine(a.id, fmt.Sprintf("enters v%d", ev.View))
	case protocols.EventCheckpoint:
		s.addTranscriptLine(a.id, fmt.Sprintf("has stable n%d", ev.Seq))
	case protocols.EventTransfer:
		if ev.Seq > 0 {
			s.addTranscriptLine(a.id, fmt.Sprintf("adopts the state of n%d", ev.Seq))
		}
	case protocols.EventSuspect:
		s.addTranscriptLine(a.id, fmt.Sprintf("blames %d: %s", ev.Peer, ev.Note))
	}
}
func (e *scriptEnv) Complete(protocols.Completion) {}
func (e *scriptEnv) Sub(label string) protocols.Env {
	return &scriptEnv{replica: e.replica, path: strings.TrimPrefix(e.path+"/"+label, "/")}
}

// fakeAuth is a fake Auth with real digests. A MAC or signature is valid if its first byte is 1.
type fakeAuth struct{}

func (fakeAuth) Digest(b []byte) protocols.Digest { return sha256.Sum256(b) }
func (fakeAuth) MACs(_ protocols.Tag, g protocols.Group, _ protocols.Digest) []byte {
	b := make([]byte, len(g)*protocols.MACSize)
	for i := range g {
		b[i*protocols.MACSize] = 1
	}
	return b
}

func (fakeAuth) Sign(protocols.Tag, protocols.Digest) []byte {
	return append([]byte{1}, make([]byte, protocols.SignatureSize-1)...)
}

func (fakeAuth) VerifyPart(p *protocols.Part, index, size int) bool {
	if p.Size > 0 {
		index, size = p.Index, p.Size
	}
	at := index * protocols.MACSize
	if p.Kind == protocols.PartSignature {
		at, size = 0, protocols.SignatureSize/protocols.MACSize
	}
	return len(p.Proof) == size*protocols.MACSize && p.Proof[at] == 1
}
func (fakeAuth) VerifyApp(protocols.SigCheck) bool { return true }
func (fakeAuth) Charge(protocols.Op, int)          {}

// newPrePrepare returns a PRE-PREPARE with a valid digest, for the test to send as a Byzantine primary.
func newPrePrepare(view, seq uint64, batch ...*protocols.Request) *PrePrepare {
	m := &PrePrepare{View: view, Seq: seq}
	for _, r := range batch {
		m.Requests = append(m.Requests, *r)
	}
	m.Digest = BatchDigest(fakeAuth{}, m.Requests)
	return m
}
