// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// The log is abandoned between a write and its sync. With the policy Drill, the write is lost. With the policy Always,
// the write survives as long as the operating system runs. In both cases the write is not reported as durable, and all
// reported records survive.
func TestAbandonedLog(t *testing.T) {
	for _, tc := range []struct {
		policy Policy
		want   []string
	}{
		{Drill, []string{"a:kept"}},
		{Always, []string{"a:kept", "a:written"}},
	} {
		t.Run(string(tc.policy), func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "log")
			d := &disk.Faulty{Disk: disk.Real{}}
			blocked, resume := make(chan struct{}), make(chan struct{})
			var mu sync.Mutex
			reported := uint64(0)
			l, _ := mustOpen(t, dir, Options{
				Policy:  tc.policy,
				Durable: func(lsn uint64) { mu.Lock(); reported = lsn; mu.Unlock() },
				Failed:  func(err error) { t.Error("a process crash must not be reported as a disk failure:", err) },
				Disk:    d,
			})
			kept := l.Append(newRecord("a", Sync, "kept"))
			require.NoError(t, l.Wait(kept))
			stop := "sync" // the disk operation to interrupt; the write has reached the operating system by then
			if tc.policy == Drill {
				stop = "write" // the Drill disk defers its writes until the sync
			}
			var once sync.Once
			d.Fail(func(op string) (err error) {
				if op == stop {
					once.Do(func() {
						blocked <- struct{}{}
						<-resume
						if tc.policy == Drill {
							err = disk.ErrDead
						}
					})
				}
				return err
			})
			l.Append(newRecord("a", Sync, "written"))
			l.Kick()
			<-blocked
			waits := l.Append(newRecord("a", Sync, "waits"))
			ended := make(chan error)
			go func() { ended <- l.Abandon() }()
			require.ErrorIs(t, l.Wait(waits), errAbandoned)
			close(resume)
			require.NoError(t, <-ended)
			require.NoError(t, l.Close())
			mu.Lock()
			require.Equal(t, kept, reported)
			mu.Unlock()
			l, rec := mustOpen(t, dir, Options{})
			require.NoError(t, rec.Damaged)
			require.Equal(t, tc.want, recoveredBodies(rec))
			require.NoError(t, l.Close())
		})
	}
}
