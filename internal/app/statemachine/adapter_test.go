// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

// textMachine appends each operation to its state and returns the state. It retains, modifies and reuses buffers, as a
// machine is allowed to. On the operation "!", it panics after a partial change.
type textMachine struct {
	parts  [][]byte
	result []byte
}

func (m *textMachine) Apply(op []byte) []byte {
	m.parts = append(m.parts, op)
	if string(op) == "!" {
		panic("bang")
	}
	for i := range op {
		op[i] ^= 'a' ^ 'A'
	}
	clear(m.result)
	m.result = append(m.result[:0], bytes.Join(m.parts, nil)...)
	return m.result
}

func (m *textMachine) Snapshot(w io.Writer) error {
	_, err := w.Write(bytes.Join(m.parts, nil))
	return err
}

func (m *textMachine) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	m.parts = append(m.parts, b) // correct only on a new machine
	return err
}

// table executes "KEY=VALUE" and returns the previous value. An empty value deletes the key.
type table map[string]string

func (m table) Apply(op []byte) []byte {
	key, value, _ := strings.Cut(string(op), "=")
	previous := m[key]
	if m[key] = value; value == "" {
		delete(m, key)
	}
	return []byte(previous)
}

func (m table) Snapshot(w io.Writer) error { return json.NewEncoder(w).Encode(m) }
func (m table) Restore(r io.Reader) error  { return json.NewDecoder(r).Decode(&m) }

func newTestAdapter(newMachine func() Machine) *adapter {
	return newAdapter("test", newMachine, func(error) {})
}
func newTextMachine() Machine { return new(textMachine) }
func newTable() Machine       { return table{} }

func snapshotOf(t require.TestingT, a *adapter) []byte {
	var b bytes.Buffer
	require.NoError(t, a.Snapshot(&b))
	return b.Bytes()
}

// The adapter is compared with a reference model that keeps the state of every version.
func TestAdapterMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		onError := func(err error) { require.ErrorContains(t, err, `panicked on the operation "!"`) }
		a, states, released := newAdapter("test", newTextMachine, onError), []string{""}, 0
		var got, want [][]byte
		for range 200 {
			version := len(states) - 1
			state := states[version]
			require.EqualValues(t, version, a.Version())
			require.LessOrEqual(t, len(a.snapshots), maxSnapshots)
			switch action := rapid.IntRange(0, 19).Draw(t, "action"); {
			case action%2 == 0:
				op := rapid.SampledFrom([]string{"a", "b", "", "!", reservedPrefix + "epoch/1"}).Draw(t, "op")
				result := ""
				if op == "!" {
					result = panicResult
				} else if len(op) <= 1 {
					state += strings.ToUpper(op)
					result = state
				}
				buffer := []byte(op)
				got, want, states = append(got, a.Apply(buffer, nil)), append(want, []byte(result)), append(states, state)
				require.Equal(t, op, string(buffer))
				clear(buffer)
			case action < 9:
				require.Equal(t, newSnapshot(uint64(version), []byte(state)).root, a.Root())
			case action < 15:
				v := max(0, version-rapid.IntRange(-1, 12).Draw(t, "rolled back"))
				if err := a.Rollback(uint64(v)); v < released || v > version {
					require.Error(t, err)
				} else {
					require.NoError(t, err)
					states = states[:v+1]
				}
			case action == 17:
				b := snapshotOf(t, a)
				a.Apply([]byte("lost"), nil)
				require.NoError(t, a.Restore(bytes.NewReader(b)))
				released = version
			default:
				v := rapid.IntRange(0, version+1).Draw(t, "released")
				a.Release(uint64(v))
				released = max(released, min(v, version))
			}
		}
		require.Equal(t, want, got)
	})
}

func TestAdapterBoundsLog(t *testing.T) {
	op := append([]byte("k="), bytes.Repeat([]byte{'v'}, 32<<10)...)
	for name, c := range map[string]struct {
		op                        []byte
		rootEvery, lag, maxLength uint64
	}{
		"no roots":                      {op, 1000, 0, maxLogBytes/(64<<10) + 1},
		"release lags many checkpoints": {op[:3], 2, 20, 2 * 20},
	} {
		a := newTestAdapter(newTable)
		for v := uint64(1); v <= 300; v++ {
			if a.Apply(c.op, nil); v%c.rootEvery == 0 {
				a.Root()
			}
			a.Release(v - min(v, c.lag))
			require.LessOrEqual(t, uint64(len(a.log)), c.maxLength, name)
		}
	}
}

