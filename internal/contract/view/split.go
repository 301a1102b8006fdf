// SPDX-License-Identifier: Apache-2.0

package view

import "io"

// Split calls the given snapshot function, and splits its output at the first state view. The bytes before that view go
// directly to w, so an application without views is not buffered. Split returns the remainder, which the caller must
// encode or discard. After an error there is no remainder.
func Split(w io.Writer, snapshot func(io.Writer) error) (*Snapshot, error) {
	s := &splitter{beforeFirstView: w}
	if err := snapshot(s); err != nil {
		Discard(s.Encode)
		return nil, err
	}
	return &s.Snapshot, nil
}

type splitter struct {
	beforeFirstView io.Writer
	Snapshot
}

func (s *splitter) Write(b []byte) (int, error) {
	if len(s.parts) == 0 {
		return s.beforeFirstView.Write(b)
	}
	return s.Snapshot.Write(b)
}
