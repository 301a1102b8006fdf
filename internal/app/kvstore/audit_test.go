// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/statemachine"
)

func TestDivergenceTriggersTheSelfTest(t *testing.T) {
	var (
		due    atomic.Bool
		clock  int
		logged []error
	)
	a := newApplication(func(tx *Tx, op []byte) []byte {
		if clock++; string(op) == "stamp" {
			tx.Put("time", fmt.Append(nil, clock))
		}
		return nil
	}, nil, func(err error) { logged = append(logged, err) })
	a.SelfTestOn(&due)
	applyText(a, "stamp")
	applyText(a, "")
	require.Empty(t, logged)

	due.Store(true)
	applyText(a, "")
	require.False(t, due.Load())
	require.Len(t, logged, 1)
	require.ErrorIs(t, logged[0], statemachine.ErrDiverged)
	require.ErrorContains(t, logged[0], `operation 1 ("stamp") is not deterministic: the key "time"`)
	require.Equal(t, "1", string(a.Query([]byte("time"))))
}

func TestRootsRepeatABoundedSample(t *testing.T) {
	var calls, tests int
	a := newTestStore(func(*Tx, []byte) []byte { calls++; return nil })
	for range 256 {
		for range 128 {
			applyText(a, "")
		}
		calls = 0
		a.Root()
		require.LessOrEqual(t, calls, maxSampledOps)
		tests += min(calls, 1)
	}
	require.Equal(t, 16+4*8, tests)
}
