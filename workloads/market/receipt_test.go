// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// newV2Kit returns a kit under version 2 of the rules.
func newV2Kit(t testing.TB, edit ...func(*Genesis)) *kit { return newKit(testWithRules{t, 2}, edit...) }

// queryWithProof queries a record with a proof, and requires the proof to verify.
func queryWithProof(k *kit, into Record, kind QueryKind, args ...any) {
	k.t.Helper()
	q := NewQuery(kind|QueryProof, args...)
	p, err := DecodeProven(q, k.s.Query(q))
	require.NoError(k.t, err)
	require.True(k.t, p.Found)
	require.NoError(k.t, p.Verify(Hash(k.s.Root())))
	require.NoError(k.t, DecodeRecord(p.Body, into))
	require.Error(k.t, DecodeRecord(append(p.Body, 0), into))
}

// restoreFromSnapshot returns a state restored from the kit's snapshot, and requires it to produce an identical
// snapshot.
func restoreFromSnapshot(k *kit, g *Genesis) *State {
	k.t.Helper()
	var snap, again bytes.Buffer
	require.NoError(k.t, k.s.Snapshot(&snap))
	s, err := New(g)
	require.NoError(k.t, err)
	require.NoError(k.t, s.Restore(bytes.NewReader(snap.Bytes())))
	require.Equal(k.t, k.s.Root(), s.Root())
	require.NoError(k.t, s.Snapshot(&again))
	require.Equal(k.t, snap.Bytes(), again.Bytes())
	return s
}

// An account's row records the outcome of the last transaction that consumed its nonce.
func TestReceipt(t *testing.T) {
	k := newV2Kit(t)
	receipt := func(name string) *Receipt {
		var a Account
		queryWithProof(k, &a, QueryAccount, accountNamed(name))
		require.Equal(t, k.account(name), a)
		return a.Last
	}
	id := func() Hash {
		x, _, err := DecodeTx(k.lastTx)
		require.NoError(t, err)
		return x.ID()
	}
	require.Nil(t, receipt("alice"))
	k.mustSend("alice", &ChannelOpen{Payee: 121, Deposit: 5, SettleMS: 100})
	channel := k.resultID()
	opened := &Receipt{id(), OK, channel}
	require.Equal(t, opened, receipt("alice"))
	require.Nil(t, receipt("bob"), "only the sender gets a receipt")

	k.mustReject(ErrFunds, "alice", &ChannelDeposit{channel, 1 << 60})
	refused := &Receipt{id(), ErrFunds, ID{}}
	require.Equal(t, refused, receipt("alice"))
	require.Equal(t, ErrNonceReplay, k.apply(k.lastTx))
	require.Equal(t, refused, receipt("alice"), "a rejected envelope does not change the receipt")

	k.mustSend("registrar", &AccountOpen{Key: k.scheme.Public(seedOf("new")), Scheme: SchemeEd25519}, Signer{Role: RoleNewKey, Seed: seedOf("new")})
	require.Equal(t, &Receipt{id(), OK, expiryIDOfAccount(1000)}, receipt("registrar"))

	s := restoreFromSnapshot(k, kitGenesis(modelledScheme, func(g *Genesis) { g.Rules = 2 }))
	a, _ := s.Account(accountNamed("alice"))
	require.Equal(t, refused, a.Last)

	version := k.s.Version()
	require.NoError(t, k.s.Rollback(version-3))
	require.Equal(t, opened, receipt("alice"))
	require.NoError(t, k.s.Rollback(0))
	require.Nil(t, receipt("alice"))
}

// A batch has one code for each device in its result, and no id.
func TestReceiptOfABatch(t *testing.T) {
	k := newV2Kit(t, withDevice("d1"), withDevice("d2"))
	a := attemptBatch(func(*AuctionBatchOpen) {})(testWithRules{t, 2})
	for range 8 { // eight codes take 16 bytes, which must not be mistaken for an id
		a.p.(*AuctionBatchOpen).Devices = append(a.p.(*AuctionBatchOpen).Devices, fill16(byte(0xF0+len(a.p.(*AuctionBatchOpen).Devices))))
	}
	a.p.(*AuctionBatchOpen).Devices = a.p.(*AuctionBatchOpen).Devices[2:]
	k.mustSend("bob", a.p)
	require.Len(t, BatchCodes(k.lastResult), 8)
	require.Zero(t, k.account("bob").Last.Made)
}

