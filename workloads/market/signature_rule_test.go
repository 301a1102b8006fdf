// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/ed25519"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/edverify/edtest"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// zip215OnlyScheme makes signatures that only ZIP-215 accepts.
type zip215OnlyScheme struct{ protocols.AppScheme }

func (zip215OnlyScheme) Sign(seed [32]byte, message []byte) [64]byte {
	return [64]byte(edtest.Craft(ed25519.NewKeyFromSeed(seed[:]), message))
}

func TestSignatureRuleFollowsRulesVersion(t *testing.T) {
	scheme := auth.RealApp()
	for _, c := range []struct {
		rules, raise uint8
		generated    bool
		want         Code
	}{{1, 0, false, ErrSignature}, {4, 0, false, ErrSignature}, {2, 4, false, ErrSignature}, {5, 0, false, OK}, {4, 5, false, OK}, {1, 0, true, OK}} {
		s, err := New(kitGenesis(scheme, func(g *Genesis) { g.Rules, g.Cofactored = c.rules, c.generated }))
		require.NoError(t, err)
		if c.raise > 0 {
			committee := committeeOf(1, 1, 0, 1, 2, 3)
			committee.Rules = c.raise
			s.SetCommittee(committee)
			s.Apply(nil, nil)
		}
		w := Wallet{Scheme: zip215OnlyScheme{scheme}, Chain: s.Chain(), Account: accountNamed("alice"), Seed: seedOf("alice")}
		op, err := w.Tx(&Transfer{To: 1, Amount: 1})
		require.NoError(t, err)
		announced := s.Checks(nil, op)
		require.Equal(t, c.want, CodeOf(s.Apply(op, func(check protocols.SigCheck) bool {
			require.Contains(t, announced, check)
			return check.Valid(scheme)
		})), "%+v", c)
		require.Equal(t, max(c.rules, c.raise) == 5, s.CoalescesBlocks())
	}
}
