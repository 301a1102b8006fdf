// SPDX-License-Identifier: Apache-2.0

// Package spending stores a payer's limits, channels and payments in a directory. Several processes, and the Python
// client, share it through file locks. docs/reference/paid-calls.md specifies the files.
//
// A payment promise counts towards the daily limit as soon as it is signed, because a device can redeem the promise
// whether or not the call succeeds. The payment log, in contrast, records the amounts that devices actually charged.
package spending

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// Dir is a payer's directory.
type Dir string

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

func (d Dir) open(name string, flags int) (*os.File, error) {
	flags |= syscall.O_NONBLOCK // has no effect on a file, but saves os.OpenFile four system calls
	f, err := os.OpenFile(d.path(name), flags|os.O_CREATE, 0o600)
	if errors.Is(err, os.ErrNotExist) {
		if err = os.MkdirAll(string(d), 0o700); err == nil {
			return os.OpenFile(d.path(name), flags|os.O_CREATE, 0o600)
		}
	}
	return f, err
}

// IsReadOnly creates the directory if it is missing, and reports whether writing to it is forbidden.
func (d Dir) IsReadOnly() bool {
	f, err := d.open(budgetName, os.O_RDWR)
	if err == nil {
		_ = f.Close()
	}
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}

// StateDir returns the directory for a public key whose own directory is read-only.
func StateDir(key [32]byte) (Dir, error) {
	state := os.Getenv("XDG_STATE_HOME")
	if state == "" {
		home, _ := os.UserHomeDir()
		state = filepath.Join(home, ".local", "state")
	}
	d := Dir(filepath.Join(state, "edgebft", fmt.Sprintf("%x.spending", key)))
	if !filepath.IsAbs(state) || d.IsReadOnly() {
		return "", fmt.Errorf("cannot write next to the key or to %s; set XDG_STATE_HOME to the absolute path of a "+
			"writable directory", state)
	}
	return d, nil
}

// LockAccount waits until no other program of the directory is making a deposit, which would use the same nonce.
// Closing the result releases the lock.
func (d Dir) LockAccount(ctx context.Context) (io.Closer, error) {
	f, err := d.open("account.lock", os.O_RDWR)
	if err != nil {
		return nil, err
	}
	return f, lockOrClose(ctx, f)
}

func lockOrClose(ctx context.Context, f *os.File) error {
	if disk.TryLock(f) == nil {
		return nil
	}
	locked := make(chan error)
	go func() {
		select {
		case locked <- disk.WaitLock(f):
		case <-ctx.Done():
			_ = f.Close()
		}
	}()
	select {
	case err := <-locked:
		if err != nil {
			_ = f.Close()
		}
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
