// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
)

// AtomicOptions configures WriteAtomic. The zero value writes a durable file that only its owner can read.
type AtomicOptions struct {
	// Perm is the mode of the new file; 0 means 0600. The umask applies unless IgnoreUmask is set.
	Perm        os.FileMode
	IgnoreUmask bool
	// TempName names the temporary file, in the target's directory. The default is the target's name plus ".tmp", so
	// the next write reuses a file left by a crash. Concurrent writers of one target need distinct names.
	TempName string
	// NoSync skips the syncs of the file and of its directory. It is for files that are regenerated after a power
	// failure.
	NoSync bool
}

// WriteAtomic replaces the file at path with the output of write. Readers see either the old or the new content. It
// syncs the file before the rename and the directory after it, so the new content survives a power failure. After an
// error, the temporary file is removed, and the old content remains unless only the directory sync failed.
func WriteAtomic(path string, o AtomicOptions, write func(io.Writer) error) error {
	return writeAtomic(path, o, write, (*os.File).Sync)
}

func writeAtomic(path string, o AtomicOptions, write func(io.Writer) error, sync func(*os.File) error) error {
	dir, name := filepath.Split(path)
	temp, perm := dir+cmp.Or(o.TempName, name+".tmp"), cmp.Or(o.Perm, 0o600)
	// Keep the temporary file writable by its owner, so that the next call can reuse it after a crash.
	f, err := os.OpenFile(temp, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, perm|0o200)
	if err != nil {
		return err
	}
	if err = write(f); err == nil && o.IgnoreUmask {
		err = f.Chmod(perm)
	}
	if err == nil && !o.NoSync {
		err = sync(f)
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = Rename(temp, path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temp))
	}
	if o.NoSync {
		return nil
	}
	return syncDir(cmp.Or(dir, "."), sync)
}

// SyncDir makes the names in a directory durable, if the system can sync directories.
func SyncDir(path string) error { return syncDir(path, (*os.File).Sync) }

func syncDir(path string, sync func(*os.File) error) error {
	if !canSyncDir {
		return nil
	}
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	if err = sync(d); errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSUP) {
		err = nil // some network file systems cannot sync a directory
	}
	return errors.Join(err, d.Close())
}

// Bytes returns a function for WriteAtomic that writes content.
func Bytes(content []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}
}

// Replace replaces a small file atomically and durably. An existing file keeps its mode; a new file gets mode 0600.
func Replace(path string, content []byte) error { return replace(path, content, 0o600) }

// ReplacePublic is like [Replace], but a new file gets mode 0644.
func ReplacePublic(path string, content []byte) error { return replace(path, content, 0o644) }

func replace(path string, content []byte, perm os.FileMode) error {
	if info, err := os.Stat(path); err == nil {
		perm = info.Mode().Perm()
	}
	return WriteAtomic(path, AtomicOptions{Perm: perm, IgnoreUmask: true}, Bytes(content))
}
