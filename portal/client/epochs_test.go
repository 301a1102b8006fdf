// SPDX-License-Identifier: Apache-2.0

package client

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckerDefaultsToTheLargestF(t *testing.T) {
	for _, c := range []struct{ n, faults, want int }{{3, 0, 1}, {4, 0, 1}, {5, 0, 2}, {7, 2, 2}, {1, 0, 0}, {3, -1, 0}} {
		k := &Checker{Validators: make([][32]byte, c.n), Faults: c.faults}
		r, err := k.validatorsOfEpoch(t.Context(), nil, 0)
		require.NoError(t, err)
		require.EqualValues(t, c.want, r.F, c)
	}
	for _, k := range []*Checker{{}, {Validators: make([][32]byte, 3), Faults: -2}} {
		_, err := k.validatorsOfEpoch(t.Context(), nil, 0)
		require.ErrorContains(t, err, "take both from the genesis")
	}
}
