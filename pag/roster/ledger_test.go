// SPDX-License-Identifier: Apache-2.0

package roster

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/micro"
)

const (
	members = 12
	source  = protocols.FirstAgent + 100
	clerk   = source // the first of four consecutive clerk ids
)

// verdictCollector is a committee node that only stores the verdicts that it receives.
type verdictCollector struct{ verdicts []pag.Verdict }

func (*verdictCollector) Start(protocols.Env, protocols.Boot) {}
func (*verdictCollector) Timeout(protocols.Timer)             {}
func (b *verdictCollector) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if v, ok := m.(*pag.Verdict); ok {
		b.verdicts = append(b.verdicts, *v)
	}
}

// fixture holds verdicts from a simulated run in which node 3 forwards nothing and node 5 crashes.
type fixture struct {
	cfg                 *Config
	ring                *auth.Ring
	cheatingVerdict     pag.Verdict
	unresponsiveVerdict pag.Verdict
}

func newFixture(t testing.TB) *fixture {
	scheme, err := sethash.New("modelled-ristretto255")
	require.NoError(t, err)
	buffermap, err := sethash.NewBuffermap("mac", scheme)
	require.NoError(t, err)
	gossip := &pag.Config{
		Relations: pag.Relations{Successors: 3, Monitors: 3, Targets: 3},
		Genesis:   &pag.Epoch{Members: protocols.Replicas(members), Sources: []protocols.NodeID{source}},
		Scheme:    scheme, Buffermap: buffermap, Window: 2, Expiry: 8, Memory: 4,
		Round: time.Second, Start: protocols.Time(time.Second), Committee: protocols.Group{source + 50},
		Produce: func(protocols.NodeID, uint64) [][]byte { return [][]byte{{1}, {2}, {3}} },
	}
	require.NoError(t, gossip.Check())
	sim, err := netsim.New(netsim.Config{
		Seed: 1, Cluster: 7, Table: protocols.NewMessageTable(pag.MessageTypes()),
		Topology: &topology.Topology{
			Places: []topology.Place{{Name: "here"}},
			Paths:  [][]topology.Path{{{Floor: int64(10 * time.Millisecond), Burst: 1}}},
		},
		Faults: []netsim.Fault{{
			Kind: netsim.FaultCrash, At: protocols.Time(3 * time.Second), Nodes: []protocols.NodeID{5},
		}},
	})
	require.NoError(t, err)
	attacks := pag.Attacks()
	hoard := attacks[slices.IndexFunc(attacks, func(a protocols.Attack) bool { return a.Name == "hoard" })]
	options, err := protocols.ResolveOptions(hoard.Options, nil)
	require.NoError(t, err)
	add := func(id protocols.NodeID, n protocols.Node, behaviour protocols.Adversary) {
		host, err := sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		_, err = sim.AddNode(netsim.NodeSpec{ID: id, Host: host, Adversary: behaviour, New: func() []protocols.Node {
			return []protocols.Node{n}
		}})
		require.NoError(t, err)
	}
	for id := range protocols.NodeID(members) {
		var behaviour protocols.Adversary
		if id == 3 {
			behaviour = hoard.New(&protocols.Config{}, options, nil)
		}
		add(id, pag.New(gossip), behaviour)
	}
	add(source, pag.New(gossip), nil)
	box := new(verdictCollector)
	add(source+50, box, nil)
	require.NoError(t, sim.Run(protocols.Time(10*time.Second)))

	w := &fixture{ring: auth.NewModelled(7, 1)}
	find := func(id protocols.NodeID) pag.Verdict {
		i := slices.IndexFunc(box.verdicts, func(v pag.Verdict) bool { return v.Accused == id })
		require.GreaterOrEqual(t, i, 0)
		return box.verdicts[i]
	}
	w.cheatingVerdict, w.unresponsiveVerdict = find(3), find(5)
	require.Equal(t, pag.Unbalanced, w.cheatingVerdict.Kind)
	require.Equal(t, pag.Unresponsive, w.unresponsiveVerdict.Kind)
	w.cfg = &Config{
		Gossip: gossip, Clerks: protocols.Group{clerk, clerk + 1, clerk + 2, clerk + 3}, Faulty: 1,
		Judge: auth.New(w.ring.Keys(0), "", nil),
	}
	return w
}

