// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/internal/app/merkle"
	"github.com/edgebft/edgebft/internal/federation"
)

// Federation returns a view of the ledger's hub or sites, and of the payments to them, for this module's relays.
func (s *State) Federation() federation.View { return federated{s} }

// federated is a state as a federation.Ledger.
type federated struct{ s *State }

func (f federated) Chain() uint32                                { return f.s.config.chain }
func (f federated) GenesisSupply() uint64                        { return f.s.config.supply }
func (f federated) Peers() []federation.Pair                     { return f.s.index.peers }
func (f federated) Peer(k federation.Pair) *federation.Peer      { return f.s.peers.get(k) }
func (f federated) Row(k federation.RowKey) *federation.Row      { return f.s.packets.get(k) }
func (f federated) PutRow(k federation.RowKey, r federation.Row) { f.s.packets.put(k, r) }
func (f federated) DeleteRow(k federation.RowKey)                { f.s.packets.del(k) }
func (f federated) AccountOf(key [32]byte) uint64                { return f.s.AccountOf(key) }
func (f federated) OnHandedOver(account uint64)                  { f.s.closed(account) }

func (f federated) Prove(key []byte) merkle.Proof {
	proof, _ := f.s.currentTree().Prove(merkle.Path(federation.Table, key))
	return proof
}

func (f federated) WritablePeer(k federation.Pair) *federation.Peer {
	if p := f.s.peers.mut(k); p != nil {
		return p
	}
	return f.s.peers.put(k, federation.Peer{})
}

func (f federated) Credit(account, amount uint64) bool {
	exists := f.s.accounts.get(account) != nil
	if exists {
		f.s.credit(account, amount)
	}
	return exists
}

// addFederationTables adds the tables of peers and packets, and keeps index.peers up to date.
func (s *State) addFederationTables() {
	pair := func(c *codec, k *federation.Pair) {
		c.u32(&k.Local)
		c.u32(&k.Remote)
	}
	s.peers = newTable(s, federation.Table, pair, func(c *codec, v *federation.Peer) { c.fixed(v, federation.PeerSize) })
	s.packets = newTable(s, federation.Table, func(c *codec, k *federation.RowKey) {
		pair(c, &k.Pair)
		c.u64(&k.Number)
	}, func(c *codec, v *federation.Row) { c.fixed(v, federation.RowSize) })

	x := &s.index
	s.peers.added = func(k federation.Pair, _ *federation.Peer) {
		i, _ := slices.BinarySearchFunc(x.peers, k, func(a, b federation.Pair) int {
			return cmp.Or(cmp.Compare(a.Local, b.Local), cmp.Compare(a.Remote, b.Remote))
		})
		x.peers = slices.Insert(x.peers, i, k)
	}
	s.peers.removed = func(k federation.Pair, _ *federation.Peer) {
		i := slices.Index(x.peers, k)
		x.peers = slices.Delete(x.peers, i, i+1)
	}
}

// fixedRecord has its own encoding, of a fixed size.
type fixedRecord interface {
	Append(dst []byte) []byte
	Decode(b []byte) bool
}

func (c *codec) fixed(v fixedRecord, size int) {
	if c.enc {
		c.b = v.Append(c.b)
	} else {
		c.require(v.Decode(c.take(size)))
	}
}
