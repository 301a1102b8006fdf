// SPDX-License-Identifier: Apache-2.0

package canonical

import (
	"bytes"
	"errors"
	"testing"

	"github.com/tinylib/msgp/msgp"
)

// readerPair holds msgp's reader and this package's reader for one type. Each decodes a value and re-encodes it.
type readerPair struct {
	name          string
	readMsgp      func(b []byte) (again, rest []byte, err error)
	readCanonical func(b []byte) (again, rest []byte, err error)
}

func newReaderPair[T any](name string, theirs, ours func([]byte) (T, []byte, error), write func([]byte, T) []byte) readerPair {
	run := func(read func([]byte) (T, []byte, error)) func([]byte) ([]byte, []byte, error) {
		return func(b []byte) ([]byte, []byte, error) {
			v, rest, err := read(b)
			return write(nil, v), rest, err
		}
	}
	return readerPair{name, run(theirs), run(ours)}
}

func adaptExactReader(read func(b, into []byte) ([]byte, error)) func([]byte) ([]byte, []byte, error) {
	return func(b []byte) ([]byte, []byte, error) {
		var into [3]byte
		rest, err := read(b, into[:])
		return into[:], rest, err
	}
}

var readerPairs = []readerPair{
	newReaderPair("uint64", msgp.ReadUint64Bytes, ReadUint64Bytes, msgp.AppendUint64),
	newReaderPair("uint32", msgp.ReadUint32Bytes, ReadUint32Bytes, msgp.AppendUint32),
	newReaderPair("uint8", msgp.ReadUint8Bytes, ReadUint8Bytes, msgp.AppendUint8),
	newReaderPair("int32", msgp.ReadInt32Bytes, ReadInt32Bytes, msgp.AppendInt32),
	newReaderPair("array", msgp.ReadArrayHeaderBytes, ReadArrayHeaderBytes, msgp.AppendArrayHeader),
	newReaderPair("bytes", msgp.ReadBytesHeader, ReadBytesHeader, msgp.AppendBytesHeader),
	newReaderPair("exact", adaptExactReader(msgp.ReadExactBytes), adaptExactReader(ReadExactBytes), msgp.AppendBytes),
}

// compareReaders checks that each reader agrees with msgp on canonical input, and returns an error on any other input.
func compareReaders(t *testing.T, b []byte) {
	for _, k := range readerPairs {
		want, rest, err := k.readMsgp(b)
		got, left, refused := k.readCanonical(b)
		var ok bool
		switch {
		case err != nil:
			ok = refused != nil
		case !bytes.Equal(want, b[:len(b)-len(rest)]):
			ok = errors.Is(refused, ErrForm)
		default:
			ok = refused == nil && bytes.Equal(want, got) && bytes.Equal(rest, left)
		}
		if !ok {
			t.Fatalf("%s %x: got %x, rest %x, error %v; the library gives %x, rest %x, error %v", k.name, b, got, left, refused, want, rest, err)
		}
	}
}

func TestForms(t *testing.T) {
	edges := []byte{0, 15, 16, 127, 128, 224, 255}
	for lead := range 256 {
		for _, a := range edges {
			for _, b := range edges {
				for size := range 10 {
					x := append([]byte{byte(lead)}, bytes.Repeat([]byte{a}, size)...)
					x[len(x)-1] ^= b // if size is 0, this changes the leading byte
					compareReaders(t, x)
					x = append([]byte{byte(lead), 0, 0, 0, 0}, a, b, a, b)
					compareReaders(t, x[:1+min(size, 8)])
				}
			}
		}
	}
}

func FuzzForms(f *testing.F) {
	f.Add([]byte{0xcd, 0, 200, 1})
	f.Fuzz(compareReaders)
}
