// SPDX-License-Identifier: Apache-2.0

package protocols

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// The load invokes an operation from its completion callback, and a client completes an operation during its
// invocation. The callbacks must never nest.
func TestTurns(t *testing.T) {
	turns := Turns{Outstanding: 2, Open: make([]int32, 2)}
	var log []string
	depth := 0
	call := func(format string, args ...any) func() {
		log = append(log, fmt.Sprintf(format, args...))
		depth++
		require.Equal(t, 1, depth)
		return func() { depth-- }
	}
	completed := func(client int, c Completion) {
		defer call("completed %d of %d", c.ID, client)()
		if c.ID < 3 {
			require.NoError(t, turns.Invoke(client, c.ID+2, nil))
		}
	}
	invoke := func(client int, id uint64, _ []byte) {
		defer call("invoked %d of %d", id, client)()
		if id > 1 { // the client completes the operation immediately
			require.NoError(t, turns.Complete(client, Completion{ID: id}))
		}
	}
	require.NoError(t, turns.Invoke(1, 1, nil))
	require.NoError(t, turns.Invoke(1, 2, nil))
	require.ErrorContains(t, turns.Invoke(1, 9, nil), "the load invokes client 1, which has 2 operations open; at most 2 are allowed")
	require.ErrorContains(t, turns.Invoke(2, 9, nil), "the load invokes client 2; valid clients are 0 to 1")
	require.ErrorContains(t, turns.Complete(0, Completion{ID: 5}), "client 0 completes operation 5 but has none open")
	turns.Settle(completed, invoke)
	require.Equal(t, []string{"invoked 1 of 1", "invoked 2 of 1", "completed 2 of 1", "invoked 4 of 1", "completed 4 of 1"}, log)
	require.Equal(t, []int32{0, 1}, turns.Open)
	require.NoError(t, turns.Invoke(0, 7, nil))
	turns.Forget()
	require.Equal(t, []int32{0, 0}, turns.Open)
	turns.Settle(completed, invoke)
	require.Len(t, log, 5, "Forget drops queued operations")
}