func (w *fixture) ledger() *Ledger {
	return NewLedger(w.cfg, micro.New(micro.Config{ReplyBytes: 8})).(*Ledger)
}

func (w *fixture) auth(id protocols.NodeID) protocols.Auth { return auth.New(w.ring.Keys(id), "", nil) }

// submit applies m as a clerk's signed operation of the given round, and returns the decision.
func (w *fixture) submit(t require.TestingT, l *Ledger, signer protocols.NodeID, round uint64, m Minutes) *Decision {
	m.Clerk, m.Round = signer, round
	d, err := DecodeDecision(l.Apply(m.Operation(w.auth(signer)), nil))
	require.NoError(t, err)
	return d
}

func (w *fixture) petition(id protocols.NodeID, epoch uint64, leave bool) Minutes {
	p := Petition{Node: id, Epoch: epoch, Leave: leave}
	p.Sign(w.auth(id))
	return Minutes{Petitions: []Petition{p}}
}

// A convicted node is removed in the next epoch, whose start follows from the median of the clerks' rounds. A node that
// was only unresponsive may rejoin.
func TestEviction(t *testing.T) {
	w := newFixture(t)
	l := w.ledger()
	genesis := l.Root()
	require.False(t, w.submit(t, l, clerk, 10, Minutes{}).Pending)
	require.Equal(t, genesis, l.Root(), "an idle clerk changes nothing")

	// Invalid verdicts leave the state unchanged.
	for name, change := range map[string]func(v *pag.Verdict){
		"another node":    func(v *pag.Verdict) { v.Accused = 4 },
		"another round":   func(v *pag.Verdict) { v.Round++ },
		"another offence": func(v *pag.Verdict) { v.Kind = pag.TwoReports },
		"a signature": func(v *pag.Verdict) {
			v.Acks = slices.Clone(v.Acks)
			v.Acks[0].Signature = make([]byte, 64)
		},
	} {
		forged := w.cheatingVerdict
		change(&forged)
		require.False(t, w.submit(t, l, clerk+1, 10, Minutes{Verdicts: []pag.Verdict{forged}}).Pending, name)
		require.Equal(t, genesis, l.Root(), name)
	}

	both := Minutes{Verdicts: []pag.Verdict{w.cheatingVerdict, w.unresponsiveVerdict}}
	require.True(t, w.submit(t, l, clerk, 11, both).Pending)
	leaving := l.Root()
	require.NotEqual(t, genesis, leaving)
	require.Empty(t, w.submit(t, l, clerk+3, 1<<40, both).Epochs, "two clerks, one with a false round")
	w.submit(t, l, clerk, 11, Minutes{})
	w.submit(t, l, clerk, 9, Minutes{})
	require.Len(t, l.state.Epochs, 1, "each clerk counts once")
	forged := Minutes{Clerk: clerk + 2, Round: 12}
	l.Apply(forged.Operation(w.auth(clerk)), nil)
	require.Len(t, l.state.Epochs, 1, "signed by another clerk")
	d := w.submit(t, l, clerk+1, 12, Minutes{})
	require.False(t, d.Pending)
	require.Len(t, d.Epochs, 1)
	e := d.Epochs[0]
	require.Equal(t, uint64(1), e.Number)
	require.Equal(t, uint64(12+DefaultLead), e.First, "the median of 11, 12 and 2^40")
	require.Equal(t, []protocols.NodeID{0, 1, 2, 4, 6, 7, 8, 9, 10, 11}, e.Members)
	require.Equal(t, w.cfg.Gossip.Genesis.Seed, e.Seed)
	after := l.Root()
	w.submit(t, l, clerk+2, 13, both)
	require.Equal(t, after, l.Root(), "a verdict counts once")

	// Node 5 can rejoin, but only with its own signed petition. Node 3 is barred.
	w.submit(t, l, clerk, 14, w.petition(3, 1, false))
	w.submit(t, l, clerk, 14, w.petition(5, 0, false))
	stolen := w.petition(5, 1, false)
	stolen.Petitions[0].Signature = w.petition(6, 1, false).Petitions[0].Signature
	w.submit(t, l, clerk, 14, stolen)
	require.Equal(t, after, l.Root())
	back := w.petition(5, 1, false)
	require.True(t, w.submit(t, l, clerk, 20, back).Pending)
	w.submit(t, l, clerk+1, 12, Minutes{})
	require.True(t, w.submit(t, l, clerk+2, 0, Minutes{}).Pending, "replayed rounds do not count")
	w.submit(t, l, clerk+1, 20, Minutes{})
	w.submit(t, l, clerk+2, 20, Minutes{})
	require.Equal(t, []protocols.NodeID{0, 1, 2, 4, 5, 6, 7, 8, 9, 10, 11}, l.state.latestEpoch().Members)
	after = l.Root()
	w.submit(t, l, clerk, 30, both)
	w.submit(t, l, clerk, 31, back)
	require.Equal(t, after, l.Root(), "replayed verdicts and petitions have no effect")

	// Node 6 leaves voluntarily.
	require.True(t, w.submit(t, l, clerk, 40, w.petition(6, 2, true)).Pending)
}

