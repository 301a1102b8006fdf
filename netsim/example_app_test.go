// SPDX-License-Identifier: Apache-2.0

package netsim_test

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/edgebft/edgebft/protocols"
)

// sum is the application of the example: it adds up numbers of 8 bytes.
type sum struct{ total, version uint64 }

func newSum() protocols.Application { return new(sum) }

func (s *sum) Apply(op []byte, _ protocols.Verify) []byte {
	if s.version++; len(op) == 8 {
		s.total += binary.BigEndian.Uint64(op)
	}
	return s.Query(nil)
}

func (s *sum) Query([]byte) []byte { return binary.BigEndian.AppendUint64(nil, s.total) }
func (s *sum) Version() uint64     { return s.version }

// The example protocol needs neither rollback nor state transfer.

var errUnsupported = errors.New("the application of the example cannot do that")

func (s *sum) Checks(dst []protocols.SigCheck, _ []byte) []protocols.SigCheck { return dst }
func (s *sum) Rollback(uint64) error                                          { return errUnsupported }
func (s *sum) Release(uint64)                                                 {}
func (s *sum) Snapshot(io.Writer) error                                       { return errUnsupported }

func (s *sum) Restore(io.Reader) error { return errUnsupported }

func (s *sum) Root() protocols.Digest { return protocols.Digest{} }
