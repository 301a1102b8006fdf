// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// deferredState is a protocols.State whose application data is encoded only when it is first read.
type deferredState struct {
	data      []byte
	writeRest func(io.Writer) error // nil once data is complete
	// placeholder stands in for the state in a log record. It is as long as the state, so that the simulated cost of
	// writing the record is the same.
	placeholder []byte
}

// Write implements protocols.State.
func (*deferredState) Write([]byte) (int, error) {
	return 0, errors.New("cannot append to a snapshot that was passed by reference")
}

// ReadAt implements protocols.State.
func (s *deferredState) ReadAt(b []byte, at int64) (int, error) {
	if s.writeRest != nil {
		all := bytes.NewBuffer(s.data)
		if err := s.writeRest(all); err != nil {
			return 0, err
		}
		if all.Len() != len(s.placeholder) {
			return 0, fmt.Errorf("deferred snapshot has %d bytes, want %d", all.Len(), len(s.placeholder))
		}
		s.data, s.writeRest = all.Bytes(), nil
	}
	return bytes.NewReader(s.data).ReadAt(b, at)
}

// Size implements protocols.State.
func (s *deferredState) Size() int64 { return int64(len(s.placeholder)) }

// Release implements protocols.State.
func (*deferredState) Release() {}
