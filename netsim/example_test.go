// SPDX-License-Identifier: Apache-2.0

package netsim_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// A small crash-tolerant protocol. Replica t mod n leads term t: it appends requests to its log, and the followers
// replicate that log. An entry is decided and executed once a majority has stored it durably. Byzantine faults are not
// tolerated. The log is never truncated; package protocols/smr provides checkpoints and state transfer for long-running
// protocols.

// Message is the format of all replica messages and log records. Index is the length of a log prefix, and Last is the
// term of the last entry in that prefix.
type Message struct {
	Kind                       protocols.Tag
	Term, Index, Last, Decided uint64
	Entries                    []Entry
}

// Entry is a log entry, with the term of the leader that appended it.
type Entry struct {
	Term    uint64
	Request protocols.Request
}

const (
	APPEND protocols.Tag = 0xF001 + iota // the leader sends the Entries that follow the first Index entries
	STORED                               // a follower has stored the first Index entries durably
	WANT                                 // a follower requests the entries after the first Index
	ELECT                                // a candidate with Index entries requests votes for Term
	ACCEPT                               // a vote for the candidate of Term
)

const (
	maxBatchEntries   = 64      // maximum entries per message
	maxBatchBytes     = 1 << 20 // a message with this many bytes of operations is full
	heartbeatInterval = 100 * time.Millisecond
	electionTimeout   = time.Second // minimum time without a leader before an election
)

// Replica is the state machine of a replica. The host calls its three handlers, one at a time.
type Replica struct {
	env      protocols.Env
	config   *protocols.Config
	executor *smr.Executor // executes each request once, and caches the replies

	term, maxTermSeen uint64 // the current term, and the highest term in any message received
	log               []Entry
	decided           uint64
	wiped             bool           // the disk was lost, with all earlier votes: the replica follows but never votes
	lastLeaderContact protocols.Time // time of the last APPEND
	electionDeadline  protocols.Time // when the replica starts an election, unless a leader contacts it

	isLeader bool
	votes    map[protocols.NodeID]bool
	peers    []peer // the leader's view of each replica
}

type peer struct {
	stored, sent uint64 // numbers of entries that the peer has stored, and that were sent to it
	lastContact  protocols.Time
}

// Start restores the term and the entries from the log of earlier incarnations.
func (r *Replica) Start(env protocols.Env, boot protocols.Boot) {
	r.env, r.wiped = env, boot.Kind == protocols.Wiped
	r.executor = smr.NewExecutor(env, r.config.NewApplication, 1, false, 0)
	for _, record := range boot.Records {
		r.merge(record.Message.(*Message))
	}
	r.resetElectionTimer()
	if boot.Kind == protocols.Fresh && leader(r.config, 0) == env.Self() {
		r.becomeLeader()
	}
	env.SetTimer(heartbeatInterval, 0, 0)
}

// leader returns the only replica that may lead a term. Clients use it too.
func leader(c *protocols.Config, term uint64) protocols.NodeID {
	return protocols.NodeID(term % uint64(c.N))
}

func (r *Replica) isMajority(n int) bool { return n > r.config.N/2 }
func (r *Replica) length() uint64        { return uint64(len(r.log)) }

// termAt returns the term of the entry at index, counted from 1, or 0 for index 0.
func (r *Replica) termAt(index uint64) uint64 {
	if index == 0 {
		return 0
	}
	return r.log[index-1].Term
}

// resetElectionTimer sets a random election deadline, so that replicas rarely start elections simultaneously.
func (r *Replica) resetElectionTimer() {
	r.electionDeadline = r.env.Now().Add(electionTimeout + time.Duration(r.env.Rand().Int64N(int64(electionTimeout))))
}

// merge adopts the term and entries of m. It discards conflicting entries, which cannot have been decided.
func (r *Replica) merge(m *Message) {
	r.term = max(r.term, m.Term)
	for i := range m.Entries {
		if k := m.Index + uint64(i); k >= r.length() || r.log[k].Term != m.Entries[i].Term {
			r.log = append(r.log[:k], m.Entries[i:]...)
			return
		}
	}
}

