// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/system/disk"
)

// TestAbandonedLog kills a log between a write and its sync. With Drill the write is lost,
// with Always it is there as far as the operating system goes on; nothing is reported in
// either case, and what was reported before is there.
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
			about, goOn := make(chan struct{}), make(chan struct{})
			var mu sync.Mutex
			told := uint64(0)
			l, _ := open(t, dir, Options{
				Policy:  tc.policy,
				Durable: func(lsn uint64) { mu.Lock(); told = lsn; mu.Unlock() },
				Failed:  func(err error) { t.Error("the death of a process is no failure of its disk:", err) },
				Disk:    d,
			})
			kept := l.Append(record("a", Sync, "kept"))
			require.NoError(t, l.Wait(kept))
			stop := "sync" // what was written is in the hands of the operating system
			if tc.policy == Drill {
				stop = "write" // the disk that forgets writes when it syncs
			}
			var once sync.Once
			d.Fail(func(op string) (err error) {
				if op == stop {
					once.Do(func() {
						about <- struct{}{}
						<-goOn
						if tc.policy == Drill {
							err = disk.ErrDead
						}
					})
				}
				return err
			})
			l.Append(record("a", Sync, "written"))
			l.Kick()
			<-about
			waits := l.Append(record("a", Sync, "waits"))
			ended := make(chan error)
			go func() { ended <- l.Abandon() }()
			require.ErrorIs(t, l.Wait(waits), errAbandoned)
			close(goOn)
			require.NoError(t, <-ended)
			require.NoError(t, l.Close())
			mu.Lock()
			require.Equal(t, kept, told)
			mu.Unlock()
			l, rec := open(t, dir, Options{})
			require.NoError(t, rec.Damaged)
			require.Equal(t, tc.want, bodies(rec))
			require.NoError(t, l.Close())
		})
	}
}
