// SPDX-License-Identifier: Apache-2.0

// Package bounded reads files that a user names. Each read has a size limit, so that a disk image or a device that was
// named by mistake causes an error instead of exhausting the memory.
package bounded

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// Size limits, in bytes.
const (
	// Small is the limit for keys, certificates, passwords and configuration files.
	Small = 4 << 20
	// Large is the limit for images, programs, and files that grow with use.
	Large = 256 << 20
	// Table is the limit for recorded loads and tables of measurements.
	Table = 1 << 30
)

// ReadFile is like os.ReadFile, but rejects a file of more than limit bytes. It also reads pipes and devices.
func ReadFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var size int64 // 0 if unknown
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		size = info.Size()
	}
	if size > limit {
		return nil, tooLargeError(path, limit)
	}
	if size == 0 {
		return ReadAll(path, f, limit)
	}
	data := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead)) // io.ReadAll would need twice the memory
	n, err := data.ReadFrom(io.LimitReader(f, limit+1))
	if n > limit {
		return nil, tooLargeError(path, limit)
	}
	return data.Bytes(), err
}

// ReadAll is like io.ReadAll, but rejects more than limit bytes. The name appears in that error.
func ReadAll(name string, r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if int64(len(data)) > limit {
		return nil, tooLargeError(name, limit)
	}
	return data, err
}

func tooLargeError(name string, limit int64) error {
	cause := fmt.Errorf("the file is larger than %d bytes; check its name", limit)
	return &fs.PathError{Op: "read", Path: name, Err: cause}
}
