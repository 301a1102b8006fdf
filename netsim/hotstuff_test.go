// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// This protocol has the message pattern of pipelined HotStuff. Clients send commands to all replicas. The leader of a
// view proposes 400 command ids, and all replicas send their votes to the next leader. A block is executed three views
// later, and every replica replies.
const (
	tagCommand protocols.Tag = 0xF111
	tagBlock   protocols.Tag = 0xF112
	tagVote    protocols.Tag = 0xF113
	tagResult  protocols.Tag = 0xF114
)

const hotStuffBatchSize = 400

type hotStuffNode struct {
	env          protocols.Env
	replicaCount int
	self         int
	mempool      []uint64 // command ids in order of arrival
	proposed     map[uint64]bool
	blocks       map[uint64][]uint64
	votes        map[uint64]int
	view         uint64 // view in which this node may propose, or 0
	replySize    int
	replicas     protocols.Group
}

func (r *hotStuffNode) Start(env protocols.Env, _ protocols.Boot) {
	r.env = env
	if r.self == 1 {
		r.view = 1
	}
}
func (r *hotStuffNode) Timeout(protocols.Timer) {}

func (r *hotStuffNode) Receive(_ *protocols.Envelope, x protocols.Message, _ protocols.Verdicts) {
	m := x.(*msg)
	switch m.tag {
	case tagCommand:
		if r.proposed[m.Seq] {
			delete(r.proposed, m.Seq)
			return
		}
		r.mempool = append(r.mempool, m.Seq)
		r.propose()
	case tagBlock:
		r.accept(m)
	case tagVote:
		if r.votes[m.Seq]++; r.votes[m.Seq] == protocols.Quorum(r.replicaCount, protocols.MaxByzantine(r.replicaCount)) {
			r.view = m.Seq + 1
			delete(r.votes, m.Seq-uint64(r.replicaCount))
			r.propose()
		}
	}
}

func (r *hotStuffNode) propose() {
	if r.view == 0 || len(r.mempool) < hotStuffBatchSize {
		return
	}
	data := make([]byte, 0, hotStuffBatchSize*32)
	for _, c := range r.mempool[:hotStuffBatchSize] {
		data = binary.BigEndian.AppendUint64(data, c)
		data = append(data, make([]byte, 24)...) // pad to the length of a hash
	}
	p := &msg{tag: tagBlock, Seq: r.view, Data: data}
	r.view = 0
	r.env.Multicast(r.replicas, p)
	r.accept(p)
}

func (r *hotStuffNode) accept(p *msg) {
	names := make([]uint64, 0, hotStuffBatchSize)
	in := make(map[uint64]bool, hotStuffBatchSize)
	for i := 0; i < len(p.Data); i += 32 {
		c := binary.BigEndian.Uint64(p.Data[i:])
		names = append(names, c)
		in[c] = true
	}
	keep := r.mempool[:0]
	for _, c := range r.mempool {
		if in[c] {
			delete(in, c)
		} else {
			keep = append(keep, c)
		}
	}
	r.mempool = keep
	for c := range in { // fills a set, so the iteration order does not matter
		r.proposed[c] = true
	}
	r.blocks[p.Seq] = names
	next := protocols.NodeID((p.Seq + 1) % uint64(r.replicaCount))
	r.env.Send(next, &msg{tag: tagVote, Seq: p.Seq})
	if p.Seq > 3 {
		for _, c := range r.blocks[p.Seq-3] {
			r.env.Send(protocols.FirstClient+protocols.NodeID(c>>40), &msg{
				tag: tagResult, Seq: c, Data: make([]byte, r.replySize),
			})
		}
		delete(r.blocks, p.Seq-3)
	}
}

type hotStuffClient struct {
	env         protocols.Env
	maxFaulty   int
	self        uint64
	replies     map[uint64]int
	replicas    protocols.Group
	payloadSize int
}

func (c *hotStuffClient) Start(env protocols.Env, _ protocols.Boot) { c.env = env }
func (c *hotStuffClient) Timeout(protocols.Timer)                   {}
func (c *hotStuffClient) Invoke(id uint64, _ []byte) {
	name := c.self<<40 | id
	c.replies[name] = 0
	c.env.Multicast(c.replicas, &msg{tag: tagCommand, Seq: name, Data: make([]byte, c.payloadSize)})
}

func (c *hotStuffClient) Receive(_ *protocols.Envelope, x protocols.Message, _ protocols.Verdicts) {
	m := x.(*msg)
	k, open := c.replies[m.Seq]
	if !open {
		return
	}
	if k+1 <= c.maxFaulty {
		c.replies[m.Seq] = k + 1
		return
	}
	delete(c.replies, m.Seq)
	c.env.Complete(protocols.Completion{ID: m.Seq & (1<<40 - 1)})
}

// hotStuffLoad keeps a number of operations open per client.
type hotStuffLoad struct {
	env         protocols.LoadEnv
	outstanding int
	idCounters  []uint64
	sendTimes   []map[uint64]protocols.Time
}

func (l *hotStuffLoad) Start(env protocols.LoadEnv, clients int) {
	l.env = env
	l.idCounters = make([]uint64, clients)
	for c := range clients {
		l.sendTimes = append(l.sendTimes, map[uint64]protocols.Time{})
		for range l.outstanding {
			l.issue(c)
		}
	}
}

