// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// logMagic is the first line of a block log, and identifies the format and its version. A sequence of records follows
// it. Each record has the length and the CRC-32 of its body, as 32-bit big-endian integers, and then the body.
//
// A body holds consecutive blocks. It begins with the last block's certificate, whose root authenticates all the
// blocks. The requests follow, each encoded as its client id (varint), the operation's length (varint) and the
// operation.
const logMagic = "edgebft follower log 1\n"

const recordHeaderBytes = 8

var errCorruptRecord = errors.New("a record is corrupt")

// batch collects consecutive blocks that are written as one record of the block log.
type batch struct {
	certificate  smr.Certificate
	requests     []byte // encoded
	requestCount int
}

func (b *batch) add(c *smr.Certificate, requests []protocols.Request) {
	b.certificate, b.requestCount = *c, b.requestCount+len(requests)
	for i := range requests {
		r := &requests[i]
		b.requests = binary.AppendUvarint(b.requests, uint64(uint32(r.Client)))
		b.requests = append(binary.AppendUvarint(b.requests, uint64(len(r.Op))), r.Op...)
	}
}

// appendRecord durably adds a record to a log of the given size, and returns the new size.
func appendRecord(path string, size int64, b *batch) (int64, error) {
	body, err := b.certificate.MarshalMsg(nil)
	if err != nil {
		return size, err
	}
	body = append(body, b.requests...)
	var record []byte
	if size == 0 {
		record = []byte(logMagic)
	}
	record = binary.BigEndian.AppendUint32(record, uint32(len(body)))
	record = append(binary.BigEndian.AppendUint32(record, crc32.ChecksumIEEE(body)), body...)
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return size, err
	}
	_, err = f.WriteAt(record, size)
	return size + int64(len(record)), errors.Join(err, f.Sync(), f.Close())
}

// readLog passes the records of a log to apply, and returns the size of the part that was applied. A record that a
// crash has cut short ends the log without an error.
func readLog(file io.Reader, apply func(*smr.Certificate, []protocols.Request) error) (size int64, err error) {
	r := bufio.NewReader(file)
	read := func(n int64) (data []byte, complete bool) {
		data, err = io.ReadAll(io.LimitReader(r, n))
		return data, int64(len(data)) == n
	}
	if magic, ok := read(int64(len(logMagic))); !ok {
		return 0, err
	} else if string(magic) != logMagic {
		return 0, fmt.Errorf("unknown format %q; this release reads %q", magic, logMagic)
	}
	for size = int64(len(logMagic)); ; {
		header, ok := read(recordHeaderBytes)
		if !ok {
			return size, err
		}
		length := int64(binary.BigEndian.Uint32(header))
		if length > maxUnsavedBytes+maxCertificateBytes {
			return size, errCorruptRecord
		}
		body, ok := read(length)
		if !ok {
			return size, err
		}
		if crc32.ChecksumIEEE(body) != binary.BigEndian.Uint32(header[4:]) {
			return size, errCorruptRecord
		}
		c, requests, ok := decodeBatch(body)
		if !ok {
			return size, errCorruptRecord
		}
		if err := apply(&c, requests); err != nil {
			return size, err
		}
		size += recordHeaderBytes + length
	}
}

func decodeBatch(body []byte) (c smr.Certificate, requests []protocols.Request, ok bool) {
	rest, err := c.UnmarshalMsg(body)
	for err == nil && len(rest) > 0 {
		client, n := binary.Uvarint(rest)
		length, m := binary.Uvarint(rest[max(n, 0):])
		if n <= 0 || m <= 0 || length > uint64(len(rest)-n-m) {
			return c, nil, false
		}
		rest = rest[n+m:]
		requests = append(requests, protocols.Request{Client: protocols.NodeID(client), Op: rest[:length:length]})
		rest = rest[length:]
	}
	return c, requests, err == nil
}
