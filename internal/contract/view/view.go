// SPDX-License-Identifier: Apache-2.0

// Package view lets an application's Snapshot method pass on an immutable view of its state instead of encoding it, so
// that execution continues while another goroutine writes the snapshot.
//
// The view travels through the io.Writer that Snapshot receives. It therefore passes through every application wrapper
// that forwards this writer. A writer that does not accept views simply gets the encoded bytes.
//
// An application that writes views must also allow another goroutine to create and restore a second instance of the
// application.
package view

import "io"

// Encoder represents an immutable view of the state: it writes the state as it was when the view was taken. It may run
// on any goroutine, concurrently with all methods of the application. It must be called exactly once, because the call
// frees the view. It returns soon after a write fails.
type Encoder = func(io.Writer) error

// Bytes returns the Encoder of b, which must not be changed afterwards.
func Bytes(b []byte) Encoder {
	return func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	}
}

// Writer is a destination for snapshots that accepts state views as well as bytes.
type Writer interface {
	io.Writer
	// WriteView appends the output of encode, which is about size bytes.
	WriteView(size int64, encode Encoder) error
}

// Write passes a state view to w if w accepts views, and otherwise encodes the view immediately.
func Write(w io.Writer, size int64, encode Encoder) error {
	if v, ok := w.(Writer); ok {
		return v.WriteView(size, encode)
	}
	return encode(w)
}

// Snapshot is a Writer that collects bytes and state views in the order in which they are written. The zero value is
// empty.
type Snapshot struct {
	parts []Encoder
	size  int64
}

// Write implements io.Writer. It copies b.
func (s *Snapshot) Write(b []byte) (int, error) {
	return len(b), s.WriteView(int64(len(b)), Bytes(append([]byte(nil), b...)))
}

// WriteView implements Writer.
func (s *Snapshot) WriteView(size int64, encode Encoder) error {
	s.parts, s.size = append(s.parts, encode), s.size+size
	return nil
}

// Size returns the approximate size of the snapshot in bytes.
func (s *Snapshot) Size() int64 { return s.size }

// Encode is the Encoder of the whole snapshot.
func (s *Snapshot) Encode(w io.Writer) (err error) {
	for _, encode := range s.parts {
		if err == nil {
			err = encode(w)
		} else {
			Discard(encode)
		}
	}
	s.parts = nil
	return err
}

// Discard frees a state view without encoding all of it.
func Discard(encode Encoder) { _ = encode(closedWriter{}) }

type closedWriter struct{}

func (closedWriter) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }
