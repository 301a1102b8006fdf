// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Snapshot views must not change while transactions, rollbacks and restores run concurrently with their encoding.
func TestViewsAreImmutable(t *testing.T) {
	testenv.Slow(t)
	for seed := range testenv.Size[uint64](maxRulesVersion, 20) {
		rules := uint8(maxRulesVersion - seed%maxRulesVersion)
		c := newTxGenerator(testWithRules{t, rules}, 300+seed)
		if seed%2 == 1 {
			template, err := NewTemplate(generatorGenesis(rules))
			require.NoError(t, err)
			c.s = template.New()
		}
		var open []func()
		var encoders sync.WaitGroup
		for range 80 {
			var want bytes.Buffer
			var v view.Snapshot
			require.NoError(t, c.s.Snapshot(&want))
			require.NoError(t, c.s.Snapshot(&v))
			require.EqualValues(t, want.Len(), v.Size())
			open = append(open, func() {
				var got bytes.Buffer
				assert.NoError(t, v.Encode(&got))
				assert.True(t, bytes.Equal(want.Bytes(), got.Bytes()), "seed %d", seed)
			})
			for len(open) > int(c.uint64N(6)) {
				encoders.Go(open[0])
				open = open[1:]
			}
			if c.uint64N(4) == 0 {
				require.NoError(t, c.s.Rollback(max(c.s.releasedVersion, c.s.version-min(c.s.version, c.uint64N(30)))))
			}
			for range c.uint64N(50) {
				c.s.Apply(c.next(), c.verify)
			}
			if c.uint64N(20) == 0 {
				require.NoError(t, c.s.Restore(bytes.NewReader(want.Bytes())))
			}
		}
		for _, encode := range open {
			encode()
		}
		encoders.Wait()
	}
}

func TestViewCopiesOnlyChangedRows(t *testing.T) {
	s := newKit(t).s
	var v view.Snapshot
	require.NoError(t, s.Snapshot(&v))
	s.accounts.mut(accountNamed("alice"))
	stripes, saved := s.accounts.views[0].stripes, 0
	for i := range stripes {
		saved += len(stripes[i].savedRows)
	}
	require.Equal(t, 1, saved)

	view.Discard(v.Encode)
	s.accounts.mut(accountNamed("bob"))
	require.Empty(t, s.accounts.views)
}