// A proof of cheating bars a node whether it arrives while the node is leaving, after it has left, or after it has
// rejoined.
func TestCheaterCannotEvadeBanByLeaving(t *testing.T) {
	w := newFixture(t)
	proof := Minutes{Verdicts: []pag.Verdict{w.cheatingVerdict}}
	for _, after := range []int{0, 1, 2} { // epochs until the proof comes
		l := w.ledger()
		round := uint64(10)
		next := func(m Minutes) {
			for i := range protocols.NodeID(3) {
				w.submit(t, l, clerk+i, round, m)
			}
			round += 10
		}
		w.submit(t, l, clerk, 9, w.petition(3, 0, true))
		if after > 0 {
			next(Minutes{})
			require.False(t, l.state.isMemberOrSource(3))
		}
		if after > 1 {
			next(w.petition(3, 1, false))
			require.True(t, l.state.isMemberOrSource(3))
		}
		next(proof)
		require.False(t, l.state.isMemberOrSource(3), "%d epochs", after)
		before := l.Root()
		next(proof)
		next(w.petition(3, l.state.latestEpoch().Number, false))
		require.Equal(t, before, l.Root(), "%d epochs", after)
	}
}

// Rounds that clerks reported for a cancelled change are not reused for the next change, so no epoch begins in the
// past.
func TestStaleClerkRoundsAreDiscarded(t *testing.T) {
	w := newFixture(t)
	l := w.ledger()
	next := func(round uint64, m Minutes) {
		for i := range protocols.NodeID(3) {
			w.submit(t, l, clerk+i, round, m)
		}
	}
	next(10, w.petition(3, 0, true))
	w.submit(t, l, clerk, 20, w.petition(3, 1, false))
	w.submit(t, l, clerk+1, 20, Minutes{})
	require.False(t, w.submit(t, l, clerk+2, 20, Minutes{Verdicts: []pag.Verdict{w.cheatingVerdict}}).Pending)
	require.True(t, w.submit(t, l, clerk+2, 500, w.petition(7, 1, true)).Pending)
	next(501, Minutes{})
	require.Equal(t, uint64(501+DefaultLead), l.state.latestEpoch().First)
}

