// SPDX-License-Identifier: Apache-2.0

package market

import "testing"

// version2Refusals has the transaction types and the rejections that version 2 of the rules added.
var version2Refusals = []rejectionCase{
	{ErrSealed, func(t testing.TB) preparedTx {
		a := attemptKeyDeliver("alice", 200)(t)
		a.p = &KeyDeliver{Auction: a.p.(*KeyDeliver).Auction} // an empty key earns no payment
		return a
	}},
	{ErrSealed, func(t testing.TB) preparedTx {
		a := attemptAccessBuy(Live, 2, 1000)(t)
		a.p.(*AccessBuy).Cred = make([]byte, SealedSize+1)
		return a
	}},

	{OK, attemptRekey("alice", 120, "new")},
	{OK, attemptRekey("registrar", 120, "new")},
	{OK, attemptRekey("admin1", 101, "new")},
	{ErrRole, attemptRekey("bob", 120, "new")},
	{ErrRole, attemptRekey("replica0", 1, "new")},
	{ErrRole, attemptRekey("registrar", 1, "new")},
	{ErrRole, attemptRekey("registrar", 101, "new")},
	{ErrUnknownRecipient, attemptRekey("registrar", 999, "new")},
	{ErrKeyInUse, attemptRekey("alice", 120, "bob")},
	{ErrKeyInUse, attemptRekey("alice", 120, "alice")},

	{OK, attemptObjection("new")},
	{ErrNoRekey, attemptObjection("another")},

	{OK, attemptOnDevice("alice", "d1", func(d ID) Payload { return &DeviceDescribe{Device: d, TDHash: fill32(1)} })},
	{ErrDeviceUnknown, attemptOnDevice("alice", "fresh", func(d ID) Payload { return &DeviceDescribe{Device: d} })},
	{ErrNotOwner, attemptOnDevice("bob", "d1", func(d ID) Payload { return &DeviceDescribe{Device: d} })},
	{ErrRevoked, attemptOnDevice("alice", "revoked", func(d ID) Payload { return &DeviceDescribe{Device: d} })},
	{ErrBusy, attemptOnDevice("alice", "busy", func(d ID) Payload { return &DeviceDescribe{Device: d} })},

	{ErrLateEnd, attemptAuction("d1", func(p *AuctionOpen) { p.RevealUntil = 7*dayMS + 51 })},
	{ErrTerm, attemptAuction("d1", func(p *AuctionOpen) { p.Term = 30*dayMS + 1 })},
	{ErrEscrow, attemptAuction("d1", func(p *AuctionOpen) { p.Mode, p.Bond = Bond, 99 })},
	{ErrLateEnd, attemptBatch(func(p *AuctionBatchOpen) { p.RevealUntil = 7*dayMS + 51 })},

	{ErrQoS, withDelayBound(attemptSampleReport("auditor", 10, 0))},
	{ErrQoS, withDelayBound(attemptUptimeReport("auditor", 1000))},
	{ErrQoS, withDelayBound(attemptAttestation(func(*attestation) {}))},
	{ErrRole, func(t testing.TB) preparedTx {
		a := attemptAttestation(func(*attestation) {})(t)
		a.s.accounts.mut(accountNamed("carol")).Org = a.account("p1").Org
		return a
	}},
}

// attemptRekey prepares an AccountRekey. The parameter key is the name from which the new key is derived.
func attemptRekey(sender string, account uint64, key string) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		return k.prepare(sender, &AccountRekey{account, k.scheme.Public(seedOf(key)), SchemeEd25519}, Signer{Role: RoleNewKey, Seed: seedOf(key)})
	}
}

// attemptObjection builds alice's objection after a registrar has requested the key "new" for her.
func attemptObjection(key string) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		a := attemptRekey("registrar", 120, "new")(t)
		a.apply(a.op())
		return a.prepare("alice", &RekeyObject{a.scheme.Public(seedOf(key))})
	}
}

// withDelayBound wraps the attempt of a report, so that the service allows a delay of at most 100 ms.
func withDelayBound(report func(testing.TB) preparedTx) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		a := report(t)
		for _, id := range a.s.services.sortedKeys() {
			a.s.services.mut(id).DelayMS = 100
		}
		return a
	}
}