func (l *hotStuffLoad) issue(c int) {
	l.idCounters[c]++
	l.sendTimes[c][l.idCounters[c]] = l.env.Now()
	l.env.Invoke(c, l.idCounters[c], nil)
}
func (l *hotStuffLoad) Wake(protocols.Time) {}
func (l *hotStuffLoad) Completed(c int, done protocols.Completion) {
	l.env.Record(protocols.Sample{Sent: l.sendTimes[c][done.ID], Finished: l.env.Now()})
	delete(l.sendTimes[c], done.ID)
	l.issue(c)
}

func hotStuffTable() *protocols.MessageTable {
	return protocols.NewMessageTable([]protocols.MessageType{
		testType(tagCommand, "CMD", protocols.ClassClient, protocols.SealNone),
		testType(tagBlock, "PROPOSE", protocols.ClassOrder, protocols.SealSignature),
		testType(tagVote, "VOTE", protocols.ClassOrder, protocols.SealSignature),
		testType(tagResult, "REPLY", protocols.ClassClient, protocols.SealMAC),
	})
}

// runHotStuff returns operations per second and the mean latency after a
// warm-up.
func runHotStuff(t testing.TB, cfg Config, n, outstanding, payload int, warm, d time.Duration) (float64, time.Duration) {
	cfg.Table = hotStuffTable()
	s := newTestSim(t, cfg)
	for i := range n {
		h := s.addHost(HostSpec{Place: 0})
		_, err := s.AddNode(NodeSpec{ID: protocols.NodeID(i), Host: h, New: func() []protocols.Node {
			return []protocols.Node{&hotStuffNode{replicaCount: n, self: i, proposed: map[uint64]bool{}, blocks: map[uint64][]uint64{}, votes: map[uint64]int{}, replicas: protocols.Replicas(n), replySize: payload}}
		}})
		require.NoError(t, err)
	}
	count, sum := 0, time.Duration(0)
	var first, last protocols.Time
	early := 0
	for k := range 2 {
		h := s.addHost(HostSpec{Place: 1})
		require.NoError(t, s.AddClients(ClientsSpec{
			Host: h, First: protocols.FirstClient + protocols.NodeID(8*k), Count: 8, Load: &hotStuffLoad{outstanding: outstanding}, Outstanding: outstanding,
			New: func(id protocols.NodeID) protocols.Client {
				return &hotStuffClient{
					maxFaulty: protocols.MaxByzantine(n), self: uint64(id - protocols.FirstClient), replies: map[uint64]int{},
					replicas: protocols.Replicas(n), payloadSize: payload,
				}
			},
			Record: func(x protocols.Sample) {
				if x.Finished <= protocols.Time(warm) {
					return
				}
				if first == 0 {
					first = x.Finished
				}
				if x.Finished < first.Add(ms) {
					early++
				}
				count++
				last = x.Finished
				sum += x.Finished.Sub(x.Sent)
			},
		}))
	}
	s.run(warm + d)
	require.NotZero(t, count)
	// Replies arrive in one burst per block. Exclude the first burst, so that only whole intervals count.
	return float64(count-early) / last.Sub(first).Seconds(), sum / time.Duration(count)
}

// hotStuffNetwork returns the network of the published simulation: one place for replicas and one for clients, at 10
// Gibit/s. between is the delay between replicas.
func hotStuffNetwork(between time.Duration) *topology.Topology {
	t := flatTopology(2, time.Millisecond, 10<<30)
	t.Paths[0][0].Floor = int64(between)
	return t
}

// Without CPU costs, HotStuff's throughput has a closed form: one block of 400 commands every two one-way delays.
func TestHotStuffPatternMatchesClosedForm(t *testing.T) {
	for _, n := range testenv.Sample([]int{4, 8}, 1) {
		t.Run(fmt.Sprintf("LAN n=%d", n), func(t *testing.T) {
			rate, latency := runHotStuff(t, Config{Seed: 1, NoRing: true, Topology: hotStuffNetwork(time.Millisecond)},
				n, 175, 1024, 50*ms, 100*ms)
			t.Logf("%.0f op/s, %v", rate, latency)
			require.InEpsilon(t, 200_000, rate, 0.05)
			require.InEpsilon(t, 14*ms, latency, 0.05)
		})
	}
	for _, n := range testenv.Sample([]int{4, 8, 16, 32, 64}, 2) {
		t.Run(fmt.Sprintf("10 ms n=%d", n), func(t *testing.T) {
			// The expected values ignore transmission time, so remove the links' rate limits. With them, at n = 64,
			// sending a 13 kB proposal to a quorum of 43 would take 0.4 ms, which is 2 % of a view.
			network := hotStuffNetwork(10 * ms)
			for i := range network.Places {
				network.Places[i].Link = topology.Link{}
			}
			rate, latency := runHotStuff(t, Config{Seed: 1, NoRing: true, Topology: network}, n, 100, 0, 160*ms, 110*ms)
			t.Logf("%.0f op/s, %v", rate, latency)
			require.InEpsilon(t, 20_000, rate, 0.001)
			require.InEpsilon(t, 80*ms, latency, 0.001)
		})
	}
}
