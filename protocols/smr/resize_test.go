// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/micro"
)

// At every position in a block, the next epoch can load the resized state. From the next block on, that state equals
// the state of an executor that always had the new length.
func TestResizedStateConvergesAtTheNextBlock(t *testing.T) {
	env := &executorEnv{auth: auth.New(auth.NewReal(7, []byte("secret")).Keys(0), "", nil)}
	newExecutor := func(block uint64) *Executor {
		return NewExecutor(env, func() protocols.Application { return micro.New(micro.Config{}) }, 1, true, block)
	}
	runTo := func(x *Executor, index uint64) protocols.Digest {
		for x.Executed() < index {
			x.Apply(request(0, int(x.Executed())+1), nil)
		}
		digest, _ := x.Digest()
		return digest
	}
	for _, tc := range []struct{ from, to uint64 }{{0, 2}, {0, 7}, {0, 8}, {7, 0}} {
		for end := uint64(1); end <= 17; end++ {
			old, next := newExecutor(tc.from), newExecutor(tc.to)
			runTo(old, end)
			old.resizeBlocks(tc.to)
			require.NoError(t, next.RestoreFrom(StateOf(old.End().Record)), "%+v at %d", tc, end)
			require.Equal(t, runTo(newExecutor(tc.to), end+tc.to), runTo(next, end+tc.to), "%+v at %d", tc, end)
		}
	}
}
