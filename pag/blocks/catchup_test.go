// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/pag/roster" //lint:ignore SA1019 deprecated together with this package
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/market"
)

// A restarted node fetches the missed blocks from its peers, or a state if they no longer retain the blocks. This works
// even if some peers send corrupted data.
func TestCatchUp(t *testing.T) {
	const edges, total = 16, 600
	for _, c := range testenv.Sample([]struct {
		name  string
		block uint64
		state bool
	}{{"blocks", 50, false}, {"state", 10, true}}, 1) {
		t.Run(c.name, func(t *testing.T) {
			s := setup{
				Setup: cluster.Setup{Clients: 4, PerClient: total / 4, OpBytes: 1000}, edges: edges, blockSize: c.block,
				adversaries: map[protocols.NodeID]protocols.Adversary{},
			}
			s.Config = func(cfg *netsim.Config) {
				cfg.Faults = append(cfg.Faults, netsim.Fault{
					Kind: netsim.FaultCrash, At: protocols.Time(50 * time.Millisecond), For: 3 * time.Second,
					Nodes: []protocols.NodeID{firstEdge + 3},
				})
			}
			for i := range protocols.NodeID(5) { // five peers corrupt their responses
				s.adversaries[firstEdge+10+i] = responseCorrupter{}
			}
			w := newSimulation(t, s)
			require.True(t, w.Answered(t, time.Minute, total))
			w.Run(t, 30*time.Second)
			late := w.edges[3]
			require.GreaterOrEqual(t, late.machine.Certificate().Applied, uint64(total))
			app, _ := late.State()
			require.Equal(t, late.machine.Certificate().Root, app.Root())
			// The node was evicted as unresponsive and then readmitted.
			epochs := w.validators[0].Epochs()
			require.False(t, slices.Contains(epochs[1].Members, firstEdge+3))
			require.Contains(t, epochs[len(epochs)-1].Members, firstEdge+3)
			require.False(t, late.gossip.Away())
			seen := w.appliedAt[firstEdge+3]
			require.Equal(t, c.state, len(seen) < total/int(c.block), "%d blocks", len(seen))
			named := 0
			for event, times := range w.suspects {
				if strings.Contains(event, "unresponsive") {
					continue
				}
				require.Regexp(t, `^suspect 10737428(34|35|36|37|38): `, event)
				named += times
			}
			require.Positive(t, named, "%v", w.suspects)
		})
	}
}

// responseCorrupter corrupts the blocks and states that a node serves.
type responseCorrupter struct{}

func (responseCorrupter) Node(_ int, n protocols.Node) protocols.Node { return n }
func (responseCorrupter) Env(_ int, e protocols.Env) protocols.Env    { return corruptingEnv{e} }

type corruptingEnv struct{ protocols.Env }

func (e corruptingEnv) Sub(label string) protocols.Env { return corruptingEnv{e.Env.Sub(label)} }

func (e corruptingEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	flip := func(b []byte) []byte {
		b = slices.Clone(b)
		b[len(b)/2] ^= 1
		return b
	}
	switch x := m.(type) {
	case *follow.Blocks:
		if len(x.Pieces) > 0 {
			m = &follow.Blocks{ID: x.ID, Pieces: []follow.Encoded{{Bytes: flip(x.Pieces[0].Bytes)}}}
		}
	case *follow.Head:
		if x.Latest != nil {
			c := *x.Latest
			c.Root[0] ^= 1
			m = &follow.Head{ID: x.ID, Latest: &c, HasState: true}
		}
	case *follow.State:
		s := *x
		s.Data = flip(s.Data)
		m = &s
	}
	e.Env.Send(to, m)
}

// reader sends one READ to an edge node after 6 s.
type reader struct {
	env     protocols.Env
	to      protocols.NodeID
	query   []byte
	answers []*Answer
}

func (r *reader) Start(env protocols.Env, _ protocols.Boot) {
	r.env = env.Sub(Path)
	r.env.SetTimer(6*time.Second, 0, 0)
}

func (r *reader) Timeout(protocols.Timer) { r.env.Send(r.to, &Read{ID: 7, Query: r.query}) }

