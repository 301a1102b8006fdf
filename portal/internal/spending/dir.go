// SPDX-License-Identifier: Apache-2.0

// Package spending stores a payer's limits, channels and payments in a directory. Several processes, and the Python
// client, share it through file locks. docs/reference/paid-calls.md specifies the files.
//
// A payment promise counts towards the daily limit as soon as it is signed, because a device can redeem the promise
// whether or not the call succeeds. The payment log, in contrast, records the amounts that devices actually charged.
package spending

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/edgebft/edgebft/internal/system/disk"
)

// Dir is a payer's directory.
type Dir string

const (
	formatVersion = 1
	// maxRecordBytes keeps a record within one memory page, so that a killed process writes all of it or nothing.
	maxRecordBytes = 4096
)

func (d Dir) open(name string, flags int) (*os.File, error) {
	path := filepath.Join(string(d), name)
	flags |= syscall.O_NONBLOCK // has no effect on a file, but saves os.OpenFile four system calls
	f, err := os.OpenFile(path, flags|os.O_CREATE, 0o600)
	if errors.Is(err, os.ErrNotExist) {
		if err = os.MkdirAll(string(d), 0o700); err == nil {
			return os.OpenFile(path, flags|os.O_CREATE, 0o600)
		}
	}
	return f, err
}

// Record is a locked file with a JSON object, which is overwritten in place and padded with spaces.
type Record[T any] struct {
	Version int `json:"version"`
	Value   T   `json:"value"`

	file    *os.File
	content []byte
}

// Lock waits for a record's lock and reads it. It skips decoding if the file has not changed since the last Save.
func (r *Record[T]) Lock(ctx context.Context, d Dir, name string) (err error) {
	if r.file, err = d.open(name, os.O_RDWR); err != nil {
		return err
	}
	if err := lockOrClose(ctx, r.file); err != nil {
		return err
	}
	var buffer [maxRecordBytes]byte
	n, err := r.file.Read(buffer[:])
	if (err == nil || errors.Is(err, io.EOF)) && (n == 0 || !bytes.Equal(buffer[:n], r.content)) {
		err = r.decode(bytes.Clone(buffer[:n]), r.file.Name())
	}
	if err != nil {
		r.Unlock()
	}
	return err
}

func (r *Record[T]) decode(content []byte, path string) error {
	*r = Record[T]{Version: formatVersion, file: r.file}
	if len(bytes.Trim(content, "\x00")) > 0 { // a power cut can leave a new file empty or zeroed
		if err := json.Unmarshal(content, r); r.Version != formatVersion {
			return fmt.Errorf("%s has format version %d; upgrade this program", path, r.Version)
		} else if err != nil {
			return fmt.Errorf("%s is corrupt (%w); remove it", path, err)
		}
	}
	r.content = content
	return nil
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

// Save writes the record. The write survives a process crash, but not necessarily a power cut.
func (r *Record[T]) Save() error {
	content, err := json.Marshal(r)
	content = append(content, bytes.Repeat([]byte{' '}, max(0, len(r.content)-len(content)))...)
	if len(content) > maxRecordBytes {
		err = fmt.Errorf("%s would exceed %d bytes", r.file.Name(), maxRecordBytes)
	}
	if err == nil {
		_, err = r.file.WriteAt(content, 0)
	}
	if r.content = content; err != nil {
		clear(r.content) // the next Lock decodes the file
	}
	return err
}

// Sync is like Save, but also survives a power cut.
func (r *Record[T]) Sync() error {
	return errors.Join(r.Save(), r.file.Sync(), disk.SyncDir(filepath.Dir(r.file.Name())))
}

// Unlock releases the lock.
func (r *Record[T]) Unlock() { _ = r.file.Close() }