// persist merges m and logs it. The host holds back all later messages until the record is durable.
func (r *Replica) persist(m *Message) {
	if r.merge(m); !r.wiped { // a wiped replica logs nothing, so that it boots as wiped again
		r.env.Log(m)
	}
}

// Timeout sends the leader's heartbeats, or starts an election if the deadline has passed.
func (r *Replica) Timeout(protocols.Timer) {
	r.env.SetTimer(heartbeatInterval, 0, 0)
	now := r.env.Now()
	if r.isLeader {
		reachable := 1
		for _, id := range r.config.Replicas.Without(r.env.Self()) {
			r.sendAppend(id)
			if now.Sub(r.peers[id].lastContact) < electionTimeout {
				reachable++
			}
		}
		r.isLeader = r.isMajority(reachable) // step down without a majority, so that followers can elect another leader
	} else if now >= r.electionDeadline && !r.wiped {
		r.startElection()
	}
}

// startElection requests votes for the next term that this replica may lead.
func (r *Replica) startElection() {
	term := max(r.term, r.maxTermSeen) + 1
	for leader(r.config, term) != r.env.Self() {
		term++
	}
	r.isLeader, r.votes = false, map[protocols.NodeID]bool{r.env.Self(): true}
	r.resetElectionTimer()
	r.persist(&Message{Kind: ACCEPT, Term: term})
	r.env.Multicast(r.config.Replicas, &Message{Kind: ELECT, Term: term, Index: r.length(), Last: r.termAt(r.length())})
}

// becomeLeader starts leading the current term.
func (r *Replica) becomeLeader() {
	r.isLeader, r.peers = true, make([]peer, r.config.N)
	for i := range r.peers {
		r.peers[i] = peer{sent: r.length(), lastContact: r.env.Now()}
	}
	r.env.Emit(protocols.Event{Kind: protocols.EventNewView, View: r.term, Peer: r.env.Self()})
	for _, id := range r.config.Replicas.Without(r.env.Self()) {
		r.sendAppend(id)
	}
}

// sendAppend sends a follower the next batch of unsent entries. An empty APPEND is a heartbeat.
func (r *Replica) sendAppend(to protocols.NodeID) {
	p := &r.peers[to]
	m := &Message{Kind: APPEND, Term: r.term, Index: p.sent, Last: r.termAt(p.sent), Decided: r.decided}
	for bytes := 0; p.sent < r.length() && len(m.Entries) < maxBatchEntries && bytes < maxBatchBytes; p.sent++ {
		m.Entries = append(m.Entries, r.log[p.sent])
		bytes += len(r.log[p.sent].Request.Op)
	}
	r.env.Send(to, m)
}

// Receive dispatches the messages of clients and other replicas.
func (r *Replica) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *protocols.Request:
		if v.All() { // the client's authenticator is valid
			r.onRequest(e.From, m)
		}
	case *Message:
		r.maxTermSeen = max(r.maxTermSeen, m.Term)
		switch {
		case m.Kind == APPEND:
			r.onAppend(e.From, m)
		case m.Kind == ELECT:
			r.onElect(e.From, m)
		case r.isLeader && m.Term > r.term:
			r.startElection() // the sender has moved to a higher term and rejects the current one
		case m.Term != r.term:
		case m.Kind == ACCEPT && len(r.votes) > 0 && !r.isLeader:
			if r.votes[e.From] = true; r.isMajority(len(r.votes)) {
				r.becomeLeader()
			}
		case r.isLeader:
			r.onAppendResponse(&r.peers[e.From], e.From, m)
		}
	}
}

// onRequest appends a request to the log, unless it is a duplicate. Clients send to the leader first, and to all
// replicas after a timeout.
func (r *Replica) onRequest(from protocols.NodeID, q *protocols.Request) {
	if answer, cached, done := r.executor.Lookup(q.Key()); done {
		if cached {
			r.reply(q, answer)
		}
		return
	}
	if !r.isLeader && from == q.Client { // the leader may not have received the request
		r.env.Send(leader(r.config, r.term), q)
	}
	if !r.isLeader || slices.ContainsFunc(r.log[r.decided:], func(e Entry) bool {
		return e.Term == r.term && e.Request.Key() == q.Key()
	}) {
		return
	}
	r.persist(&Message{Kind: APPEND, Term: r.term, Index: r.length(), Entries: []Entry{{r.term, *q}}})
	for _, id := range r.config.Replicas.Without(r.env.Self()) {
		if r.peers[id].sent == r.length()-1 { // lagging followers get more entries when they respond
			r.sendAppend(id)
		}
	}
	r.decide()
}

