// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"encoding/binary"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// journal is an application whose state is the concatenation of all operations.
type journal struct {
	protocols.Application
	version uint64
	data    []byte
}

func (j *journal) Apply(op []byte, _ protocols.Verify) []byte {
	j.version, j.data = j.version+1, append(j.data, op...)
	return nil
}

func (j *journal) Version() uint64        { return j.version }
func (j *journal) Release(uint64)         {}
func (j *journal) Rollback(uint64) error  { return nil }
func (j *journal) Root() protocols.Digest { return signer(0).Digest(j.data) }

func (j *journal) Snapshot(w io.Writer) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint64(nil, j.version), j.data...))
	return err
}

func (j *journal) Restore(r io.Reader) (err error) {
	if err = binary.Read(r, binary.BigEndian, &j.version); err == nil {
		j.data, err = io.ReadAll(r)
	}
	return err
}

var ring = auth.NewModelled(1, 1)

func signer(replica protocols.NodeID) protocols.Auth { return auth.New(ring.Keys(replica), "", nil) }

const (
	testBlockLength = 4
	timeStep        = 10 * time.Millisecond
)

// world is a simulated network of followers, whose links have a delay of one timeStep. It signs blocks itself, with the
// keys of four replicas.
type world struct {
	t      testing.TB
	ledger *Ledger
	state  journal
	nodes  []*testNode
	now    protocols.Time
}

type testNode struct {
	*Follower
	id           protocols.NodeID
	host         *scripted.Host
	outerNode    protocols.Node
	down         bool
	downlinkRate int // in bytes per second; 0 is unlimited
	inbox        []packet
	sentBytes    int
}

type packet struct {
	from      protocols.NodeID
	arrivesAt protocols.Time
	body      []byte
}

func newWorld(t testing.TB) *world {
	declared := []protocols.Option{{Name: "block", Kind: protocols.OptionInt, Default: testBlockLength, Max: testBlockLength}}
	options, err := protocols.ResolveOptions(declared, nil)
	require.NoError(t, err)
	cfg := &protocols.Config{N: 4, F: 1, Options: options}
	cfg.NewApplication = func() protocols.Application { return new(journal) }
	return &world{t: t, ledger: &Ledger{
		Founding: epoch.Founding(protocols.Byzantine, make([]epoch.Member, 4), 1, 0, nil),
		Config:   func(*epoch.Record) *protocols.Config { return cfg },
	}}
}

// add starts a follower, which is Byzantine if attack is not empty.
func (w *world) add(c Config, attack string) *testNode {
	if c.Ledger = w.ledger; c.Machine == nil {
		c.Machine = NewMachine(new(journal), smr.Certificate{}, nil)
	}
	n := &testNode{Follower: New(c), id: protocols.FirstClient + protocols.NodeID(len(w.nodes))}
	n.host, n.outerNode = scripted.NewHost(ring.Keys(n.id), messageTable, 4), n.Follower
	n.host.Now = w.now
	env := n.host.Env("")
	for _, a := range Attacks() {
		if a.Name == attack {
			options, err := protocols.ResolveOptions(a.Options, nil)
			require.NoError(w.t, err)
			adversary := a.New(&protocols.Config{Self: n.id, N: 4, F: 1}, options, protocols.Group{n.id})
			env, n.outerNode = adversary.Env(0, env), adversary.Node(0, n.outerNode)
		}
	}
	w.nodes = append(w.nodes, n)
	n.outerNode.Start(env, protocols.Boot{})
	return n
}

// addRelay adds a follower that gets its blocks from world.publish, and retains all of them.
func (w *world) addRelay() *testNode { return w.add(Config{Retain: 1 << 30}, "") }

// addLeaf adds a follower whose first upstream is the first of its peers.
func (w *world) addLeaf(peers ...*testNode) *testNode {
	ids := protocols.Group{peers[0].id}
	n := w.add(Config{Peers: func(*epoch.Record) (_, _ protocols.Group) { return ids, nil }}, "")
	for _, p := range peers[1:] {
		ids = append(ids, p.id)
	}
	return n
}

// certifyNextBlock creates and signs the next block. size is the length of each operation in bytes.
func (w *world) certifyNextBlock(size int) *Piece {
	p, h := new(Piece), signer(0)
	for range testBlockLength {
		op := bytes.Repeat([]byte{byte(w.state.version)}, size)
		w.state.Apply(op, nil)
		p.Requests = append(p.Requests, protocols.Request{Timestamp: w.state.version, Op: op})
	}
	c := &p.Certificate
	c.Applied, c.Root, c.Signers = w.state.version, w.state.Root(), protocols.Replicas(2)
	c.Block = smr.NewBlockTree(h, smr.RequestDigests(h, p.Requests)).Root()
	for _, id := range c.Signers {
		c.Signatures = append(c.Signatures, signer(id).Sign(smr.TagCertify, c.Digest(h)))
	}
	return p
}

// pieceOf returns a piece with the requests [from, from+count) of a block, and their Merkle proof.
func pieceOf(block *Piece, from, count int) *Piece {
	tree := smr.NewBlockTree(signer(0), smr.RequestDigests(signer(0), block.Requests))
	return &Piece{block.Certificate, uint32(from), block.Requests[from : from+count], tree.Path(from, count)}
}

func (w *world) publish(blocks, size int, to ...*testNode) {
	for range blocks {
		p := w.certifyNextBlock(size)
		for _, n := range to {
			n.OfferPiece(0, p)
		}
	}
}

// run advances virtual time, and checks all bounds after each step.
func (w *world) run(d time.Duration) {
	for range d / timeStep {
		for _, n := range w.nodes {
			w.transmit(n)
		}
		w.now = w.now.Add(timeStep)
		for _, n := range w.nodes {
			n.host.Advance(n.outerNode, timeStep)
			for ; len(n.inbox) > 0 && n.inbox[0].arrivesAt <= w.now; n.inbox = n.inbox[1:] {
				m, err := Decode(n.inbox[0].body)
				require.NoError(w.t, err)
				n.host.Deliver(n.outerNode, n.inbox[0].from, Path, m)
			}
			for _, b := range n.Bounds(nil) {
				if b.Value > b.Max {
					w.t.Fatalf("%s exceeds a bound: %+v", n.id.Name(), b)
				}
			}
		}
	}
}

func (w *world) transmit(from *testNode) {
	for _, s := range from.host.Sends {
		if s.Path != Path || from.down {
			continue
		}
		to, p := w.nodes[s.To[0]-protocols.FirstClient], packet{from.id, w.now, Encode(s.Message)}
		if n := len(to.inbox); n > 0 {
			p.arrivesAt = max(p.arrivesAt, to.inbox[n-1].arrivesAt)
		}
		if to.downlinkRate > 0 {
			p.arrivesAt = p.arrivesAt.Add(time.Duration(len(p.body)) * time.Second / time.Duration(to.downlinkRate))
		}
		to.inbox, from.sentBytes = append(to.inbox, p), from.sentBytes+len(p.body)
	}
	from.host.Sends = nil
}

func (w *world) requireCaughtUp(n *testNode) {
	w.t.Helper()
	require.Equal(w.t, w.state.version, n.Status().Applied, "%+v", n.Status())
	require.Equal(w.t, w.state.Root(), n.cfg.Machine.Application().Root())
}

// ask returns the immediate reply to a request, or nil.
func (n *testNode) ask(from protocols.NodeID, m protocols.WireMessage) (reply protocols.WireMessage) {
	n.Serve(from, m, func(m protocols.WireMessage) { reply = m })
	return reply
}
