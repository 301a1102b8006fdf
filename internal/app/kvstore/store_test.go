// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/protocols"
)

// runScript executes commands that are separated by semicolons.
func runScript(tx *Tx, op []byte) (result []byte) {
	for command := range strings.SplitSeq(string(op), ";") {
		verb, rest, _ := strings.Cut(command, " ")
		key, arg, _ := strings.Cut(rest, " ")
		switch verb {
		case "put":
			tx.Put(key, []byte(arg))
		case "delete":
			tx.Delete(key)
		case "get":
			result = fmt.Appendf(result, "%s %t,", tx.Get(key), tx.Get(key) != nil)
		case "list", "move":
			for k, v := range tx.Range(key, arg) {
				if result = fmt.Appendf(result, "%s=%s,", k, v); verb == "move" {
					tx.Delete(k)
					tx.Put(k+"0", v)
				}
			}
		case "panic":
			panic("scripted")
		}
	}
	return result
}

func newTestStore(f Func) *application { return newApplication(f, f, func(error) {}) }

func applyText(a *application, op string) string { return string(a.Apply([]byte(op), nil)) }

func snapshotOf(t testing.TB, a *application) []byte {
	var b bytes.Buffer
	require.NoError(t, a.Snapshot(&b))
	return b.Bytes()
}

// model is the reference for the store.
type model map[string]string

// step applies a random command to the model, and returns the command and its result.
func (m model) step(r *rand.Rand, randomKey func() string) (command, result string) {
	key := randomKey()
	switch n := r.IntN(40); {
	case n < 22:
		m[key] = strings.Repeat(randomKey(), r.IntN(3))
		return "put " + key + " " + m[key], ""
	case n < 32:
		delete(m, key)
		return "delete " + key, ""
	case n < 38:
		value, present := m[key]
		return "get " + key, fmt.Sprintf("%s %t,", value, present)
	}
	verb, end, before := []string{"list", "move"}[r.IntN(2)], randomKey(), maps.Clone(m)
	for _, k := range slices.Sorted(maps.Keys(before)) {
		if k >= key && (end == "" || k < end) {
			if result += k + "=" + before[k] + ","; verb == "move" {
				delete(m, k)
				m[k+"0"] = before[k]
			}
		}
	}
	return verb + " " + key + " " + end, result
}

// check loads the model's pairs into a new store in one operation, and compares that store with the application a. It
// also verifies the proof of one key.
func (m model) check(t *testing.T, a *application, key string) {
	fresh := newTestStore(func(tx *Tx, _ []byte) []byte {
		for k, v := range m {
			tx.Put(k, []byte(v))
		}
		return nil
	})
	applyText(fresh, "")
	fresh.undo.Reset(a.Version())
	root := fresh.Root()
	require.Equal(t, root, a.Root())
	require.Equal(t, m, model(maps.Collect(a.index.all)))
	require.Equal(t, snapshotOf(t, fresh), snapshotOf(t, a))

	want, present := m[key]
	value, proof := a.Prove(key)
	require.Equal(t, want, string(value))
	require.Equal(t, present, value != nil)
	require.NoError(t, proof.Verify(root, a.Version(), key, value))
	require.Error(t, proof.Verify(root, a.Version()+1, key, value))
	require.Error(t, proof.Verify(root, a.Version(), key, append(value, 'x')))
	if present {
		require.Error(t, proof.Verify(root, a.Version(), key, nil))
		require.Error(t, proof.Verify(root, a.Version(), key+"x", value))
	} else {
		require.Error(t, proof.Verify(root, a.Version(), key, []byte{}))
	}
}

func TestStoreMatchesMap(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			randomKey := func() string { return strings.TrimLeft(fmt.Sprint(r.IntN(2<<seed)), "0") }
			a, versions, released := newTestStore(runScript), []model{{}}, 0
			for range 500 {
				last := len(versions) - 1
				earlier := max(released, last-r.IntN(8))
				switch r.IntN(16) {
				case 0:
					require.Error(t, a.Rollback(uint64(released-1)))
					require.NoError(t, a.Rollback(uint64(earlier)))
					versions = versions[:earlier+1]
				case 1:
					released = earlier
					a.Release(uint64(released))
				case 2:
					snapshot := bytes.NewBuffer(append(snapshotOf(t, a), "rest"...))
					applyText(a, "put overwritten 1")
					require.NoError(t, a.Restore(snapshot))
					require.Equal(t, "rest", snapshot.String())
					released = last
				case 3:
					require.Empty(t, applyText(a, "\x00edgebft/;put reserved 1"))
					versions = append(versions, versions[last])
				case 4, 5:
					require.NoError(t, a.selfTest())
					versions[last].check(t, a, randomKey())
				default:
					next, op, want := maps.Clone(versions[last]), "", ""
					for range r.IntN(10) {
						command, result := next.step(r, randomKey)
						op, want = op+command+";", want+result
					}
					panics := r.IntN(10) == 0
					if panics {
						next, op, want = versions[last], op+"panic", "edgebft: the application panicked; the operation had no effect"
					}
					require.Equal(t, want, applyText(a, op), op)
					require.Equal(t, panics, a.Panicked())
					versions = append(versions, next)
				}
				require.EqualValues(t, len(versions)-1, a.Version())
			}
		})
	}
}

