// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"fmt"
	"io"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// stepper adds its rules version, and an offset from outside its state, to a sum.
type stepper struct {
	sum, rules int
	offset     *int
}

func (s *stepper) SetRules(rules int)         { s.rules = rules }
func (s *stepper) Apply([]byte) []byte        { s.sum += s.rules + *s.offset; return fmt.Append(nil, s.sum) }
func (s *stepper) Snapshot(w io.Writer) error { _, err := fmt.Fprint(w, s.sum); return err }
func (s *stepper) Restore(r io.Reader) error  { _, err := fmt.Fscan(r, &s.sum); return err }

// A follower changes the rules of a running application.
func TestAdapterReplaysEachOperationUnderItsRules(t *testing.T) {
	a := newAdapter("stepper", func() Machine { return &stepper{offset: new(int)} }, func(err error) { t.Error(err) })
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
	a := newAdapter("stepper", func() Machine { return &stepper{offset: &offset} }, func(err error) { reported = err })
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