// A grant stores the sealed access key for an auction's winner, or the buyer's sealed credential for the broker.
func TestGrantsStoreSealedBytes(t *testing.T) {
	a := newAuctionFixture(testWithRules{t, 2}, AuctionOpen{})
	a.commit(OK, "bob", 2000, 3000)
	a.advanceTo(100)
	a.reveal(OK, "bob", 2000)
	a.advanceTo(200)
	key := bytes.Repeat([]byte{7}, SealedSize)
	for _, size := range []int{0, 1, SealedSize - 1, SealedSize + 1, MaxSealed} {
		a.mustReject(ErrSealed, "alice", &KeyDeliver{Auction: a.id, SealedKey: make([]byte, size)})
	}
	a.mustSend("alice", &KeyDeliver{Auction: a.id, SealedKey: key, KeyHash: fill32(8)})
	var g Grant
	queryWithProof(a.kit, &g, QueryGrant, a.deviceID("d1"), accountNamed("bob"))
	require.Equal(t, Grant{Start: 200, End: 5200, Ref: a.id, KeyHash: fill32(8), Sealed: string(key)}, g)

	a.mustSend("alice", &TopicPut{Device: a.deviceID("d1"), Kind: Live, UnitPrice: 1, UnitMS: 10})
	topic := a.resultID()
	buy := func(cred []byte, want string) {
		t.Helper()
		a.mustSend("carol", &AccessBuy{Topic: topic, Units: 1, MaxTotal: 1, Cred: cred})
		var g Grant
		queryWithProof(a.kit, &g, QueryGrant, topic, accountNamed("carol"))
		require.Equal(t, want, g.Sealed)
	}
	first, second := bytes.Repeat([]byte{1}, SealedSize), bytes.Repeat([]byte{2}, SealedSize)
	buy(nil, "")
	buy(first, string(first))
	a.mustReject(ErrSealed, "carol", &AccessBuy{Topic: topic, Units: 1, MaxTotal: 1, Cred: first[1:]})
	buy(nil, string(first))
	buy(second, string(second))
	a.advanceTo(1000) // access is long over
	buy(nil, string(second))
	restoreFromSnapshot(a.kit, kitGenesis(modelledScheme, func(g *Genesis) { g.Rules = 2 }, withDevice("d1"),
		withDevice("d2")))
	require.NoError(t, a.s.Rollback(a.s.Version()-3))
	g, _ = a.s.Grant(topic, accountNamed("carol"))
	require.Equal(t, string(first), g.Sealed)
}

// The last ReadingsKept readings of a device can be queried.
func TestRecentReadingsAreRetained(t *testing.T) {
	k := newV2Kit(t, withDevice("d1"), withParam(ReadingsKept, 3))
	d := k.deviceID("d1")
	var all []Reading
	read := func(kept int) {
		t.Helper()
		n := uint64(len(all) + 1)
		all = append(all, Reading{n, 10 * n, -5 * int64(n), 9})
		k.mustSend("gateway", &ReadingAppend{d, n, 10 * n, -5 * int64(n), 9})
		var r Readings
		queryWithProof(k, &r, QueryReadings, d)
		require.Equal(t, all[len(all)-kept:], r.Last)
		require.Equal(t, r.Last, k.s.Readings(d))
	}
	for _, kept := range []int{1, 2, 3, 3, 3} {
		read(kept)
	}
	restoreFromSnapshot(k, kitGenesis(modelledScheme, func(g *Genesis) { g.Rules = 2 }, withDevice("d1"),
		withParam(ReadingsKept, 3)))
	set := func(value uint64) {
		k.mustSend("admin1", &ParamSet{ReadingsKept, value, k.s.Version() + 2}, k.signer("admin2", RoleAdmin))
	}
	set(2)
	read(2)
	set(maxReadings)
	for kept := 3; kept <= 5; kept++ {
		read(kept)
	}
	set(0)
	k.mustSend("gateway", &ReadingAppend{d, uint64(len(all)) + 1, 1000, 1, 9})
	require.Empty(t, k.s.Readings(d))
	require.NoError(t, k.s.Rollback(k.s.Version()-1))
	require.Equal(t, all[len(all)-5:], k.s.Readings(d))
	require.NoError(t, k.s.Rollback(k.s.Version()-4))
	require.Equal(t, all[len(all)-5:len(all)-3], k.s.Readings(d))
}

// A row with the maximum number of readings stays within the size limit for rows in a snapshot.
func TestReadingsFitARow(t *testing.T) {
	c := codec{isEncoding: true}
	r := Readings{make([]Reading, maxReadings)}
	r.encodeOrDecode(&c)
	require.Less(t, len(c.b)+16, maxRowBytes)
	low, high := ReadingsKept.Bounds()
	require.Zero(t, low)
	require.EqualValues(t, maxReadings, high)
}

// The queries that a wallet needs work, with proofs where available.
func TestWalletReads(t *testing.T) {
	k := newV2Kit(t, withDevice("d1"))
	k.advanceTo(70)
	var c Clock
	queryWithProof(k, &c, QueryClock)
	require.Equal(t, k.s.Clock(), c)
	var m Model
	queryWithProof(k, &m, QueryModel, fill16(0x4D))
	require.Equal(t, Model{OEM: accountNamed("oem"), Class: 7}, m)
	d := postService(testWithRules{t, 2}, ServicePost{})
	d.offer(OK, "p1", 500, 100, 9000)
	var o Offer
	queryWithProof(d.kit, &o, QueryOffer, d.id, accountNamed("p1"))
	require.Equal(t, uint64(500), o.Price)

	a, err := DecodeAnswer(k.s.Query(NewQuery(QueryAccountOf, Key(k.scheme.Public(seedOf("bob"))))))
	require.NoError(t, err)
	require.True(t, a.Found)
	handle, bob, err := DecodeAccountOf(a.Body)
	require.NoError(t, err)
	require.Equal(t, accountNamed("bob"), handle)
	require.Equal(t, k.account("bob"), bob)
	a, err = DecodeAnswer(k.s.Query(NewQuery(QueryAccountOf, Key{1})))
	require.NoError(t, err)
	require.False(t, a.Found)
	a, err = DecodeAnswer(k.s.Query(NewQuery(QueryParams)))
	require.NoError(t, err)
	require.Len(t, a.Body, 10*slices.Index(Params(), Tier), "those of version 2")
	_, err = DecodeProven([]byte{byte(QueryTotals | QueryProof)}, k.s.Query(NewQuery(QueryTotals)))
	require.ErrorContains(t, err, "does not request a proof")
}
