// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/disk"
)

// persistentList is a list that is stored in a JSON file. The file is locked, because two processes would overwrite
// each other's changes.
type persistentList[T any] struct {
	path string
	lock *os.File
	list []T
	// dirty is set if the last write failed, for example on a full disk, so that the list has unsaved changes.
	dirty bool
}

// openPersistentList locks and reads a file, which need not exist. The last two arguments are for error messages: a
// description of the contents, and the flag that selects another file.
func openPersistentList[T any](path, what, flag string) (b *persistentList[T], err error) {
	b = &persistentList[T]{path: path}
	if b.lock, err = disk.Lock(path + ".lock"); err != nil {
		if errors.Is(err, disk.ErrLocked) {
			return nil, fmt.Errorf("another process stores %s in %s: stop it, or choose another file with %s", what, path, flag)
		}
		return nil, fmt.Errorf("cannot store %s (choose another file with %s): %w", what, flag, err)
	}
	text, err := bounded.ReadFile(path, bounded.Large)
	if errors.Is(err, fs.ErrNotExist) {
		return b, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &b.list)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %s: %w", what, path, err), b.close())
	}
	return b, nil
}

// write stores the list durably.
func (b *persistentList[T]) write() error {
	b.dirty = true
	text, err := json.MarshalIndent(b.list, "", "  ")
	if err == nil {
		err = disk.Replace(b.path, append(text, '\n'))
	}
	b.dirty = err != nil
	return err
}

// flush repeats the last write if it failed. Call it before acting on the list's contents.
func (b *persistentList[T]) flush() error {
	if b.dirty {
		return b.write()
	}
	return nil
}

func (b *persistentList[T]) close() error { return b.lock.Close() }
