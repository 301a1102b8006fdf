// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"errors"
	"io"
)

const (
	sectorSize = 512
	pageSize   = 4096
)

// writePages writes each page separately. After a larger write, Linux would cache the range as one large folio, and a
// later small write would mark all of it dirty.
func writePages(f io.WriterAt, data []byte, offset uint64) error {
	for len(data) > 0 {
		n := min(uint64(len(data)), pageSize-offset%pageSize)
		if _, err := f.WriteAt(data[:n], int64(offset)); err != nil {
			return err
		}
		data, offset = data[n:], offset+n
	}
	return nil
}

func readFull(f io.ReaderAt, data []byte, offset uint64) error {
	_, err := f.ReadAt(data, int64(offset))
	if errors.Is(err, io.EOF) {
		return corruptionErrorf("it has fewer than %d bytes", offset+uint64(len(data)))
	}
	return err
}
