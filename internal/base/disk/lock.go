// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"fmt"
	"os"
)

// ErrLocked means that another process holds the lock on a file.
var ErrLocked = errors.New("locked by another process")

// Lock opens or creates a file and locks it exclusively, until the file is closed or this process exits.
func Lock(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := TryLock(f); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), f.Close())
	}
	return f, nil
}

// TryLock locks an open file exclusively until it is closed, or returns ErrLocked. The lock is advisory.
func TryLock(f *os.File) error { return lock(f, lockExclusive|lockNoWait) }

// WaitLock is like TryLock, but waits for the lock.
func WaitLock(f *os.File) error { return lock(f, lockExclusive) }

// TryLockShared is like TryLock, but conflicts only with exclusive locks.
func TryLockShared(f *os.File) error { return lock(f, lockShared|lockNoWait) }
