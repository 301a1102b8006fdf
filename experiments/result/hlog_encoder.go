// SPDX-License-Identifier: Apache-2.0

package result

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// logEncoder returns the same bytes as PackedHistogram.Encode, but reuses its compressor. The library allocates a
// megabyte for each histogram, and a run has one histogram per second and class.
type logEncoder struct {
	compressor *zlib.Writer
	compressed bytes.Buffer
}

const (
	// Magic numbers ("cookies") of version 2 of the HdrHistogram format.
	plainCookie, compressedCookie = 0x1c849313, 0x1c849314
	indexOffset                   = 0
	// mantissaBits is the resolution of a histogram with three significant digits.
	mantissaBits = 11
)

// encode encodes a histogram of a [Recorder]. The histogram must not be empty.
func (e *logEncoder) encode(h *hdrhistogram.PackedHistogram) string {
	var counts []byte
	var next int64
	h.ForEachBucket(func(value, count int64) bool {
		exponent := max(bits.Len64(uint64(value))-mantissaBits, 0)
		index := int64(exponent)<<(mantissaBits-1) + value>>exponent
		if empty := index - next; empty == 1 {
			counts = append(counts, 0)
		} else if empty > 1 {
			counts = binary.AppendVarint(counts, -empty)
		}
		counts, next = binary.AppendVarint(counts, count), index+1
		return true
	})
	// Encoding integers and compressing into memory do not fail.
	plain, _ := binary.Append(nil, binary.BigEndian,
		[]uint32{plainCookie, uint32(len(counts)), indexOffset, significantDigits})
	plain, _ = binary.Append(plain, binary.BigEndian, []uint64{1, uint64(h.HighestTrackableValue()), math.Float64bits(1)})
	if e.compressor == nil {
		e.compressor, _ = zlib.NewWriterLevel(nil, zlib.BestCompression)
	}
	e.compressed.Reset()
	e.compressor.Reset(&e.compressed)
	_, _ = e.compressor.Write(append(plain, counts...))
	_ = e.compressor.Close()
	header, _ := binary.Append(nil, binary.BigEndian, []uint32{compressedCookie, uint32(e.compressed.Len())})
	return base64.StdEncoding.EncodeToString(append(header, e.compressed.Bytes()...))
}
