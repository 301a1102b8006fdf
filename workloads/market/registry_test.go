// SPDX-License-Identifier: Apache-2.0

package market

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func (k *kit) register(want Code, oem, owner, dev string, model ID, attrs ...Attr) {
	k.t.Helper()
	p := &DeviceRegister{DeviceKey: k.scheme.Public(seedOf(dev)), Model: model, Attrs: attrs}
	require.Equal(k.t, want, k.do(oem, p, k.signer(owner, RoleOwner), Signer{Role: RoleDevice, Seed: seedOf(dev)}))
}

func TestRegistryErrors(t *testing.T) {
	k := newKit(t)
	m := fill16(0x4D)
	k.mustReject(ErrRole, "alice", &ModelPut{Model: m})
	k.register(ErrModel, "oem", "alice", "d1", m)
	k.mustSend("oem", &ModelPut{Model: m, Class: 7})
	k.mustSend("oem", &ModelPut{Model: m, Class: 7, Caps: 3})
	k.mustReject(ErrModel, "oem2", &ModelPut{Model: m})
	k.register(ErrRole, "alice", "alice", "d1", m)
	k.register(ErrOEMMismatch, "oem2", "alice", "d1", m)
	k.register(OK, "oem", "alice", "d1", m)
	d1 := k.deviceID("d1")
	require.Equal(t, d1, k.resultID())
	k.register(ErrDeviceExists, "oem", "bob", "d1", m)
	unknown := fill16(0xEE)

	k.mustReject(ErrDeviceUnknown, "alice", &DeviceCheckIn{Device: unknown})
	k.mustReject(ErrNotOwner, "bob", &DeviceCheckIn{Device: d1})
	k.mustReject(ErrNotOwner, "oem", &DeviceCheckIn{Device: d1}) // the owner decides, not the maker
	k.mustSend("alice", &DeviceCheckIn{Device: d1, MinPrice: 1000, Flags: 5})
	k.mustReject(ErrDeviceUnknown, "alice", &DeviceCheckOut{Device: unknown})
	k.mustReject(ErrNotOwner, "bob", &DeviceCheckOut{Device: d1})
	k.mustSend("alice", &DeviceCheckOut{Device: d1})
	k.mustSend("alice", &DeviceCheckIn{Device: d1, MinPrice: 1000})

	k.mustSend("alice", &AuctionOpen{Device: d1, Kind: FirstPrice, Mode: Full, Reserve: 1000, CommitUntil: 100, RevealUntil: 200})
	k.mustReject(ErrBusy, "alice", &DeviceCheckOut{Device: d1})

	k.mustReject(ErrDeviceUnknown, "alice", &DeviceRevoke{Device: unknown})
	k.mustReject(ErrRole, "alice", &DeviceRevoke{Device: d1})
	k.mustReject(ErrRole, "oem2", &DeviceRevoke{Device: d1})
	k.mustSend("registrar", &DeviceRevoke{Device: d1, Reason: 9})
	k.mustSend("oem", &DeviceRevoke{Device: d1, Reason: 8})
	d, _ := k.s.Device(d1)
	require.True(t, d.Revoked)
	require.Equal(t, uint8(9), d.Reason, "the first reason stands")
	require.Zero(t, d.LiveAuction)
	k.mustReject(ErrRevoked, "alice", &DeviceCheckIn{Device: d1})
	k.mustReject(ErrRevoked, "gateway", &ReadingAppend{Device: d1, Seq: 1, Time: 1})
}

