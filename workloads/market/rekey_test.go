// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// rekey sends an AccountRekey. The parameter key is the name from which the new key is derived.
func (k *kit) rekey(want Code, sender, account, key string) {
	k.t.Helper()
	p := &AccountRekey{accountNamed(account), k.scheme.Public(seedOf(key)), SchemeEd25519}
	require.Equal(k.t, want, k.do(sender, p, Signer{Role: RoleNewKey, Seed: seedOf(key)}))
}

// sendSignedBy sends a transaction of the named account, but signs with the key derived from the parameter key.
func (k *kit) sendSignedBy(key, name string, p Payload) Code {
	k.t.Helper()
	op, err := Sign(k.scheme, k.envelope(name), p, Signer{RoleSender, accountNamed(name), seedOf(key)})
	require.NoError(k.t, err)
	return k.apply(op)
}

func TestOwnRekey(t *testing.T) {
	k := newV2Kit(t)
	pay := &Transfer{To: accountNamed("bob"), Amount: 1}
	k.rekey(OK, "alice", "alice", "second")
	require.Equal(t, ErrSignature, k.sendSignedBy("alice", "alice", pay))
	require.Equal(t, OK, k.sendSignedBy("second", "alice", pay))
	require.Equal(t, accountNamed("alice"), k.s.AccountOf(k.scheme.Public(seedOf("second"))))
	require.Zero(t, k.s.AccountOf(k.scheme.Public(seedOf("alice"))))

	// The old key is free: another account can have it.
	k.rekey(OK, "bob", "bob", "alice")
	require.Equal(t, accountNamed("bob"), k.s.AccountOf(k.scheme.Public(seedOf("alice"))))
	require.Equal(t, Key(k.scheme.Public(seedOf("bob"))), k.account("bob").Keys.First)
	k.checkReplay()
}

// A registrar can replace a lost key once the objection period has ended.
func TestRekeyByRegistrar(t *testing.T) {
	const week = 7 * dayMS
	k := newV2Kit(t)
	pay := &Transfer{To: accountNamed("bob"), Amount: 1}
	k.advanceTo(50)
	k.rekey(OK, "registrar", "alice", "new")
	require.Equal(t, &KeyChange{Next: k.scheme.Public(seedOf("new")), At: week + 50}, k.account("alice").Keys)
	k.advanceTo(week)
	require.Equal(t, ErrSignature, k.sendSignedBy("new", "alice", pay))
	require.Equal(t, OK, k.sendSignedBy("alice", "alice", pay), "using the old key is not an objection")
	k.advanceTo(week + 50)
	require.Equal(t, ErrSignature, k.sendSignedBy("alice", "alice", pay))
	require.Equal(t, OK, k.sendSignedBy("new", "alice", pay))
	require.Equal(t, &KeyChange{First: k.scheme.Public(seedOf("alice"))}, k.account("alice").Keys)
	k.checkReplay()
}

// The holder of the old key keeps the account by objecting or by choosing a new key.
func TestObjectionToARekey(t *testing.T) {
	k := newV2Kit(t, withParam(RekeyMS, 100))
	key := func(name string) Key { return k.scheme.Public(seedOf(name)) }
	k.mustReject(ErrNoRekey, "alice", &RekeyObject{})
	k.rekey(OK, "registrar", "alice", "thief")
	k.mustReject(ErrNoRekey, "alice", &RekeyObject{key("alice")})
	k.mustReject(ErrNoRekey, "bob", &RekeyObject{key("thief")})
	k.mustSend("alice", &RekeyObject{key("thief")})
	require.Nil(t, k.account("alice").Keys)
	k.advanceTo(100)
	require.Equal(t, key("alice"), k.account("alice").Key)

	k.rekey(OK, "registrar", "alice", "thief")
	k.advanceTo(150)
	k.rekey(OK, "registrar", "alice", "friend") // replaces the earlier request and restarts the delay
	k.advanceTo(200)
	require.Equal(t, key("alice"), k.account("alice").Key)
	k.rekey(OK, "alice", "alice", "second")
	k.advanceTo(1000)
	require.Equal(t, key("second"), k.account("alice").Key)

	// Another account takes the key during the objection period.
	k.rekey(OK, "registrar", "bob", "new")
	k.mustSend("registrar", &AccountOpen{Key: key("new"), Scheme: SchemeEd25519}, Signer{Role: RoleNewKey, Seed: seedOf("new")})
	k.advanceTo(1100)
	require.Equal(t, key("bob"), k.account("bob").Key)
	require.Nil(t, k.account("bob").Keys)
	k.checkReplay()
}

// A payer's promises remain valid after it changes its key.
func TestPromisesOutliveTheKey(t *testing.T) {
	k := newV2Kit(t)
	open := func(key string) ID {
		require.Equal(t, OK, k.sendSignedBy(key, "alice", &ChannelOpen{Payee: 121, Deposit: 600, SettleMS: 100}))
		return k.resultID()
	}
	claim := func(key string, channel ID) Payload {
		p := SignPromise(k.scheme, seedOf(key), kitChain, channel, 400)
		return p.Claim()
	}
	before := open("alice")
	k.rekey(OK, "alice", "alice", "second")
	after := open("second")
	k.mustReject(ErrPromise, "bob", claim("second", before))
	k.mustReject(ErrPromise, "bob", claim("alice", after))
	op, err := Sign(k.scheme, k.envelope("alice"), &AccountRekey{120, k.scheme.Public(seedOf("third")), SchemeEd25519},
		Signer{RoleSender, 120, seedOf("second")}, Signer{Role: RoleNewKey, Seed: seedOf("third")})
	require.NoError(t, err)
	require.Equal(t, OK, k.apply(op))
	var v Channel
	queryWithProof(k, &v, QueryChannel, after)
	require.Equal(t, Key(k.scheme.Public(seedOf("second"))), v.PayerKey)
	k.mustSend("bob", claim("alice", before))
	k.mustSend("bob", claim("second", after))
	require.Equal(t, uint64(kitBalance+800), k.balance("bob"))
	k.checkReplay()
}

// A registrar that could rekey administrators could take over their quorum. A rekeyed validator could no longer sign
// clock reports.
func TestKeysOfValidatorsAndAdministrators(t *testing.T) {
	k := newV2Kit(t, withParam(RekeyMS, 100))
	k.rekey(ErrRole, "registrar", "admin1", "new")
	k.rekey(ErrRole, "admin2", "admin1", "new")
	k.rekey(OK, "admin1", "admin1", "new")
	for _, sender := range []string{"registrar", "admin2", "replica0"} {
		k.rekey(ErrRole, sender, "replica0", "another")
	}
	set := &ParamSet{MarketFeeBps, 1, 99}
	k.mustReject(ErrSignature, "admin2", set, k.signer("admin1", RoleAdmin))
	k.mustSend("admin2", set, Signer{RoleAdmin, accountNamed("admin1"), seedOf("new")})
}
