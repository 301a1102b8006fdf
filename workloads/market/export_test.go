// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// Chance generates random transactions for tests outside the package.
type Chance struct{ c *txGenerator }

// NewChance returns a generator for a state built from ChanceGenesis. If grid is not 0, all times are multiples of it.
func NewChance(t testing.TB, seed, grid uint64, s *State) Chance {
	c := newTxGenerator(t, seed)
	c.s, c.timeGridMS = s, grid
	return Chance{c}
}

// ChanceGenesis returns the genesis for a Chance under a version of the rules, with additional parameters.
func ChanceGenesis(rules uint8, more ...GenesisParam) *Genesis {
	g := generatorGenesis(rules)
	g.Params = append(g.Params, more...)
	return g
}

// Next returns a transaction.
func (c Chance) Next() []byte { return c.c.next() }

// Verify checks application signatures.
func (c Chance) Verify(x protocols.SigCheck) bool { return c.c.verify(x) }

// SetParam returns the administrators' transaction that changes a parameter from the operation after the next.
func (c Chance) SetParam(p Param, value uint64) []byte {
	k := c.c.kit
	admin := func(name string) Signer {
		return Signer{RoleAdmin, accountNamed(name), c.c.privateSeed(accountNamed(name))}
	}
	op, err := Sign(k.scheme, k.envelope("admin1"), &ParamSet{p, value, k.s.Position() + 2},
		admin("admin1"), admin("admin2"))
	require.NoError(k.t, err)
	return op
}

// RaiseRules upgrades a ledger of the kit to version 5 of the rules with its next operation.
func RaiseRules(s *State) {
	c := committeeOf(1, 1, 0, 1, 2, 3)
	c.Rules = rulesV5
	s.SetCommittee(c)
}

// EachRuleCase calls replay with the operations of each case in fairnessCases and upgradeCases. The callback must call
// RaiseRules just before it applies ops[raisedAt].
func EachRuleCase(t *testing.T, replay func(t *testing.T, g *Genesis, ops [][]byte, raisedAt int)) {
	for rules, cases := range map[uint8][]ruleCase{
		tier2RulesVersion: upgradeCases, rulesV5: fairnessCases, rulesV6: deviceKeyCases,
	} {
		for _, c := range cases {
			t.Run(c.name, func(t *testing.T) {
				k := c.run(t, rules)
				replay(t, k.genesis, k.log, k.upgradeIndex)
			})
		}
	}
}
