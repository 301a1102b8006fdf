// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPartyWaitsOnlyForItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := New[string](2)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		releaseA, err := table.Acquire(ctx, "a", 2)
		require.NoError(t, err)
		releaseB, err := table.Acquire(ctx, "b", 2)
		require.NoError(t, err)
		_, err = table.Acquire(ctx, "a", 1)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		releaseA()
		releaseB()
		require.Empty(t, table.parties)
	})
}
