// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// sectorPayloadSize is the number of data bytes in a journal sector. A sector also holds the generation (8 bytes), two
// counts of earlier sectors (written and synced, 4 bytes each), and a checksum.
const sectorPayloadSize = sectorSize - 8 - 4 - 4 - crc32.Size

// journal is a fixed region of the file that logs changes. Each checkpoint begins a new generation, which overwrites
// the region from its start. Each record starts in a new sector and is prefixed with its length.
//
// Unused sectors have valid checksums too. A write that is lost in a power cut therefore shows as a sector of an older
// generation. An invalid sector means corruption, even in the last record.
type journal struct {
	file                          disk.File
	generation                    int64
	size, usedBytes               uint64 // bytes
	writtenSectors, syncedSectors uint32
}

func (j *journal) fits(record []byte) bool {
	return uint64(binary.MaxVarintLen32+len(record)) <= (j.size-j.usedBytes)/sectorSize*sectorPayloadSize
}

func (j *journal) append(record []byte) error { return j.write(appendBytes(nil, record)) }

// format fills the region with valid sectors.
func (j *journal) format() error { return j.write(make([]byte, j.size/sectorSize*sectorPayloadSize)) }

func (j *journal) write(data []byte) error {
	var sectors []byte
	start, sector := journalOffset+j.usedBytes, make([]byte, sectorSize)
	for payload := range slices.Chunk(data, sectorPayloadSize) {
		clear(sector)
		b := bigEndian.AppendUint64(sector[:0], uint64(j.generation))
		b = bigEndian.AppendUint32(bigEndian.AppendUint32(b, j.writtenSectors), j.syncedSectors)
		copy(sector[len(b):], payload)
		sectors = append(sectors, appendChecksum(sector[:sectorSize-crc32.Size], journalOffset+j.usedBytes)...)
		j.usedBytes += sectorSize
		j.writtenSectors++
	}
	return writePages(j.file, sectors, start)
}

// skipToNextPage is called before a sync, and returns the number of sectors written. It skips to the next page, so that
// later records neither rewrite a synced page nor span more pages than they need.
func (j *journal) skipToNextPage() uint32 {
	j.usedBytes = (j.usedBytes + pageSize - 1) / pageSize * pageSize
	return j.writtenSectors
}

// read returns the complete records before the first missing sector.
func (j *journal) read() (records [][]byte, err error) {
	region := make([]byte, j.size)
	if err := readFull(j.file, region, journalOffset); err != nil {
		return nil, err
	}
	var payloads []byte
	next, ended := uint32(0), false
	for at := uint64(0); at < j.size; at += sectorSize {
		d := decoder{rest: region[at : at+sectorSize]}
		valid := hasValidChecksum(d.rest, journalOffset+at)
		switch generation, number, synced := d.int64(), d.uint32(), d.uint32(); {
		case !valid && ended: // the sector is past the last record, so its corruption is harmless
		case !valid:
			return nil, corruptionErrorf("invalid sector at %d", journalOffset+at)
		case generation > j.generation, generation == j.generation && synced > next:
			return nil, corruptionErrorf("a synced sector before %d is missing", journalOffset+at)
		case generation == j.generation && number == next:
			payloads = append(payloads, d.readFixed(sectorPayloadSize)...)
			next++
		case at%pageSize == 0:
			ended = true
		}
	}
	d := decoder{rest: payloads}
	for record := d.bytes(); d.err == nil; record = d.bytes() {
		records = append(records, record)
		d.readFixed(len(d.rest) % sectorPayloadSize)
	}
	return records, nil
}
