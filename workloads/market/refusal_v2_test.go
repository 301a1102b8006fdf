// SPDX-License-Identifier: Apache-2.0

package market

import "testing"

// version2Refusals has the transaction types and the rejections that version 2 of the rules added.
var version2Refusals = []refusal{
	{ErrSealed, func(t testing.TB) attempt {
		a := delivers("alice", 200)(t)
		a.p = &KeyDeliver{Auction: a.p.(*KeyDeliver).Auction} // an empty key earns no payment
		return a
	}},
	{ErrSealed, func(t testing.TB) attempt {
		a := buys(Live, 2, 1000)(t)
		a.p.(*AccessBuy).Cred = make([]byte, SealedSize+1)
		return a
	}},

	{OK, rekeys("alice", 120, "new")},
	{OK, rekeys("registrar", 120, "new")},
	{OK, rekeys("admin1", 101, "new")},
	{ErrRole, rekeys("bob", 120, "new")},
	{ErrRole, rekeys("replica0", 1, "new")},
	{ErrRole, rekeys("registrar", 1, "new")},
	{ErrRole, rekeys("registrar", 101, "new")},
	{ErrUnknownRecipient, rekeys("registrar", 999, "new")},
	{ErrKeyInUse, rekeys("alice", 120, "bob")},
	{ErrKeyInUse, rekeys("alice", 120, "alice")},

	{OK, objects("new")},
	{ErrNoRekey, objects("another")},

	{OK, on("alice", "d1", func(d ID) Payload { return &DeviceDescribe{Device: d, TDHash: fill32(1)} })},
	{ErrDeviceUnknown, on("alice", "fresh", func(d ID) Payload { return &DeviceDescribe{Device: d} })},
	{ErrNotOwner, on("bob", "d1", func(d ID) Payload { return &DeviceDescribe{Device: d} })},
	{ErrRevoked, on("alice", "revoked", func(d ID) Payload { return &DeviceDescribe{Device: d} })},
	{ErrBusy, on("alice", "busy", func(d ID) Payload { return &DeviceDescribe{Device: d} })},

	{ErrLateEnd, auctions("d1", func(p *AuctionOpen) { p.RevealUntil = 7*day + 51 })},
	{ErrTerm, auctions("d1", func(p *AuctionOpen) { p.Term = 30*day + 1 })},
	{ErrEscrow, auctions("d1", func(p *AuctionOpen) { p.Mode, p.Bond = Bond, 99 })},
	{ErrLateEnd, batch(func(p *AuctionBatchOpen) { p.RevealUntil = 7*day + 51 })},

	{ErrQoS, bounded(samples("auditor", 10, 0))},
	{ErrQoS, bounded(measures("auditor", 1000))},
	{ErrQoS, bounded(attests(func(*attestation) {}))},
	{ErrRole, func(t testing.TB) attempt {
		a := attests(func(*attestation) {})(t)
		a.s.accounts.mut(accountNamed("carol")).Org = a.account("p1").Org
		return a
	}},
}

// rekeys gives an account the key of another name.
func rekeys(sender string, account uint64, key string) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := kitAt50(t)
		return k.try(sender, &AccountRekey{account, k.scheme.Public(seedOf(key)), SchemeEd25519}, Signer{Role: RoleNewKey, Seed: seedOf(key)})
	}
}

// objects builds alice's objection after a registrar has requested the key "new" for her.
func objects(key string) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		a := rekeys("registrar", 120, "new")(t)
		a.apply(a.op())
		return a.try("alice", &RekeyObject{a.scheme.Public(seedOf(key))})
	}
}

// bounded is a report on a service whose client bounds the delay.
func bounded(report func(testing.TB) attempt) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		a := report(t)
		for _, id := range a.s.services.sorted() {
			a.s.services.mut(id).DelayMS = 100
		}
		return a
	}
}
