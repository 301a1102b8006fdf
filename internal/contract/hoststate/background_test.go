// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"bytes"
	"cmp"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

type bufferState struct {
	bytes.Buffer
	released chan struct{}
}

func (s *bufferState) Size() int64                            { return int64(s.Len()) }
func (s *bufferState) Release()                               { close(s.released) }
func (s *bufferState) ReadAt(b []byte, at int64) (int, error) { return copy(b, s.Bytes()[at:]), nil }

func TestBackgroundState(t *testing.T) {
	for name, failure := range map[string]error{"complete": nil, "released": nil, "failed": io.ErrShortWrite} {
		inner, proceed := &bufferState{released: make(chan struct{})}, make(chan struct{})
		s := InBackground(inner)
		s.WriteInBackground(9, func(w io.Writer) error {
			<-proceed
			_, err := w.Write([]byte("state"))
			return cmp.Or(err, failure)
		})
		require.True(t, s.Busy())
		require.EqualValues(t, 9, s.Size())
		if name == "released" {
			s.Release()
			close(proceed)
			<-inner.released
			require.Zero(t, inner.Len())
			continue
		}
		close(proceed)
		read := make([]byte, 5)
		s.ReadInBackground(func(r io.ReaderAt) { _, _ = r.ReadAt(read, 0) })
		_, err := s.ReadAt(make([]byte, 5), 0)
		require.Equal(t, "state", string(read))
		require.Equal(t, failure, err)
		require.False(t, s.Busy())
		require.EqualValues(t, 5, s.Size())
	}
}
