// SPDX-License-Identifier: Apache-2.0

package disk

import "sync"

// Faulty is a disk into which tests inject errors.
type Faulty struct {
	Disk

	mu          sync.Mutex
	injectFault func(op string) error
}

// Fail makes the disk call f before every operation, with "create", "write" or "sync". If f returns an error, the
// operation fails with it. A nil f stops the injection.
func (d *Faulty) Fail(f func(op string) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.injectFault = f
}

func (d *Faulty) injectedError(op string) error {
	d.mu.Lock()
	f := d.injectFault
	d.mu.Unlock()
	if f == nil {
		return nil
	}
	return f(op)
}

// Create implements Disk.
func (d *Faulty) Create(path string, size int64) (File, error) {
	if err := d.injectedError("create"); err != nil {
		return nil, err
	}
	f, err := d.Disk.Create(path, size)
	if err != nil {
		return nil, err
	}
	return faultyFile{f, d}, nil
}

type faultyFile struct {
	File
	disk *Faulty
}

// WriteAt implements io.WriterAt.
func (f faultyFile) WriteAt(b []byte, at int64) (int, error) {
	if err := f.disk.injectedError("write"); err != nil {
		return 0, err
	}
	return f.File.WriteAt(b, at)
}

// Sync implements File: after an error the written data stays in the cache of the operating system, where it
// can be read until the machine fails.
func (f faultyFile) Sync() error {
	if err := f.disk.injectedError("sync"); err != nil {
		return err
	}
	return f.File.Sync()
}
