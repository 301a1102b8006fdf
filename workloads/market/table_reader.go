// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
)

// maxRow bounds one row of a snapshot.
const maxRow = 4096

// rowReader reads the rows of one table from a snapshot. It is not generic, so that all tables share its code.
type rowReader struct {
	r     *bufio.Reader
	table byte
	buf   []byte // of at least maxRow bytes

	row         codec
	count, done uint64
	lastKey     []byte
	err         error
}

func (x *rowReader) fill(n int) bool {
	_, x.err = io.ReadFull(x.r, x.buf[:n])
	return x.err == nil
}

// next reads a row, which the caller decodes and then passes to accept. It returns false at the end or on an error.
func (x *rowReader) next() bool {
	if x.done == 0 && x.fill(8) {
		x.count = binary.BigEndian.Uint64(x.buf[:8])
	}
	if x.done == x.count || !x.fill(2) {
		return false
	}
	size := int(binary.BigEndian.Uint16(x.buf[:2]))
	if size > maxRow {
		x.err = fmt.Errorf("table %02x row %d of %d bytes, at most %d allowed", x.table, x.done, size, maxRow)
		return false
	}
	x.row = codec{b: x.buf[:size]}
	return x.fill(size)
}

// accept reports whether the decoded row is well formed and in order.
func (x *rowReader) accept(keyLen int) bool {
	switch {
	case !x.row.done():
		x.err = fmt.Errorf("table %02x row %d of %d bytes is malformed", x.table, x.done, len(x.row.b))
	case x.done > 0 && string(x.lastKey) >= string(x.row.b[:keyLen]):
		x.err = fmt.Errorf("table %02x row %d: keys do not ascend", x.table, x.done)
	default:
		x.lastKey, x.done = append(x.lastKey[:0], x.row.b[:keyLen]...), x.done+1
	}
	return x.err == nil
}
