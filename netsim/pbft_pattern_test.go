// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"time"

	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/tinylib/msgp/msgp"
)

// Test messages: one struct under several tags.
const (
	tagRequest protocols.Tag = 0xF101
	tagPropose protocols.Tag = 0xF102
	tagPrepare protocols.Tag = 0xF103
	tagCommit  protocols.Tag = 0xF104
	tagReply   protocols.Tag = 0xF105
	tagRecord  protocols.Tag = 0xF106
)

type msg struct {
	tag  protocols.Tag
	Seq  uint64
	Hash protocols.Digest
	Data []byte
}

func (m *msg) Tag() protocols.Tag { return m.tag }
func (m *msg) Msgsize() int       { return 64 + len(m.Data) }

func (m *msg) MarshalMsg(b []byte) ([]byte, error) {
	b = msgp.AppendArrayHeader(b, 3)
	b = msgp.AppendUint64(b, m.Seq)
	b = msgp.AppendBytes(b, m.Hash[:])
	return msgp.AppendBytes(b, m.Data), nil
}

func (m *msg) UnmarshalMsg(b []byte) ([]byte, error) {
	n, b, err := msgp.ReadArrayHeaderBytes(b)
	if err != nil || n != 3 {
		return b, msgp.ArrayError{Wanted: 3, Got: n}
	}
	if m.Seq, b, err = msgp.ReadUint64Bytes(b); err != nil {
		return b, err
	}
	if b, err = msgp.ReadExactBytes(b, m.Hash[:]); err != nil {
		return b, err
	}
	m.Data, b, err = msgp.ReadBytesBytes(b, nil)
	return b, err
}

func testType(tag protocols.Tag, name string, class protocols.Class, seal protocols.Seal) protocols.MessageType {
	return protocols.MessageType{
		Tag: tag, Name: name, Class: class, Seal: seal,
		New:   func() protocols.WireMessage { return &msg{tag: tag} },
		Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{Seq: m.(*msg).Seq} },
		Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
			t.U64(m.(*msg).Seq)
			if h := m.(*msg).Hash; !h.IsZero() {
				t.Digest(h)
			}
		},
	}
}

func testTable() *protocols.MessageTable {
	record := testType(tagRecord, "RECORD", protocols.ClassOrder, protocols.SealNone)
	record.Record = true
	return protocols.NewMessageTable([]protocols.MessageType{
		testType(tagRequest, "ASK", protocols.ClassClient, protocols.SealMAC),
		testType(tagPropose, "PROPOSE", protocols.ClassOrder, protocols.SealMAC),
		testType(tagPrepare, "PREPARE", protocols.ClassOrder, protocols.SealMAC),
		testType(tagCommit, "COMMIT", protocols.ClassOrder, protocols.SealSignature),
		testType(tagReply, "ANSWER", protocols.ClassClient, protocols.SealMAC),
		record,
	})
}

// pbftNode has the message pattern of fault-free PBFT: the client sends a request to node 0, which proposes it; all
// nodes then prepare, commit and reply.
type pbftNode struct {
	env                     protocols.Env
	replicas                protocols.Group
	replicaCount, maxFaulty int
	nextSeq                 uint64
	slots                   map[uint64]*pbftSlot
	logsRecords             bool
	timer                   protocols.TimerID
	handledCount            int
	onBoot                  func(protocols.Boot)
	executed                uint64
}

type pbftSlot struct {
	prepares, commits int
	proposal          *msg
	committing, done  bool
}

func newPBFTNode(n int) *pbftNode {
	return &pbftNode{
		replicaCount: n, maxFaulty: protocols.MaxByzantine(n), replicas: protocols.Replicas(n), slots: map[uint64]*pbftSlot{}, nextSeq: 1,
	}
}

func (r *pbftNode) Start(env protocols.Env, boot protocols.Boot) {
	r.env = env
	if r.onBoot != nil {
		r.onBoot(boot)
	}
}