func TestOwnership(t *testing.T) {
	k := newKit(t)
	m := fill16(0x4D)
	k.mustSend("oem", &ModelPut{Model: m})
	k.register(OK, "oem", "oem", "d1", m) // the maker stays the owner, so no transfer is recorded
	id := k.deviceID("d1")
	g := LinkGenesis(kitChain, id, accountNamed("oem"))
	d, _ := k.s.Device(id)
	require.Equal(t, g, d.Head)
	require.Zero(t, d.Hops)
	sell := func(prev Hash, to string, price uint64) *OwnershipTransfer {
		return &OwnershipTransfer{Device: id, PrevLink: prev, To: accountNamed(to), Price: price}
	}
	by := func(name string) Signer { return k.signer(name, RoleCounterparty) }
	k.mustReject(ErrDeviceUnknown, "oem", &OwnershipTransfer{Device: fill16(9), To: accountNamed("alice")}, by("alice"))
	k.mustReject(ErrCoSignature, "oem", sell(g, "alice", 500))
	k.mustReject(ErrCoSignature, "oem", sell(g, "alice", 500), by("bob"))
	k.mustReject(ErrStaleLink, "bob", sell(Hash{}, "alice", 500), by("alice"))
	k.mustReject(ErrNotOwner, "bob", sell(g, "alice", 500), by("alice"))
	k.mustReject(ErrFunds, "oem", sell(g, "alice", kitBalance+1), by("alice"))
	k.advanceTo(77)
	k.mustSend("oem", sell(g, "alice", 500), by("alice"))
	require.Equal(t, uint64(kitBalance-500), k.balance("alice"))
	require.Equal(t, uint64(kitBalance+500), k.balance("oem"))
	k.mustReject(ErrStaleLink, "oem", sell(g, "bob", 500), by("bob")) // sold twice
	d, _ = k.s.Device(id)
	require.Equal(t, NextLink(g, accountNamed("oem"), accountNamed("alice"), 77), d.Head)

	k.mustSend("alice", &DeviceCheckIn{Device: id, MinPrice: 10})
	// bob is not the owner
	k.mustSend("bob", &AuctionOpen{Device: id, Kind: FirstPrice, Mode: Full, Reserve: 10, CommitUntil: 100, RevealUntil: 200})
	k.mustReject(ErrBusy, "alice", sell(d.Head, "bob", 1), by("bob"))
	k.advanceTo(200)
	k.mustSend("alice", sell(d.Head, "bob", 1), by("bob"))
	d, _ = k.s.Device(id)
	require.False(t, d.CheckedIn, "the new owner opts in anew")
	require.Equal(t, uint32(2), d.Hops)

	// Export and verify offline; any change breaks the chain.
	a, err := DecodeAnswer(k.s.Query(NewQuery(QueryOwnerChain, id)))
	require.NoError(t, err)
	var chain Ownership
	require.NoError(t, DecodeRecord(a.Body, &chain))
	head, owner, err := chain.Verify()
	require.NoError(t, err)
	require.Equal(t, d.Head, head)
	require.Equal(t, accountNamed("bob"), owner)
	for _, edit := range []func(*Ownership){
		func(o *Ownership) { o.Links[1].From = 5 },
		func(o *Ownership) { o.Links[0].Time++ },
		func(o *Ownership) { o.Links = o.Links[1:] },
		func(o *Ownership) { o.OEM = accountNamed("oem2") },
		func(o *Ownership) { o.Chain++ },
	} {
		bad := chain
		bad.Links = slices.Clone(chain.Links)
		edit(&bad)
		_, _, err := bad.Verify()
		require.Error(t, err)
	}
	k.mustSend("oem", &DeviceRevoke{Device: id})
	k.mustReject(ErrRevoked, "bob", sell(d.Head, "alice", 1), by("alice"))
}

func TestReadings(t *testing.T) {
	k := newKit(t, withDevice("d1"), func(g *Genesis) {
		g.Accounts = append(g.Accounts, GenesisAccount{ID: 500, Key: modelledScheme.Public(seedOf("d1")), Roles: DeviceRole})
	})
	d1 := k.deviceID("d1")
	k.advanceTo(10_000)
	device := func(p Payload) Code {
		e := Envelope{Chain: kitChain, Sender: 500, ValidUntil: Forever}
		a, _ := k.s.Account(500)
		e.Nonce = a.Nonce + 1
		op, err := Sign(k.scheme, e, p, Signer{RoleSender, 500, seedOf("d1")})
		require.NoError(t, err)
		return k.apply(op)
	}
	require.Equal(t, ErrDeviceUnknown, device(&ReadingAppend{Device: fill16(1)}))
	k.mustReject(ErrRole, "alice", &ReadingAppend{Device: d1, Seq: 1, Time: 1})
	require.Equal(t, ErrSequence, device(&ReadingAppend{Device: d1, Seq: 2, Time: 1}))
	require.Equal(t, ErrTimestamp, device(&ReadingAppend{Device: d1, Seq: 1, Time: 15_001}))
	require.Equal(t, OK, device(&ReadingAppend{Device: d1, Seq: 1, Time: 15_000, Value: -4}))
	require.Equal(t, ErrTimestamp, device(&ReadingAppend{Device: d1, Seq: 2, Time: 15_000}))
	require.Equal(t, ErrSequence, device(&ReadingAppend{Device: d1, Seq: 1, Time: 15_000}))
	k.advanceTo(10_001)
	k.mustSend("gateway", &ReadingAppend{Device: d1, Seq: 2, Time: 15_001})

	k.mustReject(ErrRole, "alice", &AnchorReadings{Site: 6, Slot: 1})
	k.mustReject(ErrRole, "gateway", &AnchorReadings{Site: 45, Slot: 1})
	k.mustSend("gateway", &AnchorReadings{Site: 44, Slot: 3, Count: 100, Root: fill32(1), Sum: -9, Min: -5, Max: 5})
	k.mustReject(ErrSlotReplay, "gateway", &AnchorReadings{Site: 44, Slot: 3})
	k.mustReject(ErrSlotReplay, "gateway", &AnchorReadings{Site: 44, Slot: 2})
	k.mustSend("gateway", &AnchorReadings{Site: 44, Slot: 9})
	a, ok := k.s.Anchor(44, 3)
	require.True(t, ok)
	require.Equal(t, Anchor{Gateway: 112, Count: 100, Root: fill32(1), Sum: -9, Min: -5, Max: 5, Time: 10_001, At: k.s.Version() - 3}, a)
}