func TestLimits(t *testing.T) {
	key, value := strings.Repeat("k", MaxKey), strings.Repeat("v", MaxValue)
	recovering := func(tx *Tx, op []byte) []byte {
		defer func() { _ = recover() }()
		return runScript(tx, op)
	}
	require.Contains(t, statemachine.LimitResult, fmt.Sprint(MaxKey, " bytes or a value exceeds ", MaxValue))
	for _, a := range []*application{newTestStore(runScript), newTestStore(recovering)} {
		for _, pair := range []string{key + "k v", "k v" + value} {
			require.Equal(t, statemachine.LimitResult, applyText(a, "put a 1;put "+pair))
			model{}.check(t, a, key+"k")
		}
		require.Contains(t, applyText(a, "put "+key+" "+value+";put z 1;list"), "the result has more than")
		require.NoError(t, a.Audit(), "exceeding a limit is not a bug")
		require.NoError(t, a.Restore(bytes.NewReader(snapshotOf(t, a))))
		model{key: value, "z": "1"}.check(t, a, key)
	}
}

func TestStoreChangesOnlyThroughItsOperation(t *testing.T) {
	var retained *Tx
	a := newTestStore(func(tx *Tx, op []byte) []byte {
		retained = tx
		tx.Put("k", op)
		clear(op)
		clear(tx.Get("k"))
		for _, value := range tx.Range("", "") {
			clear(value)
		}
		return nil
	})
	applyText(a, "v")
	require.Panics(t, func() { retained.Delete("k") })
	require.Contains(t, string(a.Query([]byte("w"))), "panicked")
	model{"k": "v"}.check(t, a, "k")
	a.query = runScript
	require.Equal(t, "k=v,", string(a.Query([]byte("list"))))
	a.query = nil
	require.Equal(t, "v", string(a.Query([]byte("k"))))
}

func TestAuditNamesBugs(t *testing.T) {
	var calls int
	next := func() []byte { calls++; return fmt.Append(nil, calls) }
	for want, f := range map[string]Func{
		`its result was "1" and then "2"`:    func(*Tx, []byte) []byte { return next() },
		`the key "k" was "1" and then "2"`:   func(tx *Tx, _ []byte) []byte { tx.Put("k", next()); return nil },
		`the key "1" was "" and then absent`: func(tx *Tx, _ []byte) []byte { tx.Put(string(next()), nil); return nil },
		"scripted (at store_test.go:":        runScript,
		`the key "k" was absent and then ""`: func(tx *Tx, _ []byte) []byte {
			if calls++; calls > 1 {
				tx.Put("k", nil)
				tx.Put("k", nil)
			}
			return nil
		},
	} {
		var logged error
		calls = 0
		a := newApplication(f, nil, func(err error) { logged = err })
		applyText(a, "panic")
		before := snapshotOf(t, a)
		a.Root()
		require.ErrorContains(t, logged, want)
		require.Equal(t, logged, a.Audit())
		require.Equal(t, before, snapshotOf(t, a))
	}
}

func TestAuditAcceptsUnorderedWritesAndChangedRules(t *testing.T) {
	a := newTestStore(func(tx *Tx, _ []byte) []byte {
		for key := range (model{"a": "", "b": "", "c": ""}) {
			tx.Put(key, fmt.Append(nil, tx.Rules()))
		}
		return nil
	})
	for rules := range 5000 {
		a.SetRules(rules)
		applyText(a, "")
	}
	require.Less(t, len(a.recentOps.list), maxRecentBytes/(4*entryOverheadBytes))
	require.NoError(t, a.Audit())
}

// The formats in docs/reference/formats.md must not change, because stored data and external verifiers depend on them.
func TestFormats(t *testing.T) {
	const one = "\x00\x00\x00\x00\x00\x00\x00\x01"
	h := func(s string) string { sum := sha256.Sum256([]byte(s)); return string(sum[:]) }
	a := newTestStore(runScript)
	applyText(a, "put k vv")
	require.Equal(t, "edgebft store 1\n"+one+one[:7]+"\x09\x00\x01\x00\x00\x00\x02kvv", string(snapshotOf(t, a)))
	root := h("edgebft store 1\n" + one + h("\x02"+one+h("\x00"+h("\x00k")+h("vv"))))
	require.Equal(t, protocols.Digest([]byte(root)), a.Root())
}

// Only the original snapshot has the original root, and every accepted snapshot is canonical.
func FuzzRestore(f *testing.F) {
	original := newTestStore(runScript)
	applyText(original, "put a 1;put b;put c 3")
	valid, root := snapshotOf(f, original), original.Root()
	f.Add(valid)
	for i := range valid {
		f.Add(valid[:i])
		f.Add(slices.Concat(valid[:i], []byte{valid[i] + 1}, valid[i+1:]))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if a, r := newTestStore(runScript), bytes.NewReader(data); a.Restore(r) == nil {
			data = data[:len(data)-r.Len()]
			require.Equal(t, data, snapshotOf(t, a))
			require.Equal(t, bytes.Equal(data, valid), a.Root() == root)
		}
	})
}

// No proof may verify for a value that the key does not have.
func FuzzProof(f *testing.F) {
	a := newTestStore(runScript)
	applyText(a, "put a 1;put b;put c 3")
	root := a.Root()
	for key := range strings.SplitSeq("abcdefgh", "") {
		value, proof := a.Prove(key)
		text, err := json.Marshal(proof)
		require.NoError(f, err)
		f.Add(text, key, string(value), value != nil)
		f.Add(text, "a", "", false)
	}
	f.Add([]byte("{}"), "a", "", false)
	f.Fuzz(func(t *testing.T, text []byte, key, value string, present bool) {
		var p keyproof.Proof
		claim := cell{key, value, present}.bytes()
		if json.Unmarshal(text, &p) == nil && p.Verify(root, 1, key, claim) == nil {
			require.Equal(t, a.index.get(key).bytes(), claim)
		}
	})
}
