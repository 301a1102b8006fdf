// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"fmt"
	"io"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// sumMachine keeps a running sum. Each operation adds the current rules version, plus an offset that is not part of the
// machine's state.
type sumMachine struct {
	sum, rules int
	offset     *int
}

func (s *sumMachine) SetRules(rules int) { s.rules = rules }
func (s *sumMachine) Apply([]byte) []byte {
	s.sum += s.rules + *s.offset
	return fmt.Append(nil, s.sum)
}
func (s *sumMachine) Snapshot(w io.Writer) error { _, err := fmt.Fprint(w, s.sum); return err }
func (s *sumMachine) Restore(r io.Reader) error  { _, err := fmt.Fscan(r, &s.sum); return err }

// The version of the application's rules can change while a follower runs. The adapter must therefore replay each
// operation under the version that applied when the operation first ran.
func TestAdapterReplaysEachOperationUnderItsRules(t *testing.T) {
	a := newAdapter("stepper", func() Machine { return &sumMachine{offset: new(int)} }, func(err error) { t.Error(err) })
	a.Apply(nil, nil)
	a.Apply(nil, nil)
	require.NoError(t, a.Rollback(1))
	a.SetRules(5)
	require.Equal(t, "6", string(a.Apply(nil, nil)))
	require.NoError(t, a.Audit())
}

func TestAdapterTestsItselfOnRequest(t *testing.T) {
	var offset int
	var due atomic.Bool
	var reported error
	a := newAdapter("stepper", func() Machine { return &sumMachine{offset: &offset} }, func(err error) { reported = err })
	a.SelfTestOn(&due)
	a.Apply(nil, nil)
	offset++
	a.Apply(nil, nil)
	require.NoError(t, reported)
	due.Store(true)
	a.Apply(nil, nil)
	require.ErrorIs(t, reported, ErrDiverged)
	require.False(t, due.Load())
}