func (r *pbftNode) slot(seq uint64) *pbftSlot {
	s := r.slots[seq]
	if s == nil {
		s = &pbftSlot{}
		r.slots[seq] = s
	}
	return s
}

func (r *pbftNode) Receive(e *protocols.Envelope, x protocols.Message, _ protocols.Verdicts) {
	m, ok := x.(*msg)
	if !ok {
		return
	}
	r.handledCount++
	switch m.tag {
	case tagRequest:
		p := &msg{tag: tagPropose, Seq: r.nextSeq, Data: append([]byte(nil), m.Data...)}
		p.Hash = r.env.Auth().Digest(p.Data)
		r.nextSeq++
		r.env.Multicast(r.replicas, p)
		r.propose(p)
	case tagPropose:
		r.env.Auth().Digest(m.Data)
		r.propose(m)
	case tagPrepare:
		r.slot(m.Seq).prepares++
		r.advance(m.Seq)
	case tagCommit:
		r.slot(m.Seq).commits++
		r.advance(m.Seq)
	}
}

func (r *pbftNode) propose(m *msg) {
	s := r.slot(m.Seq)
	s.proposal = m
	r.env.CancelTimer(r.timer)
	r.timer = r.env.SetTimer(time.Second, 1, m.Seq)
	if r.env.Self() != 0 {
		s.prepares++
		r.env.Multicast(r.replicas, &msg{tag: tagPrepare, Seq: m.Seq, Hash: m.Hash})
	}
	r.advance(m.Seq)
}

func (r *pbftNode) advance(seq uint64) {
	s := r.slot(seq)
	if s.proposal != nil && !s.committing && s.prepares >= 2*r.maxFaulty {
		s.committing = true
		s.commits++
		if r.logsRecords {
			r.env.Log(&msg{tag: tagRecord, Seq: seq, Hash: s.proposal.Hash})
		}
		r.env.Multicast(r.replicas, &msg{tag: tagCommit, Seq: seq, Hash: s.proposal.Hash})
	}
	if s.committing && !s.done && s.commits >= protocols.Quorum(r.replicaCount, r.maxFaulty) {
		s.done = true
		r.executed++
		r.env.Emit(protocols.Event{Kind: protocols.EventExecuted, Seq: seq, Digest: s.proposal.Hash})
		client := protocols.FirstClient + protocols.NodeID(s.proposal.Data[0])
		r.env.Send(client, &msg{tag: tagReply, Seq: seq, Hash: s.proposal.Hash, Data: s.proposal.Data})
		if r.logsRecords && seq%16 == 0 {
			r.env.Compact(&msg{tag: tagRecord, Seq: seq})
		}
	}
	if s.done && s.prepares >= r.replicaCount-1 && s.commits >= r.replicaCount {
		delete(r.slots, seq)
	}
}

func (r *pbftNode) Timeout(protocols.Timer) {}

// pbftClient sends a request and waits for f+1 replies.
type pbftClient struct {
	env        protocols.Env
	maxFaulty  int
	id         uint64
	replyCount int
}

func (c *pbftClient) Start(env protocols.Env, _ protocols.Boot) { c.env = env }
func (c *pbftClient) Invoke(id uint64, op []byte) {
	c.id, c.replyCount = id, 0
	c.env.Send(0, &msg{tag: tagRequest, Seq: id, Data: op})
}

func (c *pbftClient) Receive(_ *protocols.Envelope, x protocols.Message, _ protocols.Verdicts) {
	m, ok := x.(*msg)
	if !ok || m.tag != tagReply || len(m.Data) < 2 || uint64(m.Data[1]) != c.id&0xff {
		return
	}
	if c.replyCount++; c.replyCount == c.maxFaulty+1 {
		c.env.Complete(protocols.Completion{ID: c.id, Result: m.Data})
	}
}
func (c *pbftClient) Timeout(protocols.Timer) {}