// onAppend replicates the leader's entries.
func (r *Replica) onAppend(from protocols.NodeID, m *Message) {
	answer := &Message{Kind: WANT, Index: r.decided} // all logs agree on the decided prefix
	if m.Term >= r.term {
		if m.Term > r.term || r.lastLeaderContact == 0 { // a new term, or the first APPEND since this replica started
			r.isLeader = false
			r.persist(&Message{Kind: ACCEPT, Term: m.Term})
			event := protocols.Event{Kind: protocols.EventNewView, View: m.Term, Peer: from}
			if r.wiped {
				event.Kind, event.Note = protocols.EventViewChange, protocols.NoteLearns
			}
			r.env.Emit(event)
		}
		r.lastLeaderContact = r.env.Now()
		r.resetElectionTimer()
		if m.Index <= r.length() && r.termAt(m.Index) == m.Last {
			if answer.Index = m.Index + uint64(len(m.Entries)); len(m.Entries) > 0 {
				r.persist(m)
			}
			if !r.wiped {
				answer.Kind = STORED
			}
			r.execute(min(m.Decided, answer.Index))
		}
	}
	answer.Term = r.term
	r.env.Send(from, answer)
}

// onElect votes for a candidate whose log is at least as up to date as the local log, unless another leader is active.
func (r *Replica) onElect(from protocols.NodeID, m *Message) {
	switch last := r.termAt(r.length()); {
	case m.Term <= r.term:
		r.env.Send(from, &Message{Kind: WANT, Term: r.term, Index: r.decided})
	case r.wiped, m.Last < last, m.Last == last && m.Index < r.length():
	case leader(r.config, r.term) == from, !r.isLeader && r.env.Now().Sub(r.lastLeaderContact) >= electionTimeout:
		r.isLeader = false
		r.resetElectionTimer()
		r.persist(&Message{Kind: ACCEPT, Term: m.Term})
		r.env.Send(from, &Message{Kind: ACCEPT, Term: m.Term})
	}
}

// onAppendResponse handles STORED and WANT, which report a follower's progress.
func (r *Replica) onAppendResponse(p *peer, from protocols.NodeID, m *Message) {
	p.lastContact = r.env.Now()
	if m.Kind == WANT {
		p.sent = min(m.Index, r.length())
	} else {
		p.stored = max(p.stored, m.Index)
		r.decide()
	}
	if p.sent < r.length() {
		r.sendAppend(from)
	}
}

// decide executes the entries that a majority has stored. Entries of earlier terms are decided only together with an
// entry of the current term.
func (r *Replica) decide() {
	for index := r.length(); index > r.decided && r.termAt(index) == r.term; index-- {
		stored := 1
		for id := range r.peers {
			if protocols.NodeID(id) != r.env.Self() && r.peers[id].stored >= index {
				stored++
			}
		}
		if r.isMajority(stored) {
			r.execute(index)
		}
	}
}

func (r *Replica) execute(to uint64) {
	for ; r.decided < to; r.decided++ {
		q := &r.log[r.decided].Request
		if result := r.executor.Apply(q, nil); r.isLeader && !result.Duplicate {
			r.reply(q, result.Reply)
		}
	}
}

func (r *Replica) reply(q *protocols.Request, result []byte) {
	r.env.Send(q.Client, &protocols.Reply{
		View: r.term, Client: q.Client, Timestamp: q.Timestamp, Replica: r.env.Self(), Result: result,
	})
}

