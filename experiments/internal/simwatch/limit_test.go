// SPDX-License-Identifier: Apache-2.0

package simwatch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLimitIgnoresWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, release := Limit(t.Context(), time.Hour)
		defer release()
		<-time.After(2 * time.Hour)
		From(ctx)(new(Run))
		require.NoError(t, ctx.Err())
	})
}

func TestLimitDoesNotCancelRerunsAfterAViolation(t *testing.T) {
	for violated, want := range map[bool]error{false: ErrLimit, true: nil} {
		ctx, release := Limit(t.Context(), 1)
		for start := threadTime(); threadTime() == start; {
			From(ctx)(&Run{Done: true})
		}
		From(ctx)(&Run{Done: true, Violated: violated})
		From(ctx)(new(Run))
		require.Equal(t, want, context.Cause(ctx))
		release()
	}
}