func TestAccess(t *testing.T) {
	k := newKit(t, withDevice("d1"))
	d1 := k.deviceID("d1")
	put := func(kind TopicKind) *TopicPut {
		return &TopicPut{Device: d1, Topic: fill32(byte(kind)), Kind: kind, UnitPrice: 500, UnitMS: 1000, MinUnits: 2}
	}
	k.mustReject(ErrDeviceUnknown, "alice", &TopicPut{Device: fill16(1), Kind: Live})
	k.mustReject(ErrNotOwner, "bob", put(Live))
	k.mustReject(ErrTopicKind, "alice", put(3))
	k.mustSend("alice", put(Live))
	live := k.resultID()
	k.mustSend("alice", put(Public))
	public := k.resultID()
	buy := func(topic ID, units uint32, limit uint64) *AccessBuy {
		return &AccessBuy{Topic: topic, Units: units, MaxTotal: limit}
	}
	k.mustReject(ErrTopicKind, "bob", buy(fill16(1), 2, 1000))
	k.mustReject(ErrTopicKind, "bob", buy(public, 2, 1000))
	k.mustReject(ErrUnits, "bob", buy(live, 1, 1000))
	k.mustReject(ErrUnits, "bob", buy(live, 0, 1000))
	k.mustReject(ErrMaximumTotal, "bob", buy(live, 2, 999))
	k.mustReject(ErrFunds, "poor", buy(live, 2, 1000))
	k.mustSend("bob", buy(live, 2, 1000))
	k.mustSend("alice", buy(live, 2, 1000)) // the owner pays herself
	require.Equal(t, uint64(kitBalance+1000), k.balance("alice"))
	g, _ := k.s.Grant(live, accountNamed("bob"))
	require.Equal(t, Grant{Start: 0, End: 2000, Ref: live, Purchase: true}, g)
	k.advanceTo(2000)
	require.False(t, k.s.AccessCheck(live, accountNamed("bob"), k.s.Now()))
	k.mustSend("bob", buy(live, 3, 1500))
	g, _ = k.s.Grant(live, accountNamed("bob"))
	require.Equal(t, uint64(2000), g.Start)
	require.Equal(t, uint64(5000), g.End)

	over := put(Live)
	over.UnitMS, over.UnitPrice = 1<<63, 0
	k.mustSend("alice", over)
	k.mustReject(ErrOverflow, "bob", buy(live, 2, 0))
	k.mustSend("oem", &DeviceRevoke{Device: d1})
	k.mustReject(ErrRevoked, "bob", buy(live, 2, 1000))
}

