// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/base/merkle"
)

// Federation returns a view of the ledger's peers (its hub or its sites) and of the payments sent to them. The view is
// meant for the relays in this module.
func (s *State) Federation() federation.View { return federationLedger{s} }

// federationLedger adapts a State to the interface federation.Ledger.
type federationLedger struct{ s *State }

func (f federationLedger) Chain() uint32                                { return f.s.config.currentChainID }
func (f federationLedger) GenesisSupply() uint64                        { return f.s.config.supply }
func (f federationLedger) Peers() []federation.Pair                     { return f.s.index.peers }
func (f federationLedger) Peer(k federation.Pair) *federation.Peer      { return f.s.peers.get(k) }
func (f federationLedger) Row(k federation.RowKey) *federation.Row      { return f.s.packets.get(k) }
func (f federationLedger) PutRow(k federation.RowKey, r federation.Row) { f.s.packets.put(k, r) }
func (f federationLedger) DeleteRow(k federation.RowKey)                { f.s.packets.del(k) }
func (f federationLedger) AccountOf(key [32]byte) uint64                { return f.s.AccountOf(key) }

func (f federationLedger) OnHandedOver(account uint64) { f.s.removeOpenObject(account) }

func (f federationLedger) Prove(key []byte) merkle.Proof {
	proof, _ := f.s.currentTree().Prove(merkle.Path(federation.Table, key))
	return proof
}

func (f federationLedger) WritablePeer(k federation.Pair) *federation.Peer {
	if p := f.s.peers.mut(k); p != nil {
		return p
	}
	return f.s.peers.put(k, federation.Peer{})
}

func (f federationLedger) Credit(account, amount uint64) bool {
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
	s.peers = newTable(s, federation.Table, pair, func(c *codec, v *federation.Peer) { c.fixedSizeRecord(v, federation.PeerSize) })
	s.packets = newTable(s, federation.Table, func(c *codec, k *federation.RowKey) {
		pair(c, &k.Pair)
		c.u64(&k.Number)
	}, func(c *codec, v *federation.Row) { c.fixedSizeRecord(v, federation.RowSize) })

	x := &s.index
	s.peers.onAdd = func(k federation.Pair, _ *federation.Peer) {
		i, _ := slices.BinarySearchFunc(x.peers, k, func(a, b federation.Pair) int {
			return cmp.Or(cmp.Compare(a.Local, b.Local), cmp.Compare(a.Remote, b.Remote))
		})
		x.peers = slices.Insert(x.peers, i, k)
	}
	s.peers.onRemove = func(k federation.Pair, _ *federation.Peer) {
		i := slices.Index(x.peers, k)
		x.peers = slices.Delete(x.peers, i, i+1)
	}
}

// fixedRecord is a record that encodes itself into a fixed number of bytes.
type fixedRecord interface {
	Append(dst []byte) []byte
	Decode(b []byte) bool
}

func (c *codec) fixedSizeRecord(v fixedRecord, size int) {
	if c.isEncoding {
		c.b = v.Append(c.b)
	} else {
		c.requireCanonical(v.Decode(c.take(size)))
	}
}
