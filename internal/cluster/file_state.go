// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// FileState is a file-backed protocols.State for programs that have no log. It is not safe for concurrent use.
type FileState struct {
	file         *os.File
	size         int64
	buffer       []byte // unflushed writes, or the cached file content at bufferOffset
	bufferOffset int64  // -1 until the first read
	err          error
}

// stateBufferSize is the number of bytes that a FileState reads or writes at once.
const stateBufferSize = 256 << 10

// NewState creates an empty state on the file system of dir. The state's file is unlinked, so it disappears when the
// process exits. If creating the file fails, the method Write returns that error.
func NewState(dir string) *FileState {
	s := &FileState{bufferOffset: -1}
	if s.file, s.err = os.CreateTemp(dir, "state-*"); s.err == nil {
		s.err = os.Remove(s.file.Name())
	}
	return s
}

// OpenState opens a state file for reading.
func OpenState(path string) (*FileState, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &FileState{file: f, size: info.Size()}, nil
}

// Write implements io.Writer.
func (s *FileState) Write(b []byte) (int, error) {
	if s.bufferOffset >= 0 && s.err == nil {
		return 0, fmt.Errorf("%s: cannot write to a state after it has been read", s.file.Name())
	}
	s.buffer, s.size = append(s.buffer, b...), s.size+int64(len(b))
	if len(s.buffer) >= stateBufferSize {
		s.flush()
	}
	return len(b), s.err
}

func (s *FileState) flush() {
	if s.err == nil {
		_, s.err = s.file.Write(s.buffer)
	}
	s.buffer = s.buffer[:0]
}

// ReadAt implements io.ReaderAt.
func (s *FileState) ReadAt(b []byte, at int64) (int, error) {
	if s.bufferOffset < 0 {
		s.flush()
		s.bufferOffset = 0
	}
	done := 0
	for done < len(b) && s.err == nil {
		if at >= s.size {
			return done, io.EOF
		}
		if at < s.bufferOffset || at >= s.bufferOffset+int64(len(s.buffer)) {
			s.buffer = append(s.buffer[:0], make([]byte, min(stateBufferSize, s.size-at))...)
			s.bufferOffset = at
			if _, err := s.file.ReadAt(s.buffer, at); err != nil {
				s.buffer = s.buffer[:0]
				return done, err
			}
		}
		n := copy(b[done:], s.buffer[at-s.bufferOffset:])
		done, at = done+n, at+int64(n)
	}
	return done, s.err
}

// Size implements protocols.State.
func (s *FileState) Size() int64 { return s.size }

// Release implements protocols.State.
func (s *FileState) Release() {
	if s.file != nil {
		_ = s.file.Close() // the content is no longer needed
		s.file = nil
	}
}
