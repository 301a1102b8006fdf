// SPDX-License-Identifier: Apache-2.0

// Package disk is the file system interface that durable logs use. The interface is narrow, so that a failure drill or
// a test can substitute a disk that loses unsynced data, is full, or fails to sync. For files other than logs,
// [WriteAtomic] provides atomic replacement.
package disk

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// File is a file that is being written.
type File interface {
	io.WriterAt
	// ReaderAt reads written data, synced or not.
	io.ReaderAt
	// Sync returns when all written data is on the disk. After an error the state of the file is unknown, and
	// a second call may succeed without having written anything: the file must not be used any more.
	Sync() error
	Close() error
}

// Disk creates files.
type Disk interface {
	// Create creates a file and allocates size bytes, which read as 0. It fails if the file exists. If the disk is full,
	// it leaves no file behind.
	Create(path string, size int64) (File, error)
	// SyncDir makes the names in a directory durable.
	SyncDir(path string) error
}

// Real is the disk of the machine.
type Real struct{}

// Create implements Disk.
func (Real) Create(path string, size int64) (File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := allocate(f, size); err != nil {
		return nil, errors.Join(&os.PathError{Op: "allocate", Path: path, Err: err}, f.Close(), os.Remove(path))
	}
	return file{f}, nil
}

// SyncDir implements Disk.
func (Real) SyncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Adopt returns an open file as a File of the real disk.
func Adopt(f *os.File) File { return file{f} }

type file struct{ *os.File }

// Sync implements File.
func (f file) Sync() error {
	if err := syncData(f.File); err != nil {
		return &os.PathError{Op: "sync", Path: f.Name(), Err: err}
	}
	return nil
}

// Unsynced is a disk that ignores syncs, so the operating system decides when data is written.
type Unsynced struct{ Disk }

// Create implements Disk.
func (u Unsynced) Create(path string, size int64) (File, error) {
	f, err := u.Disk.Create(path, size)
	return unsyncedFile{f}, err
}

// SyncDir implements Disk.
func (Unsynced) SyncDir(string) error { return nil }

type unsyncedFile struct{ File }

// Sync implements File.
func (unsyncedFile) Sync() error { return nil }

// Unreadable reports whether an error means that the disk cannot read its data, as with a bad sector.
func Unreadable(err error) bool { return errors.Is(err, syscall.EIO) }