func TestDevicesByFilter(t *testing.T) {
	edits := []func(*Genesis){}
	var ids []ID
	for i := range 40 {
		name := string(rune('a' + i))
		edits = append(edits, withDevice(name))
		ids = append(ids, DeviceID(modelledScheme.Public(seedOf(name))))
	}
	place := func(g *Genesis) {
		for i := range g.Devices {
			d := &g.Devices[i]
			d.Lat, d.Lon = int32(i), int32(-i)
			d.Attrs = []Attr{{1, uint32(i)}, {4, 7}}
			d.MinPrice = uint64(100 * i)
			d.CheckedIn = i%2 == 0
		}
	}
	k := newKit(t, append(edits, place)...)
	ask := func(f *DeviceFilter) []ID {
		a, err := DecodeAnswer(k.s.Query(NewQuery(QueryDevices, f)))
		require.NoError(t, err)
		out, next, err := DecodeDevices(a.Body)
		require.NoError(t, err)
		require.True(t, next == ID{} || next == lastOf(out))
		require.True(t, slices.IsSortedFunc(out, compareID))
		return out
	}
	want := func(pick func(i int) bool) []ID {
		var out []ID
		for i, id := range ids {
			if pick(i) {
				out = append(out, id)
			}
		}
		slices.SortFunc(out, compareID)
		return out
	}
	require.Equal(t, want(func(int) bool { return true }), ask(&DeviceFilter{Class: 7}))
	require.Empty(t, ask(&DeviceFilter{Class: 8}))
	require.Equal(t, want(func(i int) bool { return i%2 == 0 }), ask(&DeviceFilter{Class: 7, CheckedIn: true}))
	require.Equal(t, want(func(i int) bool { return i <= 9 && i > 0 || i == 0 }), ask(&DeviceFilter{Class: 7, MaxPrice: 950}))
	require.Equal(t, want(func(i int) bool { return i >= 5 && i <= 8 }), ask(&DeviceFilter{Class: 7, Attrs: []AttrRange{{1, 5, 8}, {4, 7, 7}}}))
	require.Empty(t, ask(&DeviceFilter{Class: 7, Attrs: []AttrRange{{2, 0, 9}}}))
	require.Equal(t, want(func(i int) bool { return i >= 3 && i <= 6 }), ask(&DeviceFilter{Class: 7, Box: &BBox{3, 8, -6, 0}}))
	// The concatenated pages equal the full result.
	var all []ID
	for {
		page := ask(&DeviceFilter{Class: 7, Limit: 7, After: lastOf(all)})
		if len(page) == 0 {
			break
		}
		require.LessOrEqual(t, len(page), 7)
		all = append(all, page...)
	}
	require.Equal(t, want(func(int) bool { return true }), all)
}

// A query looks at a bounded number of devices; following its cursor finds the rest.
func TestFilterScansInPieces(t *testing.T) {
	const devices = maxScannedDevices + 10
	k := newKit(t, withDevice("first"), func(g *Genesis) {
		for i := range uint64(devices - 1) {
			d := g.Devices[0]
			d.Key, d.CheckedIn = numberedKey(i), i%1000 == 0
			g.Devices = append(g.Devices, d)
		}
	})
	f := DeviceFilter{Class: 7, CheckedIn: true}
	some, next := k.s.DevicesByFilter(&f)
	require.NotZero(t, next)
	f.After = next
	rest, next := k.s.DevicesByFilter(&f)
	require.Zero(t, next)
	require.Len(t, append(some, rest...), 1+(devices-1+999)/1000)
}

func lastOf(ids []ID) ID {
	if len(ids) == 0 {
		return ID{}
	}
	return ids[len(ids)-1]
}

// Filters match a device by its updated description.
func TestDeviceDescribe(t *testing.T) {
	k := newV2Kit(t, withDevice("d1"))
	d1 := k.deviceID("d1")
	there := &DeviceFilter{Class: 7, Box: &BBox{48000, 49000, 11000, 12000}, Attrs: []AttrRange{{3, 5, 5}}}
	found, _ := k.s.DevicesByFilter(there)
	require.Empty(t, found)
	before, _ := k.s.Device(d1)
	k.mustSend("alice", &DeviceDescribe{d1, fill32(5), 48137, 11575, 3, []Attr{{3, 5}}})
	found, _ = k.s.DevicesByFilter(there)
	require.Equal(t, []ID{d1}, found)
	want := before
	want.TDHash, want.Lat, want.Lon, want.Caps, want.Attrs = fill32(5), 48137, 11575, 3, []Attr{{3, 5}}
	var got Device
	queryWithProof(k, &got, QueryDevice, d1)
	require.Equal(t, want, got, "other fields, including the price, are unchanged")
	k.mustSend("alice", &DeviceDescribe{Device: d1})
	k.checkReplay()
}
