// SPDX-License-Identifier: Apache-2.0

package view

import "io"

// Split calls snapshot. It writes the bytes before the first view to w, so that an application without views is not
// buffered, and returns the remainder, which the caller must encode or discard. After an error there is no remainder.
func Split(w io.Writer, snapshot func(io.Writer) error) (*Snapshot, error) {
	s := &splitter{head: w}
	if err := snapshot(s); err != nil {
		Discard(s.Encode)
		return nil, err
	}
	return &s.Snapshot, nil
}

type splitter struct {
	head io.Writer
	Snapshot
}

func (s *splitter) Write(b []byte) (int, error) {
	if len(s.parts) == 0 {
		return s.head.Write(b)
	}
	return s.Snapshot.Write(b)
}
