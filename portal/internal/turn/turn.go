// SPDX-License-Identifier: Apache-2.0

// Package turn lets the programs of one machine take turns in sending an account's transactions, so that they do not
// compete for a nonce. It only avoids rejections; safety does not depend on it. python/payer.py uses the same files.
package turn

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/internal/system/disk"
)

const (
	// maxWait bounds the wait for another process, which may be suspended.
	maxWait      = 15 * time.Second
	pollInterval = 2 * time.Millisecond
)

// running maps the name of each turn that this process holds to a channel, which is closed when the turn ends.
var running sync.Map

// lockDir is in memory if possible, so that the lock files cause no writes to an SD card.
var lockDir = sync.OnceValue(func() string {
	if info, err := os.Stat("/dev/shm"); err == nil && info.IsDir() {
		return "/dev/shm"
	}
	return os.TempDir()
})

// Take waits until no other caller on this machine is sending with the private key to the portal.
func Take(ctx context.Context, seed [32]byte, portal string) (release func(), err error) {
	name := fmt.Sprintf("edgebft-%.16x", sha256.Sum256(fmt.Appendf(nil, "edgebft/turn/v1 %x %s", seed, portal)))
	done := make(chan struct{})
	for {
		other, busy := running.LoadOrStore(name, done)
		if !busy {
			break
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	unlock := lockInOrder(ctx, filepath.Join(lockDir(), name))
	return func() {
		unlock()
		running.Delete(name)
		close(done)
	}, nil
}

// lockInOrder holds a second lock while it waits, so that a process that sends continuously cannot overtake it.
func lockInOrder(ctx context.Context, path string) (unlock func()) {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	defer lock(ctx, path+".next")()
	return lock(ctx, path+".lock")
}

// lock locks a file that exists only until it is unlocked. It returns without the lock if ctx ends, or if it cannot
// create the file.
func lock(ctx context.Context, path string) (unlock func()) {
	for ctx.Err() == nil {
		f, err := os.OpenFile(path, os.O_RDONLY|os.O_CREATE|os.O_EXCL, 0o644) // follows no link of another user
		if errors.Is(err, fs.ErrExist) {
			f, err = os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
		} else if err != nil {
			break
		}
		if err == nil {
			if disk.TryLock(f) == nil && hasName(f, path) {
				return func() {
					_ = os.Remove(path)
					_ = f.Close()
				}
			}
			_ = f.Close()
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
		}
	}
	return func() {}
}

// hasName reports whether the path still names the open file, which its previous holder may have removed.
func hasName(f *os.File, path string) bool {
	opened, _ := f.Stat()
	named, _ := os.Stat(path)
	return os.SameFile(opened, named)
}