// A member that petitions in every round causes no new epoch before the previous epoch has begun.
func TestChurnCannotAccelerateEpochs(t *testing.T) {
	w := newFixture(t)
	l := w.ledger()
	for round := uint64(1); round <= 40; round++ {
		last := l.state.latestEpoch()
		for i := range protocols.NodeID(3) {
			w.submit(t, l, clerk+i, round, w.petition(7, last.Number, false))
		}
		if e := l.state.latestEpoch(); e != last {
			require.LessOrEqual(t, last.First, round)
		}
	}
	require.Len(t, l.state.Epochs, 1+40/DefaultLead)
}

// A clerk submits each proof of cheating once, even if the accused has left.
func TestClerkSubmitsProofAgainstFormerMember(t *testing.T) {
	w := newFixture(t)
	l := w.ledger()
	var results [][]byte
	proofs := 0
	c := NewClerk(w.cfg, func(op []byte) {
		m, err := decodeMinutes(op)
		require.NoError(t, err)
		proofs += len(m.Verdicts)
		results = append(results, l.Apply(op, nil))
	}, nil)
	c.Start(&stubEnv{auth: w.auth(clerk)})
	c.state.Epochs = append(c.state.Epochs, c.state.latestEpoch().Next(5, []protocols.NodeID{3, 5}, nil))
	for round := range uint64(3) {
		c.OnVerdict(1, &w.cheatingVerdict)
		c.OnVerdict(1, &w.unresponsiveVerdict)
		c.Round(round)
		for _, r := range results {
			c.Result(r)
		}
		results = nil
		require.Len(t, l.state.Barred, 1)
	}
	require.Equal(t, 1, proofs)
	require.Empty(t, c.ignoredSenders)
	c.OnPetition(3, &w.petition(3, 1, false).Petitions[0])
	require.Empty(t, c.queue.petitions)
}

// stubEnv implements the Env methods that a clerk uses.
type stubEnv struct {
	protocols.Env
	auth protocols.Auth
}

func (d *stubEnv) Self() protocols.NodeID                           { return clerk }
func (d *stubEnv) Auth() protocols.Auth                             { return d.auth }
func (d *stubEnv) Multicast(protocols.Group, protocols.WireMessage) {}

// After any sequence of rollbacks, releases and snapshot restores, the ledger equals a replay of the remaining
// operations.
func TestLedgerRollbackAndRestoreMatchReplay(t *testing.T) {
	w := newFixture(t)
	ops := [][]byte{[]byte("operation"), []byte(magic + "nonsense")}
	round := uint64(1)
	add := func(m Minutes) {
		for i := range protocols.NodeID(3) {
			m.Clerk, m.Round = clerk+i, round
			ops = append(ops, m.Operation(w.auth(clerk+i)))
		}
		round++
	}
	add(Minutes{Verdicts: []pag.Verdict{w.cheatingVerdict}})
	add(Minutes{Verdicts: []pag.Verdict{w.unresponsiveVerdict}})
	add(w.petition(7, 0, true))
	add(w.petition(7, 1, false))
	add(w.petition(5, 1, false))
	rapid.Check(t, func(t *rapid.T) {
		l := w.ledger()
		var done [][]byte
		released := 0
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			switch rapid.IntRange(0, 6).Draw(t, "action") {
			default:
				op := rapid.SampledFrom(ops).Draw(t, "operation")
				l.Apply(op, nil)
				done = append(done, op)
			case 4:
				to := rapid.IntRange(released, len(done)).Draw(t, "back to")
				require.NoError(t, l.Rollback(uint64(to)))
				done = done[:to]
			case 5:
				released = rapid.IntRange(released, len(done)).Draw(t, "release")
				l.Release(uint64(released))
			case 6:
				var b bytes.Buffer
				require.NoError(t, l.Snapshot(&b))
				other := w.ledger()
				require.Error(t, other.Restore(bytes.NewReader(b.Bytes()[:b.Len()/2])))
				require.NoError(t, other.Restore(&b))
				l, released = other, len(done)
			}
			direct := w.ledger()
			for _, op := range done {
				direct.Apply(op, nil)
			}
			require.Equal(t, uint64(len(done)), l.Version())
			require.Equal(t, direct.Root(), l.Root())
		}
	})
}

