// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSharedBatchesVerifyEachTransactionOnce(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that the requests are ready at the same time
	var (
		shared   sharedBatches
		verified [250]atomic.Int32
		batches  atomic.Int32
		requests sync.WaitGroup
	)
	for i := range verified {
		requests.Go(func() {
			shared.join([]byte{byte(i)}, func(ops [][]byte) {
				assert.LessOrEqual(t, len(ops), maxSharedBatch)
				batches.Add(1)
				for _, op := range ops {
					verified[op[0]].Add(1)
				}
			})
			assert.EqualValues(t, 1, verified[i].Load())
		})
	}
	requests.Wait()
	assert.Less(t, int(batches.Load()), len(verified))
}
