// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBackupVotesToEndAfterHoldTime(t *testing.T) {
	for name, c := range map[string]struct {
		kinds   []int
		age     time.Duration
		backlog int
		votes   bool
	}{
		"within the hold time":        {[]int{0, 2}, 799 * time.Millisecond, 0, false},
		"after the hold time":         {[]int{0, 2}, 800 * time.Millisecond, 0, true},
		"only this request is queued": {[]int{0, 2}, time.Second, 1, true},
		"contention without a leader": {[]int{0, 2}, time.Second, 2, false},
		"contention with a leader":    {[]int{1, 2}, time.Second, 2, true},
		"no fast instance":            {[]int{2}, time.Minute, 0, false},
	} {
		r := startStubbed(t, stubSetup{adaptive: true, kinds: c.kinds}).enter(2)
		r.advance(c.age)
		r.inner.backlog = c.backlog
		r.order(firstClient, 1, nil)
		require.Equal(t, c.votes, hasSent(r.host, tagReady), name)
	}
}
