// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/workloads/market"
)

// A promise file consists of a header and one fixed-size slot per channel. A used slot holds a soldReading and its
// CRC-32, and a free slot holds zeros. A slot is overwritten in place and never spans disk sectors.
const (
	promiseSlotSize = 128
	promiseHeader   = "edgebft promises 1\n"
)

// soldReading holds a channel's largest payment promise, and the reading that this promise paid for.
type soldReading struct {
	market.Promise
	Count, Time uint64
	Value       float64
}

type promiseFile struct {
	file, lock  *os.File
	slotOffsets map[market.ID]int64 // file offset of each channel's slot
	freeOffsets []int64
	size        int64
}

// readPromises reads a promise file without locking it. The result is not open for writing.
func readPromises(path string, log *slog.Logger) (f *promiseFile, list []soldReading, err error) {
	data, err := bounded.ReadFile(path, bounded.Large)
	if err != nil {
		return nil, nil, err
	}
	if !bytes.HasPrefix(data, []byte(promiseHeader)) {
		return nil, nil, fmt.Errorf("%s is not a promise file; choose another file with --promises", path)
	}
	f = &promiseFile{slotOffsets: make(map[market.ID]int64), size: promiseSlotSize}
	for ; f.size+promiseSlotSize <= int64(len(data)); f.size += promiseSlotSize {
		slot := data[f.size:][:promiseSlotSize]
		var s soldReading
		switch n, _ := binary.Decode(slot, binary.BigEndian, &s); {
		case s == soldReading{}:
			f.freeOffsets = append(f.freeOffsets, f.size)
		case crc32.ChecksumIEEE(slot[:n]) != binary.BigEndian.Uint32(slot[n:]):
			log.Error("skipping a corrupt promise", "file", path, "offset", f.size)
		default:
			f.slotOffsets[s.Channel], list = f.size, append(list, s)
		}
	}
	return f, list, nil
}

// openPromises locks the file, and creates it if necessary.
func openPromises(path string, log *slog.Logger) (f *promiseFile, list []soldReading, err error) {
	lock, err := disk.Lock(path + ".lock")
	if err != nil {
		return nil, nil, fmt.Errorf("cannot store promises in %s: %w", path, err)
	}
	if _, err = os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		err = disk.Replace(path, []byte(promiseHeader))
	}
	if err == nil {
		f, list, err = readPromises(path, log)
	}
	if err == nil {
		f.lock = lock
		f.file, err = os.OpenFile(path, os.O_RDWR, 0)
	}
	if err != nil {
		return nil, nil, errors.Join(err, lock.Close())
	}
	return f, list, nil
}

// put writes a channel's slot. Once put returns, the data survives a process crash. It survives a power cut only after
// the next sync.
func (f *promiseFile) put(s *soldReading) error {
	at, ok := f.slotOffsets[s.Channel]
	if !ok {
		if len(f.freeOffsets) > 0 {
			at, f.freeOffsets = f.freeOffsets[0], f.freeOffsets[1:]
		} else {
			at, f.size = f.size, f.size+promiseSlotSize
		}
		f.slotOffsets[s.Channel] = at
	}
	slot := make([]byte, promiseSlotSize)
	n, _ := binary.Encode(slot, binary.BigEndian, s) // cannot fail: a soldReading fits into a slot
	binary.BigEndian.PutUint32(slot[n:], crc32.ChecksumIEEE(slot[:n]))
	_, err := f.file.WriteAt(slot, at)
	return err
}

func (f *promiseFile) remove(channel market.ID) error {
	at, ok := f.slotOffsets[channel]
	if !ok {
		return nil
	}
	delete(f.slotOffsets, channel)
	f.freeOffsets = append(f.freeOffsets, at)
	_, err := f.file.WriteAt(make([]byte, promiseSlotSize), at)
	return err
}

func (f *promiseFile) close() error {
	if f == nil {
		return nil
	}
	return errors.Join(f.file.Sync(), f.file.Close(), f.lock.Close())
}
