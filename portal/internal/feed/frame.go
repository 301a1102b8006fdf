// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// A frame is split into parts, because brokers limit the size of a message. Each part has a header: the capture time in
// ms of ledger time (big-endian u64), the part's index (u8) and the number of parts (u8).
const (
	frameHeaderSize = 10
	framePartSize   = 15_000
	maxFrameParts   = 64
	// MaxFrameSize is the size limit of an image in bytes.
	MaxFrameSize = maxFrameParts * framePartSize
)

// FrameParts returns the messages for an image of at most MaxFrameSize bytes.
func FrameParts(img []byte, captured uint64) (parts [][]byte) {
	count := (len(img) + framePartSize - 1) / framePartSize
	for data := range slices.Chunk(img, framePartSize) {
		header := append(binary.BigEndian.AppendUint64(nil, captured), byte(len(parts)), byte(count))
		parts = append(parts, append(header, data...))
	}
	return parts
}

// Frame is a received image. Its times are in ms of ledger time.
type Frame struct {
	Image             []byte
	Captured, Arrived uint64
}

// Format returns "jpeg" or "png" according to the image's signature, and "" for any other data.
func (f *Frame) Format() string {
	switch {
	case bytes.HasPrefix(f.Image, []byte("\xff\xd8\xff")):
		return "jpeg"
	case bytes.HasPrefix(f.Image, []byte("\x89PNG\r\n\x1a\n")):
		return "png"
	}
	return ""
}

// Assembler joins parts into frames. It drops incomplete frames, and frames that repeat the latest image.
type Assembler struct {
	Latest        Frame
	partialFrame  Frame
	nextPartIndex byte
}

// Add takes a message and reports whether it completed a new frame.
func (a *Assembler) Add(part []byte, now uint64) bool {
	if len(part) <= frameHeaderSize || len(part) > frameHeaderSize+framePartSize {
		return false
	}
	captured, index, count := binary.BigEndian.Uint64(part), part[8], part[9]
	if index == 0 {
		a.partialFrame, a.nextPartIndex = Frame{Captured: captured}, 0
	}
	if index != a.nextPartIndex || index >= count || count > maxFrameParts || captured != a.partialFrame.Captured {
		return false
	}
	a.partialFrame.Image, a.partialFrame.Arrived = append(a.partialFrame.Image, part[frameHeaderSize:]...), now
	if a.nextPartIndex++; a.nextPartIndex < count || bytes.Equal(a.partialFrame.Image, a.Latest.Image) {
		return false
	}
	a.Latest = a.partialFrame
	return true
}
