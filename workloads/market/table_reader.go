// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
)

// maxRowBytes is the maximum size of one row in a snapshot.
const maxRowBytes = 4096

// rowReader reads the rows of one table from a snapshot. It is not generic, so that all tables share its code.
type rowReader struct {
	r       *bufio.Reader
	tableID byte
	buf     []byte // scratch buffer of at least maxRowBytes bytes

	row                 codec
	totalRows, rowsRead uint64
	lastKey             []byte
	err                 error
}

func (x *rowReader) fill(n int) bool {
	_, x.err = io.ReadFull(x.r, x.buf[:n])
	return x.err == nil
}

// next reads a row, which the caller decodes and then passes to accept. It returns false at the end or on an error.
func (x *rowReader) next() bool {
	if x.rowsRead == 0 && x.fill(8) {
		x.totalRows = binary.BigEndian.Uint64(x.buf[:8])
	}
	if x.rowsRead == x.totalRows || !x.fill(2) {
		return false
	}
	size := int(binary.BigEndian.Uint16(x.buf[:2]))
	if size > maxRowBytes {
		x.err = fmt.Errorf("table %02x row %d of %d bytes, at most %d allowed", x.tableID, x.rowsRead, size, maxRowBytes)
		return false
	}
	x.row = codec{b: x.buf[:size]}
	return x.fill(size)
}

// accept reports whether the decoded row is well formed and in order.
func (x *rowReader) accept(keyLen int) bool {
	switch {
	case !x.row.isFullyDecoded():
		x.err = fmt.Errorf("table %02x row %d of %d bytes is malformed", x.tableID, x.rowsRead, len(x.row.b))
	case x.rowsRead > 0 && string(x.lastKey) >= string(x.row.b[:keyLen]):
		x.err = fmt.Errorf("table %02x row %d: keys do not ascend", x.tableID, x.rowsRead)
	default:
		x.lastKey, x.rowsRead = append(x.lastKey[:0], x.row.b[:keyLen]...), x.rowsRead+1
	}
	return x.err == nil
}