// closedLoopLoad keeps one operation open per client.
type closedLoopLoad struct {
	env       protocols.LoadEnv
	idCounter uint64
	sendTimes []protocols.Time
	opSize    int
	maxOps    uint64
}

func (l *closedLoopLoad) Start(env protocols.LoadEnv, clients int) {
	l.env = env
	l.sendTimes = make([]protocols.Time, clients)
	for i := range clients {
		l.issue(i)
	}
}

func (l *closedLoopLoad) issue(client int) {
	if l.maxOps > 0 && l.idCounter >= l.maxOps {
		return
	}
	l.idCounter++
	op := make([]byte, max(l.opSize, 2))
	op[0], op[1] = byte(client), byte(l.idCounter)
	l.sendTimes[client] = l.env.Now()
	l.env.Invoke(client, l.idCounter, op)
}
func (l *closedLoopLoad) Wake(protocols.Time) {}
func (l *closedLoopLoad) Completed(client int, c protocols.Completion) {
	l.env.Record(protocols.Sample{Intended: l.sendTimes[client], Sent: l.sendTimes[client], Finished: l.env.Now()})
	l.issue(client)
}

// flatTopology is a topology of one or more places with the same delay everywhere.
func flatTopology(places int, delay time.Duration, rate int64) *topology.Topology {
	t := &topology.Topology{Name: "flat"}
	for i := range places {
		t.Places = append(t.Places, topology.Place{
			Name: string(rune('a' + i)), Link: topology.Link{Up: rate, Down: rate},
		})
		row := make([]topology.Path, places)
		for j := range row {
			row[j].Floor = int64(delay)
		}
		t.Paths = append(t.Paths, row)
	}
	return t
}

// uniformJitter is a jitter table from 0 to d.
func uniformJitter(d time.Duration) *topology.Quantiles {
	v := make([]int64, 257)
	for i := range v {
		v[i] = int64(d) * int64(i) / 256
	}
	return &topology.Quantiles{Values: v}
}

func jitteredTopology(places int, delay, jitter time.Duration, rate int64) *topology.Topology {
	t := flatTopology(places, delay, rate)
	for i := range t.Paths {
		for j := range t.Paths[i] {
			t.Paths[i][j].Jitter = uniformJitter(jitter)
		}
	}
	return t
}

type pbftSim struct {
	*Sim
	nodes   []*pbftNode
	load    *closedLoopLoad
	samples []protocols.Sample
}

// newPBFTSim creates n replicas on separate hosts, assigned to the places round-robin, and one client process.
func newPBFTSim(cfg Config, n, clients int, tune func(*pbftNode)) (*pbftSim, error) {
	if cfg.Table == nil {
		cfg.Table = testTable()
	}
	s, err := New(cfg)
	if err != nil {
		return nil, err
	}
	sh := &pbftSim{Sim: s, load: &closedLoopLoad{opSize: 32}}
	for i := range n {
		h, err := s.AddHost(HostSpec{Place: i % len(cfg.Topology.Places)})
		if err != nil {
			return nil, err
		}
		_, err = s.AddNode(NodeSpec{ID: protocols.NodeID(i), Host: h, New: func() []protocols.Node {
			r := newPBFTNode(n)
			if tune != nil {
				tune(r)
			}
			if len(sh.nodes) <= i {
				sh.nodes = append(sh.nodes, r)
			} else {
				sh.nodes[i] = r
			}
			return []protocols.Node{r}
		}})
		if err != nil {
			return nil, err
		}
	}
	h, err := s.AddHost(HostSpec{})
	if err != nil {
		return nil, err
	}
	return sh, s.AddClients(ClientsSpec{
		Host: h, First: protocols.FirstClient, Count: clients, Load: sh.load,
		New:    func(protocols.NodeID) protocols.Client { return &pbftClient{maxFaulty: protocols.MaxByzantine(n)} },
		Record: func(x protocols.Sample) { sh.samples = append(sh.samples, x) },
	})
}