func (r *reader) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if a, ok := m.(*Answer); ok {
		r.answers = append(r.answers, a)
	}
}

// An edge node answers with a proof that needs nothing but the keys of the replicas.
func TestReadReturnsVerifiableProof(t *testing.T) {
	genesis := &market.Genesis{Chain: 7, Replicas: []uint64{1}}
	genesis.Accounts = []market.GenesisAccount{{ID: 1, Key: [32]byte{1}}, {ID: 10, Key: [32]byte{2}, Balance: 100}}
	app := func() protocols.Application {
		s, err := market.New(genesis)
		require.NoError(t, err)
		return s
	}
	w := newSimulation(t, setup{Setup: cluster.Setup{Clients: 2, PerClient: 50, App: app}, edges: 8, blockSize: 20})
	account := market.NewQuery(market.QueryAccount|market.QueryProof, uint64(10))
	r := &reader{to: firstEdge + 2, query: roster.ProvenQuery(account)}
	host, err := w.Sim.AddHost(netsim.HostSpec{})
	require.NoError(t, err)
	_, err = w.Sim.AddNode(netsim.NodeSpec{ID: protocols.FirstAgent + 500, Host: host, New: func() []protocols.Node {
		return []protocols.Node{r}
	}})
	require.NoError(t, err)
	require.True(t, w.Answered(t, time.Minute, 100))
	w.Run(t, 10*time.Second)
	require.Len(t, r.answers, 1)

	verifier := auth.New(auth.NewModelled(cluster.ID, w.Seed+1).Keys(protocols.FirstAgent+500), "", nil)
	var balance uint64
	verify := func(m *Answer) error {
		return m.Verify(verifier, 4, 1, func(root protocols.Digest, result []byte) error {
			root, result, err := roster.Open(root, result)
			if err != nil {
				return err
			}
			p, err := market.DecodeProven(account, result)
			if err != nil {
				return err
			}
			if err := p.Verify(market.Hash(root)); err != nil {
				return err
			}
			var account market.Account
			if err := market.DecodeRecord(p.Body, &account); err != nil {
				return err
			}
			balance = account.Balance
			return nil
		})
	}
	a := r.answers[0]
	require.NoError(t, verify(a))
	require.Equal(t, uint64(100), balance)
	refused := 0
	for i := range a.Result {
		forged := *a
		forged.Result = slices.Clone(a.Result)
		forged.Result[i] ^= 1
		// The proof does not cover the answer's time and version, so some bit flips go undetected.
		if verify(&forged) != nil {
			refused++
		} else {
			require.Equal(t, uint64(100), balance, "byte %d of %d", i, len(a.Result))
		}
	}
	require.Greater(t, refused, len(a.Result)*3/4)
	forged := *a
	forged.Certificate.Root[0] ^= 1
	require.ErrorContains(t, verify(&forged), "does not verify")
}

// After all replicas and validators restart at once, edge nodes continue to apply blocks and the validators rejoin the
// gossip.
func TestCommitteeRestarts(t *testing.T) {
	const edges, block, total = 12, 20, 800
	s := setup{Setup: cluster.Setup{
		Clients: 4, PerClient: total / 4, OpBytes: 100,
		Options: map[string]int64{"snapshot_every": 50, "checkpoint": 4},
	}, edges: edges, blockSize: block}
	s.Config = func(cfg *netsim.Config) {
		f := netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(3 * time.Second), For: 100 * time.Millisecond}
		for i := range protocols.NodeID(4) {
			f.Nodes = append(f.Nodes, i, firstValidator+i)
		}
		cfg.Faults = append(cfg.Faults, f)
	}
	w := newSimulation(t, s)
	require.True(t, w.Answered(t, time.Minute, total))
	w.Run(t, 20*time.Second)
	for i, e := range w.edges {
		require.GreaterOrEqual(t, e.machine.Certificate().Applied, uint64(total), "edge %d", i)
	}
	for i, v := range w.validators {
		require.False(t, v.gossip.Away(), "validator %d", i)
	}
}
