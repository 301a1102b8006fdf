// SPDX-License-Identifier: Apache-2.0

package stories

import (
	"crypto/sha256"
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Version 1 of the rules is frozen: its stories must keep their original results, roots and snapshots.
func TestVersion1IsUnchanged(t *testing.T) {
	app := auth.ModelledApp(3)
	all, err := All(app)
	require.NoError(t, err)
	known := map[string]string{
		"AC1":       "1419c28543009a129d66a452e64bd16a",
		"AC2":       "8956561be19f5207792c59d60e737730",
		"AC3":       "1de1bf918773c87e282c73cd673a9175",
		"AC4":       "80cf7abfb3180b86c547e17d5082eea3",
		"AC5":       "da3d7834df6c664a1fc88f41191c128d",
		"AC6":       "14b33fbd2b4424fc06caaf2f178bfb06",
		"AC7":       "166b653fc36e830f07c2fa58806f0f2d",
		"AC8":       "7d6c60c2c6a2a23a64c398267d31dfa0",
		"AC9":       "d93cb404af7cda97bb4fab9e53a00aae",
		"AC10":      "f4121cf1c1164c4c3d89453e2da44c23",
		"bond":      "bc1cefd3530be516ec519ab42ddaf48f",
		"batch":     "18c95be219ed3236ab9932c9d08a95ee",
		"providers": "2124162112174a3c9f8c5eac48353693",
		"AC13":      "5bb6d6257cae1754addc415dd8738552",
	}
	for _, st := range all {
		want, ok := known[st.Name]
		if !ok { // a story that was added later
			continue
		}
		delete(known, st.Name)
		s, err := market.New(st.Genesis)
		require.NoError(t, err)
		h := sha256.New()
		for _, step := range st.Steps {
			h.Write(s.Apply(step.Tx, verifier(app)))
			root := s.Root()
			h.Write(root[:])
		}
		require.NoError(t, s.Snapshot(h))
		require.Equal(t, want, hex.EncodeToString(h.Sum(nil)[:16]), st.Name)
	}
	require.Empty(t, known)
}
