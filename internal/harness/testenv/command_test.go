// SPDX-License-Identifier: Apache-2.0

package testenv

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type failureRecorder struct {
	testing.TB
	failure string
}

func (r *failureRecorder) Errorf(format string, args ...any) {
	r.failure = fmt.Sprintf(format, args...)
}

func TestHungCommandFailsItsTest(t *testing.T) {
	Unix(t, "signals")
	r := &failureRecorder{TB: t}
	for limit := time.Millisecond; ; limit *= 2 { // on a busy machine, a limit can expire before the start
		cmd := commandWithTimeout(r, limit, "cat")
		cmd.Dir, cmd.WaitDelay = t.TempDir(), time.Millisecond
		_, err := cmd.StdinPipe()
		require.NoError(t, err)
		require.Error(t, cmd.Run())
		if cmd.Process != nil || limit > Hang {
			break
		}
	}
	require.Regexp(t, "^timed out .*cat$", r.failure)
}