// A replica saves a stable checkpoint by rolling back to it and repeating the later operations.
func TestAdapterSavesCheckpointWithoutRebuilding(t *testing.T) {
	a := newTestAdapter(newTextMachine)
	a.Apply([]byte("a"), nil)
	checkpoint := snapshotOf(t, a)
	a.Apply([]byte("b"), nil)
	machine := a.machine
	require.NoError(t, a.Rollback(1))
	require.Equal(t, checkpoint, snapshotOf(t, a))
	require.Equal(t, "AB", string(a.Apply([]byte("b"), nil)))
	require.Equal(t, "ABC", string(a.Apply([]byte("c"), nil)))
	require.Same(t, machine, a.machine)
}

func TestAdapterReplacesOversizedResult(t *testing.T) {
	a := newTestAdapter(newTextMachine)
	require.Len(t, a.Apply(make([]byte, protocols.MaxOperation), nil), protocols.MaxOperation)
	require.Equal(t, oversizedResult, string(a.Apply([]byte("z"), nil)))
	require.True(t, bytes.HasSuffix(snapshotOf(t, a), []byte("Z")), "the change stays")
	require.NoError(t, a.Audit())
}

func TestAdapterStopsIfRestoreFails(t *testing.T) {
	a := newTestAdapter(newTable)
	require.NoError(t, a.Restore(bytes.NewReader(snapshotOf(t, newTestAdapter(newTextMachine)))))
	require.PanicsWithError(t,
		"application test cannot continue after 0 operations: method Restore failed on a snapshot of 0 bytes: EOF",
		func() { a.Apply(nil, nil) })
}

// A forged snapshot must either fail to parse or yield a different root. It must never reach the machine's decoder.
func FuzzRestore(f *testing.F) {
	original := newTestAdapter(newTextMachine)
	original.Apply([]byte("abc"), nil)
	genuine, root := snapshotOf(f, original), original.Root()
	require.Equal(f, "edgebft state machine 1\n\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x03ABC",
		string(genuine), "stored format")
	f.Add(append(bytes.Clone(genuine), "more"...))
	for i := range genuine {
		forged := bytes.Clone(genuine)
		forged[i] ^= 0x81
		f.Add(forged)
		f.Add(genuine[:i])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		a, r := newTestAdapter(newTextMachine), bytes.NewReader(b)
		a.newMachine = nil
		err := a.Restore(r)
		require.Equal(t, bytes.HasPrefix(b, genuine), err == nil && a.Root() == root)
		if err == nil {
			require.Equal(t, b[:len(b)-r.Len()], snapshotOf(t, a))
		}
	})
}

// BenchmarkAdapter measures a map with JSON snapshots: 128 operations without the adapter, the same with the adapter
// and a checkpoint, and a rollback that restores a snapshot and replays 128 operations.
func BenchmarkAdapter(b *testing.B) {
	const interval = 128
	for _, keys := range []int{100, 1000, 10_000, 100_000} {
		ops, plain, a := make([][]byte, keys), table{}, newTestAdapter(newTable)
		for i := range ops {
			ops[i] = fmt.Appendf(nil, "key-%06d=%084d", i, i) // 100 bytes in a snapshot
			plain.Apply(ops[i])
			a.Apply(ops[i], nil)
		}
		a.snapshotsTaken = 1 << 32 // a long-running replica, whose self-tests are rare
		applyInterval := func() {
			for i := range interval {
				a.Apply(ops[i%keys], nil)
			}
		}
		b.Run(fmt.Sprintf("keys=%d/plain", keys), func(b *testing.B) {
			for b.Loop() {
				for i := range interval {
					plain.Apply(ops[i%keys])
				}
			}
		})
		b.Run(fmt.Sprintf("keys=%d/checkpoint", keys), func(b *testing.B) {
			for b.Loop() {
				applyInterval()
				a.Root()
				a.Release(a.Version())
			}
		})
		b.Run(fmt.Sprintf("keys=%d/rollback", keys), func(b *testing.B) {
			a.Root()
			applyInterval()
			for i := 1; b.Loop(); i++ {
				require.NoError(b, a.Rollback(a.Version()-1))
				a.Apply(ops[i%2], nil)
			}
		})
	}
}

// readableTable is a table with the optional method Query, which panics on an empty query.
type readableTable struct{ table }

func (m readableTable) Query(q []byte) []byte { return []byte(m.table[string(q[0])]) }

func TestQueryReadsTheCurrentVersion(t *testing.T) {
	require.False(t, newTestAdapter(newTable).AnswersQueries())
	var bug error
	a := newAdapter("test", func() Machine { return readableTable{table{}} }, func(err error) { bug = err })
	require.True(t, a.AnswersQueries())
	a.Apply([]byte("k=1"), nil)
	a.Apply([]byte("k=2"), nil)
	require.Equal(t, "2", string(a.Query([]byte("k"))))
	require.NoError(t, a.Rollback(1))
	require.Equal(t, "1", string(a.Query([]byte("k"))))
	require.Equal(t, panicResult, string(a.Query(nil)))
	require.ErrorContains(t, bug, "method Query panicked")
}