// Proven queries link both the application's results and the membership to the ledger's root.
func TestProvenQuery(t *testing.T) {
	w := newFixture(t)
	l := w.ledger()
	l.Apply([]byte("operation"), nil)
	inside, result, err := Open(l.Root(), l.Query(ProvenQuery([]byte("q"))))
	require.NoError(t, err)
	require.Equal(t, l.Application.Root(), inside)
	require.Equal(t, l.Application.Query([]byte("q")), result)
	answer := l.Query(ProvenQuery(nil))
	e, err := OpenEpoch(l.Root(), answer)
	require.NoError(t, err)
	require.Equal(t, w.cfg.Gossip.Genesis.Members, e.Members)
	for i := range answer {
		forged := slices.Clone(answer)
		forged[i] ^= 1
		_, err := OpenEpoch(l.Root(), forged)
		require.Error(t, err, "byte %d of %d", i, len(answer))
	}
}

func FuzzLedger(f *testing.F) {
	w := newFixture(f)
	m := Minutes{Clerk: clerk, Round: 1, Verdicts: []pag.Verdict{w.unresponsiveVerdict}}
	f.Add(m.Operation(w.auth(clerk)))
	f.Add([]byte(magic))
	f.Fuzz(func(t *testing.T, op []byte) {
		l := w.ledger()
		before := l.Root()
		l.Apply(op, nil)
		for _, id := range l.state.Leaving {
			require.Contains(t, []protocols.NodeID{3, 5}, id, "only nodes 3 and 5 were convicted")
		}
		require.NoError(t, l.Rollback(0))
		require.Equal(t, before, l.Root())
		_ = l.Restore(bytes.NewReader(op))
	})
}

// An inactive member is left out for one epoch. If nearly all members were inactive, they are readmitted together,
// because no valid epoch could be formed without them.
func TestInactiveMembersRejoin(t *testing.T) {
	w := newFixture(t)
	ask := func(l *Ledger, round uint64, ids ...protocols.NodeID) *pag.Epoch {
		var all Minutes
		for _, id := range ids {
			all.Petitions = append(all.Petitions, w.petition(id, l.state.latestEpoch().Number, false).Petitions...)
		}
		for i := range protocols.NodeID(3) {
			w.submit(t, l, clerk+i, round, all)
		}
		require.False(t, l.state.changePending())
		return l.state.latestEpoch()
	}
	l := w.ledger()
	e := ask(l, 5, 4, 7)
	require.Equal(t, []protocols.NodeID{0, 1, 2, 3, 5, 6, 8, 9, 10, 11}, e.Members)
	require.Empty(t, e.Joined)
	e = ask(l, 20, 4, 7)
	require.EqualValues(t, protocols.Replicas(members), e.Members)
	require.Equal(t, []protocols.NodeID{4, 7}, e.Joined)

	nearly := protocols.Replicas(members - 2)
	e = ask(l, 40, nearly...)
	require.EqualValues(t, protocols.Replicas(members), e.Members)
	require.EqualValues(t, nearly, e.Joined)

	// A cheater is removed even if it has already asked to rejoin.
	l = w.ledger()
	w.submit(t, l, clerk, 9, w.petition(3, 0, false))
	w.submit(t, l, clerk, 10, Minutes{Verdicts: []pag.Verdict{w.cheatingVerdict}})
	e = ask(l, 11, nearly...)
	require.NotContains(t, e.Members, protocols.NodeID(3))
	require.Len(t, e.Members, members-1)
}
