// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"image"
	_ "image/jpeg" // frames are JPEG or PNG
	_ "image/png"
	"slices"
)

// A frame travels in parts, because brokers limit the size of a message. Each part has a header: the capture time in
// ms of ledger time (big-endian u64), the part's index (u8) and the number of parts (u8).
const (
	frameHeaderSize = 10
	framePartSize   = 15_000
	maxFrameParts   = 64
	maxFrameSize    = maxFrameParts * framePartSize
	maxFrameSide    = 4096 // bounds the memory for decoding

	// defaultFrameMS is the time between frames if a service names no interval.
	defaultFrameMS = 2000
)

// frameParts returns the messages for an image of at most maxFrameSize bytes.
func frameParts(img []byte, captured uint64) (parts [][]byte) {
	count := (len(img) + framePartSize - 1) / framePartSize
	for data := range slices.Chunk(img, framePartSize) {
		header := append(binary.BigEndian.AppendUint64(nil, captured), byte(len(parts)), byte(count))
		parts = append(parts, append(header, data...))
	}
	return parts
}

// receivedFrame has its times in ms of ledger time.
type receivedFrame struct {
	image             []byte
	captured, arrived uint64
}

// frameAssembler joins parts into frames. It drops incomplete frames and repetitions of the latest image.
type frameAssembler struct {
	latest, partial receivedFrame
	next            byte
}

func (a *frameAssembler) add(part []byte, now uint64) {
	if len(part) <= frameHeaderSize || len(part) > frameHeaderSize+framePartSize {
		return
	}
	captured, index, count := binary.BigEndian.Uint64(part), part[8], part[9]
	if index == 0 {
		a.partial, a.next = receivedFrame{captured: captured}, 0
	}
	if index != a.next || index >= count || count > maxFrameParts || captured != a.partial.captured {
		return
	}
	a.partial.image, a.partial.arrived = append(a.partial.image, part[frameHeaderSize:]...), now
	if a.next++; a.next == count && !bytes.Equal(a.partial.image, a.latest.image) {
		a.latest = a.partial
	}
}

// frameResolution decodes a whole image and returns the height of the largest 16:9 picture that fits into it.
func frameResolution(img []byte) (uint16, error) {
	c, _, err := image.DecodeConfig(bytes.NewReader(img))
	if err == nil && max(c.Width, c.Height) > maxFrameSide {
		return 0, fmt.Errorf("a frame of %dx%d pixels exceeds the limit of %d per side", c.Width, c.Height, maxFrameSide)
	}
	if err == nil {
		_, _, err = image.Decode(bytes.NewReader(img))
	}
	if err != nil {
		return 0, fmt.Errorf("the frame is not a valid JPEG or PNG image: %w", err)
	}
	return uint16(min(c.Height, (c.Width*9+15)/16)), nil
}
