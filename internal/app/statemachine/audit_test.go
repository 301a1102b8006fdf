// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"encoding/gob"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

// gobTable encodes its keys in map order.
type gobTable struct{ table }

func (m gobTable) Snapshot(w io.Writer) error { return gob.NewEncoder(w).Encode(m.table) }
func (m gobTable) Restore(r io.Reader) error  { return gob.NewDecoder(r).Decode(&m.table) }

// customTable is a table with a custom Apply function.
type customTable struct {
	table
	apply func(table) []byte
}

func (m customTable) Apply([]byte) []byte { return m.apply(m.table) }

func TestAuditNamesBug(t *testing.T) {
	shared, ticks := table{}, 0
	clock := func() []byte { ticks++; return fmt.Append(nil, "now=", ticks) }
	applying := func(apply func(table) []byte) func() Machine {
		return func() Machine { return customTable{table{}, apply} }
	}
	for name, c := range map[string]struct {
		newMachine func() Machine
		want       string
	}{
		"map order":       {func() Machine { return gobTable{table{}} }, "Snapshot must be deterministic"},
		"merging Restore": {func() Machine { return table{"initial": "1"} }, "Restore must replace the whole state"},
		"shared state":    {func() Machine { return shared }, "share no variables"},
		"clock in result": {applying(func(table) []byte { return clock() }), "gave another result"},
		"clock in state":  {applying(func(m table) []byte { m.Apply(clock()); return nil }), "gave another state"},
		"panic":           {applying(func(table) []byte { panic("bang") }), `"initial=": bang (at audit_test.go:`},
		"field missing from the snapshot": {func() Machine {
			count := 0
			return customTable{table{}, func(table) []byte { count++; return fmt.Append(nil, count) }}
		}, "must cover the whole state"},
	} {
		t.Run(name, func(t *testing.T) {
			var logged []error
			a := newAdapter("test", c.newMachine, func(err error) { logged = append(logged, err) })
			for range 2 {
				a.Apply([]byte("initial="), nil)
				for i := range 50 {
					a.Apply(fmt.Appendf(nil, "%d=x", i), nil)
				}
				a.Root()
				a.Release(a.Version())
			}
			require.NotEmpty(t, logged, "a replica without an auditor logs the bug")
			require.ErrorContains(t, logged[0], c.want)
			require.ErrorContains(t, a.Audit(), c.want)
		})
	}
}

func TestAuditFindsBugBeforeFirstCheckpoint(t *testing.T) {
	a := newTestAdapter(func() Machine { return table{"initial": "1"} })
	require.NoError(t, a.Audit())
	a.Apply([]byte("initial="), nil)
	require.ErrorContains(t, a.Audit(), "Restore must replace the whole state")
}