// protocol returns the protocol's registry entry.
func protocol() protocols.Entry {
	return protocols.Entry{
		Name: "example", Doc: "leaders take turns, and a majority stores their log entries", Complete: true,
		Replicas: func(f int) int { return 2*f + 1 }, FaultModel: protocols.Crash,
		Hosts: protocols.OnSimulator | protocols.OnTCP,
		Messages: func() *protocols.MessageTable {
			types := []protocols.MessageType{protocols.RequestType(), protocols.ReplyType()}
			for i, name := range []string{"APPEND", "STORED", "WANT", "ELECT", "ACCEPT"} {
				tag := APPEND + protocols.Tag(i)
				types = append(types, protocols.MessageType{
					Tag: tag, Name: name, Class: protocols.ClassOrder, Seal: protocols.SealMAC,
					New: func() protocols.WireMessage { return &Message{Kind: tag} },
					Round: func(m protocols.WireMessage) protocols.Round {
						return protocols.Round{View: m.(*Message).Term, Seq: m.(*Message).Index}
					},
				})
			}
			return protocols.NewMessageTable(types)
		},
		NewReplica: func(c *protocols.Config) []protocols.Node { return []protocols.Node{&Replica{config: c}} },
		NewClient: func(c *protocols.Config) protocols.Client {
			return smr.NewClient(c, smr.ClientOptions{
				Quorum: 1, Timeout: electionTimeout, MaxTimeout: 2 * electionTimeout,
				Primary: func(view uint64) protocols.NodeID { return leader(c, view) },
			})
		},
	}
}

// Adder is a load that submits the numbers 1, 2 and 3 in sequence.
type Adder struct {
	env    protocols.LoadEnv
	next   uint64
	sentAt protocols.Time
}

func (a *Adder) Start(env protocols.LoadEnv, _ int) { a.env = env; a.issue() }
func (a *Adder) Wake(protocols.Time)                {}
func (a *Adder) issue() {
	if a.next++; a.next <= 3 {
		a.sentAt = a.env.Now()
		a.env.Invoke(0, a.next, binary.BigEndian.AppendUint64(nil, a.next))
	}
}

func (a *Adder) Completed(_ int, c protocols.Completion) {
	fmt.Printf("sum %d after %v\n", binary.BigEndian.Uint64(c.Result), a.env.Now().Sub(a.sentAt))
	a.issue()
}

// Example runs three operations on three replicas that are one millisecond apart.
func Example() {
	entry, err := protocols.NewRegistry(protocol()).Lookup("example")
	if err != nil {
		panic(err)
	}
	sim, err := netsim.New(netsim.Config{
		Seed: 1, Table: entry.Messages(),
		Topology: &topology.Topology{
			Places: []topology.Place{{Name: "here"}}, Paths: [][]topology.Path{{{Floor: int64(time.Millisecond)}}},
		},
	})
	if err != nil {
		panic(err)
	}
	config := func(id protocols.NodeID) *protocols.Config {
		return &protocols.Config{Self: id, N: 3, F: 1, Replicas: protocols.Replicas(3), NewApplication: newSum}
	}
	for id := range protocols.NodeID(3) {
		host, _ := sim.AddHost(netsim.HostSpec{})
		sim.AddNode(netsim.NodeSpec{
			ID: id, Host: host, New: func() []protocols.Node { return entry.NewReplica(config(id)) },
		})
	}
	host, _ := sim.AddHost(netsim.HostSpec{})
	sim.AddClients(netsim.ClientsSpec{
		Host: host, First: protocols.FirstClient, Count: 1, Load: &Adder{},
		New: func(id protocols.NodeID) protocols.Client { return entry.NewClient(config(id)) },
	})

	if err := sim.Run(protocols.Time(50 * time.Millisecond)); err != nil {
		panic(err)
	}
	stats := sim.Stats()
	fmt.Println(stats.Type("APPEND").Sent, "APPEND,", stats.Type("REPLY").Sent, "REPLY,",
		stats.Node(1).Ops[protocols.OpMACVerify], "MACs checked by replica 1")
	// Output:
	// sum 1 after 4ms
	// sum 3 after 4ms
	// sum 6 after 4ms
	// 8 APPEND, 3 REPLY, 4 MACs checked by replica 1
}
