// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// committeeOf returns a committee that uses the kit's clock keys. Only the genesis validators have accounts.
func committeeOf(epoch uint64, f int, replicas ...uint16) *Committee {
	c := &Committee{Epoch: epoch, F: f}
	for _, r := range replicas {
		v := Seat{Replica: r, Key: modelledScheme.Public(seedOf(fmt.Sprint("replica", r)))}
		if r < 4 {
			v.Account = uint64(r) + 1
		}
		c.Seats = append(c.Seats, v)
	}
	return c
}

// installCommittee installs a committee by applying an empty operation.
func (k *kit) installCommittee(c *Committee) {
	k.t.Helper()
	before := k.s.Root()
	k.s.SetCommittee(c)
	require.Equal(k.t, before, k.s.Root(), "nothing changes before the next operation")
	k.s.Apply(nil, k.verify)
	require.NoError(k.t, Check(k.s))
}

func TestClockUsesCurrentValidators(t *testing.T) {
	underAllRules(t, func(t testing.TB) {
		k := newKit(t)
		k.advanceTo(10)
		require.Equal(t, ErrClockQuorum, k.apply(k.tickTo(20, 1, 2, 4)), "replica 4 has not joined yet")

		k.installCommittee(committeeOf(1, 1, 1, 2, 3, 4))
		require.Equal(t, ErrClockQuorum, k.apply(k.tickTo(20, 0, 1, 2)), "replica 0 has left")
		require.Equal(t, OK, k.apply(k.tickTo(20, 1, 2, 4)))

		k.installCommittee(committeeOf(2, 2, 1, 2, 3, 4, 5, 6, 7))
		require.Equal(t, ErrClockQuorum, k.apply(k.tickTo(30, 4, 5, 6, 7)), "f is 2 now")
		require.Equal(t, OK, k.apply(k.tickTo(30, 1, 4, 5, 6, 7)))

		rotated := committeeOf(3, 1, 4, 5, 6, 7)
		rotated.Seats[0].Key = Key{1}
		k.installCommittee(rotated)
		require.Equal(t, ErrClockQuorum, k.apply(k.tickTo(40, 4, 5, 6)), "replica 4 has another key")

		k.installCommittee(committeeOf(1, 1, 1, 2, 3, 4))
		require.Equal(t, rotated.Seats, k.s.Seats(), "an earlier committee does not come back")
	})
}

func TestFeesGoToCurrentValidators(t *testing.T) {
	k := newKit(t, withParam(MinimumFee, 402), withParam(BeaconEpoch, 100))
	c := committeeOf(1, 1, 2, 3, 4, 5)
	c.Seats[2].Account = accountNamed("bob")
	k.installCommittee(c)
	e := k.envelope("alice")
	e.Fee = 402
	op, err := Sign(k.scheme, e, &Transfer{To: accountNamed("carol"), Amount: 1}, k.signer("alice", RoleSender))
	require.NoError(t, err)
	require.Equal(t, OK, k.apply(op))
	require.Equal(t, OK, k.apply(k.tickTo(100, 3, 4, 5)))

	var got []uint64
	for account := range uint64(4) {
		a, _ := k.s.Account(account + 1)
		got = append(got, a.Balance)
	}
	require.Equal(t, []uint64{0, 0, 100, 100}, got)
	require.EqualValues(t, kitBalance+100, k.balance("bob"))
	require.EqualValues(t, 102, k.s.Pot(Kitty), "the share of replica 5, which has no account, and the remainder")
}

// A committee is part of the state: it is rolled back with its operation and included in snapshots.
func TestCommitteeIsState(t *testing.T) {
	underAllRules(t, func(t testing.TB) {
		k := newKit(t)
		founded, founders := k.s.Root(), k.s.Seats()
		c := committeeOf(1, 1, 1, 2, 3, 4)
		k.installCommittee(c)
		seated := k.s.Root()
		require.NotEqual(t, founded, seated)

		var snap bytes.Buffer
		require.NoError(t, k.s.Snapshot(&snap))
		other := newKit(t).s
		require.NoError(t, other.Restore(bytes.NewReader(snap.Bytes())))
		require.Equal(t, c.Seats, other.Seats())
		require.Equal(t, seated, other.Root())
		require.Error(t, other.Restore(bytes.NewReader(append(snap.Bytes(), 0))))

		require.NoError(t, k.s.Rollback(0))
		require.Equal(t, founded, k.s.Root())
		require.Equal(t, founders, k.s.Seats())
		k.s.Apply(nil, k.verify)
		require.Equal(t, seated, k.s.Root())

		// A restored cluster counts its epochs from 0 again.
		next := newKit(t, func(g *Genesis) { g.Successors = []uint32{8} })
		require.NoError(t, next.s.Restore(&snap))
		first := committeeOf(0, 1, 0, 1, 2, 3)
		next.installCommittee(first)
		require.Equal(t, first.Seats, next.s.Seats())
	})
}

func TestValidatorsChangeTheKeysOfTheirAccounts(t *testing.T) {
	k := newKit(testWithRules{t, 2})
	rekey := func(sender uint64, seed [32]byte) Code {
		a, _ := k.s.Account(sender)
		e := k.envelope("alice")
		e.Sender, e.Nonce = sender, a.Nonce+1
		op, err := Sign(k.scheme, e, &AccountRekey{Account: 1, Key: k.scheme.Public(seedOf("next")), Scheme: SchemeEd25519},
			Signer{RoleSender, sender, seed}, Signer{RoleNewKey, 0, seedOf("next")})
		require.NoError(t, err)
		return k.apply(op)
	}
	require.Equal(t, ErrRole, rekey(1, seedOf("replica0")), "its clock signs with that key")
	k.installCommittee(committeeOf(1, 1, 0, 1, 2, 3))
	require.Equal(t, ErrRole, rekey(accountNamed("registrar"), seedOf("registrar")))
	require.Equal(t, OK, rekey(1, seedOf("replica0")))
	k.advanceTo(10)
}

// Objects that are open during a rules upgrade continue, and all invariants hold.
func TestRulesAreRaised(t *testing.T) {
	seeds := testenv.Size[uint64](2, 12)
	if testing.Short() {
		seeds = 2
	}
	for seed := range seeds {
		from := uint8(1 + seed%2)
		c := newTxGenerator(testWithRules{t, from}, seed+1)
		for i := range 2000 {
			if i == 700 {
				raise := committeeOf(1, 1, 0, 1, 2, 3)
				raise.Rules = maxRulesVersion
				c.installCommittee(raise)
				require.EqualValues(t, maxRulesVersion, c.s.rulesVersion())
			}
			c.lastResult = c.s.Apply(c.next(), c.verify)
			require.NoError(t, Check(c.s), "seed %d, transaction %d", seed, i)
			require.NoError(t, c.monitor.After(c.s), "seed %d, transaction %d", seed, i)
		}
		var snap bytes.Buffer
		require.NoError(t, c.s.Snapshot(&snap))
		other, err := New(generatorGenesis(from))
		require.NoError(t, err)
		require.NoError(t, other.Restore(&snap))
		require.Equal(t, c.s.Root(), other.Root())
	}
}
