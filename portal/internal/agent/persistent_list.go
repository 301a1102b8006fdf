// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/edgebft/edgebft/internal/system/disk"
)

// book is a list that outlives a program, in a file of its own: two programs would each write what the other one does not know.
type book[T any] struct {
	path string
	lock *os.File
	list []T
	// ahead says that the list has what the last write did not bring to the disk, which may be full.
	ahead bool
}

// openBook reads a file, which need not exist. what it has is for people, and so is the flag that names another one.
func openBook[T any](path, what, flag string) (b *book[T], err error) {
	b = &book[T]{path: path}
	if b.lock, err = disk.Lock(path + ".lock"); err != nil {
		if errors.Is(err, disk.ErrLocked) {
			return nil, fmt.Errorf("another process stores %s in %s: stop it, or choose another file with %s", what, path, flag)
		}
		return nil, fmt.Errorf("cannot store %s (choose another file with %s): %w", what, flag, err)
	}
	text, err := os.ReadFile(path)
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

// write returns when the list is on the disk.
func (b *book[T]) write() error {
	b.ahead = true
	text, err := json.MarshalIndent(b.list, "", "  ")
	if err == nil {
		err = disk.Replace(b.path, append(text, '\n'))
	}
	b.ahead = err != nil
	return err
}

// keep returns when everything in the list is on the disk: before somebody acts on it.
func (b *book[T]) keep() error {
	if b.ahead {
		return b.write()
	}
	return nil
}

func (b *book[T]) close() error { return b.lock.Close() }
