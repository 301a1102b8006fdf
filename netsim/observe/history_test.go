// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

// registerApp is an application with four registers. {'p', key, value} writes and returns the old value, and {'g', key}
// reads.
type registerApp struct {
	values  [4]byte
	version uint64
}

func (a *registerApp) Apply(op []byte, _ protocols.Verify) []byte {
	a.version++
	old := a.values[op[1]]
	if op[0] == 'p' {
		a.values[op[1]] = op[2]
	}
	return []byte{old}
}

func (a *registerApp) Checks(dst []protocols.SigCheck, _ []byte) []protocols.SigCheck { return dst }
func (a *registerApp) Query([]byte) []byte                                            { return nil }
func (a *registerApp) Version() uint64                                                { return a.version }
func (a *registerApp) Rollback(uint64) error                                          { return nil }
func (a *registerApp) Release(uint64)                                                 {}
func (a *registerApp) Snapshot(io.Writer) error                                       { return nil }
func (a *registerApp) Restore(io.Reader) error                                        { return nil }
func (a *registerApp) Root() protocols.Digest                                         { return sha256.Sum256(a.values[:]) }

func registerModel() Model {
	return Model{
		Key:  func(op []byte) (string, bool) { return string(op[1:2]), op[0] != 'm' },
		Init: func(string) any { return byte(0) },
		Step: func(state any, op, result []byte) (bool, any) {
			old := state.(byte)
			ok := result == nil || len(result) == 1 && result[0] == old
			if op[0] == 'p' {
				return ok, op[2]
			}
			return ok, old
		},
		After: func(op, result []byte) (any, bool) {
			if op[0] == 'p' {
				return op[2], true
			}
			return result[0], len(result) == 1
		},
	}
}

// historyFixture is a test run with a History and Windows.
type historyFixture struct {
	*checkerFixture
	history *History
	windows *Windows
}

func newHistoryFixture(cfg Config, app bool) *historyFixture {
	w := &historyFixture{windows: NewWindows(registerModel(), 0, 0)}
	hc := HistoryConfig{First: client0, Windows: w.windows}
	if app {
		hc.NewApplication = func() protocols.Application { return new(registerApp) }
	}
	w.history = NewHistory(hc)
	cfg.History = w.history
	w.checkerFixture = newCheckerFixture(cfg)
	return w
}

func (w *historyFixture) call(at protocols.Time, client protocols.NodeID, ts uint64, op ...byte) {
	w.now = at
	w.history.Invoked(at, client, ts, op)
	w.now-- // invoke advances the clock by one, and must happen at the same instant
	w.invoke(client, ts)
}

func (w *historyFixture) answer(at protocols.Time, client protocols.NodeID, ts uint64, result ...byte) {
	w.now = at
	w.history.Completed(at, client, ts, result)
}

func (w *historyFixture) verdict() (Verdict, []string, []string) {
	v := w.finishAndListViolations()
	rep := w.Report()
	return rep.Linearizable, v, rep.Notes
}

func TestLinearizable(t *testing.T) {
	w := newHistoryFixture(Config{}, true)
	w.call(10, client0, 1, 'p', 0, 5)
	w.call(11, client0+1, 1, 'g', 0)
	w.execute(0, 1, client0+1, 1).execute(0, 2, client0, 1)
	w.answer(20, client0+1, 1, 0)
	w.answer(21, client0, 1, 0)
	w.call(30, client0, 2, 'g', 0)
	w.execute(0, 3, client0, 2)
	w.answer(31, client0, 2, 5)
	w.call(40, client0, 3, 'p', 0, 9) // never answered
	w.emitRoot(0, 3, 0)               // a violation: differs from the root of the replay
	v, violations, notes := w.verdict()
	require.Equal(t, True, v)
	require.Len(t, violations, 1)
	require.Contains(t, violations[0], "root 0: state root at index 3 is 00000000, replaying the order gives")
	require.Empty(t, notes)
}

func TestNotLinearizable(t *testing.T) {
	for _, c := range []struct {
		name string
		run  func(w *historyFixture)
		want []string
	}{
		{"wrong reply", func(w *historyFixture) {
			w.call(10, client0, 1, 'p', 0, 5)
			w.execute(0, 1, client0, 1)
			w.answer(20, client0, 1, 7)
		}, []string{
			"linearizable 1048576: operation c0/1 at index 1 was answered 07, the order gives 00",
			"linearizable -1: porcupine: no order of the 1 operations on \"\\x00\" up to 21ns explains their results",
		}},
		// Each reply fits the order, but the read is ordered before a completed write.
		{"real time", func(w *historyFixture) {
			w.call(10, client0, 1, 'p', 0, 5)
			w.answerBeforeExecution(20, client0, 1, 0)
			w.call(30, client0+1, 1, 'g', 0)
			w.execute(0, 1, client0+1, 1)
			w.execute(0, 2, client0, 1)
			w.answer(40, client0+1, 1, 0)
		}, []string{
			"linearizable 1048576: operation c0/1 at index 2 was answered at 20ns, before an operation was invoked (at 30ns) that precedes it in the order",
			"linearizable -1: porcupine: no order of the 2 operations on \"\\x00\" up to 41ns explains their results",
		}},
		{"answered, not ordered", func(w *historyFixture) {
			w.call(10, client0, 1, 'g', 0)
			w.answer(20, client0, 1, 0)
		}, []string{"linearizable 1048576: operation c0/1 was answered but is not in the order"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newHistoryFixture(Config{}, true)
			c.run(w)
			v, violations, _ := w.verdict()
			require.Equal(t, False, v)
			require.Equal(t, c.want, violations)
		})
	}
}

// answerBeforeExecution completes an operation before it is executed. It notifies only the History.
func (w *historyFixture) answerBeforeExecution(at protocols.Time, client protocols.NodeID, ts uint64, result ...byte) {
	w.answer(at, client, ts, result...)
}

func TestLinearizabilityIsUndecidedWithoutFullInformation(t *testing.T) {
	w := newHistoryFixture(Config{}, false)
	w.call(10, client0, 1, 'g', 0)
	w.execute(0, 1, client0, 1)
	w.answer(20, client0, 1, 0)
	v, violations, notes := w.verdict()
	require.Equal(t, Undecided, v)
	require.Empty(t, violations)
	require.Equal(t, []string{"linearizable: there is no application to replay the order on"}, notes)

	faulty := func(id protocols.NodeID) bool { return id != client0+1 }
	w = newHistoryFixture(Config{Correct: faulty}, true)
	w.call(10, client0, 1, 'g', 0)
	w.call(10, client0+1, 1, 'p', 0, 1) // the operations of this faulty client are not recorded
	w.execute(0, 1, client0+1, 1).execute(0, 2, client0, 1)
	w.answer(20, client0, 1, 1)
	v, violations, notes = w.verdict()
	require.Equal(t, Undecided, v)
	require.Empty(t, violations)
	require.Contains(t, notes[0], "a request was executed whose operation is not known")

	w = newHistoryFixture(Config{}, true)
	w.call(10, client0, 1, 'm', 0)
	v, _, notes = w.verdict()
	require.Equal(t, Undecided, v)
	require.Equal(t, []string{"linearizable: porcupine: an operation touches several objects"}, notes)
}

// The check gives up if a history has no quiescent point, or if the search exceeds its time or memory limit.
func TestLinearizabilitySearchGivesUpAtItsLimits(t *testing.T) {
	w := newHistoryFixture(Config{}, true)
	for i := range uint64(maxWindowOps + 1) {
		w.call(protocols.Time(i), client0+protocols.NodeID(i), 1, 'g', 0)
	}
	require.True(t, w.windows.gaveUp)
	v, violations, notes := w.verdict()
	require.Equal(t, Undecided, v)
	require.Empty(t, violations)
	require.Equal(t, []string{`linearizable: porcupine: object "\x00" had no quiescent point in 4096 operations`},
		notes)

	w = newHistoryFixture(Config{}, true)
	w.windows.timeBudget = -1
	runImpossibleRead(w)
	require.Contains(t, w.Report().Notes, "linearizable: porcupine: the time budget of the check is exhausted")

	// The search runs out of memory: the writes have exponentially many orders, and none explains the read's result.
	w = newHistoryFixture(Config{}, true)
	w.windows.memoryLimit = 1000 * bytesPerSearchStep
	runImpossibleRead(w)
	require.Contains(t, w.Report().Notes,
		"linearizable: porcupine: 41 operations on \"\\x00\" were too many to search in 0 MiB")

	w = newHistoryFixture(Config{}, true)
	w.windows.windowTimeout = time.Nanosecond
	runImpossibleRead(w)
	require.Contains(t, w.Report().Notes,
		"linearizable: porcupine: 41 operations on \"\\x00\" were too many to search in 1ns")
}

// runImpossibleRead runs concurrent writes and a read whose result matches none of them.
func runImpossibleRead(w *historyFixture) {
	for i := range uint64(40) {
		w.call(1, client0+protocols.NodeID(i), 1, 'p', 0, byte(i+1))
	}
	w.call(1, client0+40, 1, 'g', 0)
	w.answer(100, client0+40, 1, 200)
	w.finishAndListViolations()
}

// The replicas' order verifies a window that is too concurrent to search, even if some operations are unanswered.
func TestWitnessOrderAvoidsTheSearch(t *testing.T) {
	const writes = 60
	w := newHistoryFixture(Config{}, true)
	w.windows.memoryLimit = 1000 * bytesPerSearchStep
	// Of the two extra writes, one is executed but never answered, and the other is lost.
	for i := range protocols.NodeID(writes + 2) {
		w.call(1, client0+i, 1, 'p', 0, byte(i+1))
	}
	old := byte(0)
	for i := range protocols.NodeID(writes + 1) {
		// The order of execution differs from the order of invocation.
		who := (i*37 + 11) % (writes + 1)
		w.execute(0, uint64(i+1), client0+who, 1)
		if who < writes {
			// The order of completion differs from the order of execution.
			w.answer(200-protocols.Time(i), client0+who, 1, old)
		}
		old = byte(who + 1)
	}
	v, violations, notes := w.verdict()
	require.Equal(t, True, v)
	require.Empty(t, violations)
	require.Empty(t, notes)
	require.Equal(t, 1, w.windows.Checked())
}

// With speculation, operations are answered before they are final. They are first tried in order of completion; if that
// fails, porcupine searches.
func TestWindowsCheckOperationsThatAreNotFinal(t *testing.T) {
	for _, c := range []struct {
		name   string
		memory int // the search's memory limit
		value  byte
	}{
		{"order of completion", 0, 1},
		{"read of an unanswered write", maxSearchBytes, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newHistoryFixture(Config{Finality: protocols.Speculative}, true)
			w.windows.memoryLimit = c.memory
			w.call(1, client0, 1, 'p', 0, 1)
			w.call(1, client0+1, 1, 'p', 0, 2)
			w.answer(10, client0, 1, 0)
			w.call(20, client0+2, 1, 'g', 0)
			w.answer(30, client0+2, 1, c.value)
			v, violations, notes := w.verdict()
			require.Equal(t, True, v)
			require.Empty(t, violations)
			require.Empty(t, notes)
		})
	}
}

// generateHistory generates a history of a correct register, in which every operation takes effect at one instant
// between its call and its answer. If corrupt is set, one answer is altered.
func generateHistory(t *rapid.T, w *historyFixture, operations int, corrupt bool) {
	type pending struct {
		ts  uint64
		op  []byte
		res []byte
		run bool
	}
	clients := rapid.IntRange(1, 4).Draw(t, "clients")
	open := make([]*pending, clients)
	ts := make([]uint64, clients)
	app := new(registerApp)
	now, index := protocols.Time(1), uint64(0)
	corruptAt := -1
	if corrupt {
		corruptAt = rapid.IntRange(0, operations-1).Draw(t, "liar")
	}
	answered := 0
	for begun := 0; answered < operations; {
		now += protocols.Time(rapid.IntRange(0, 2).Draw(t, "pause"))
		c := rapid.IntRange(0, clients-1).Draw(t, "client")
		id := client0 + protocols.NodeID(c)
		switch p := open[c]; {
		case p == nil && begun < operations:
			begun++
			ts[c]++
			op := []byte{'g', byte(rapid.IntRange(0, 1).Draw(t, "key"))}
			if rapid.Bool().Draw(t, "put") {
				op = []byte{'p', op[1], byte(begun%200 + 1)}
			}
			open[c] = &pending{ts: ts[c], op: op}
			w.call(now, id, ts[c], op...)
		case p != nil && !p.run:
			p.run = true
			p.res = bytes.Clone(app.Apply(p.op, nil))
			index++
			for n := range protocols.NodeID(4) {
				w.execute(n, index, id, p.ts)
			}
		case p != nil:
			if answered == corruptAt {
				p.res[0] ^= 0x80
			}
			answered++
			w.answer(now, id, p.ts, p.res...)
			open[c] = nil
		}
	}
}

func TestWitnessAndPorcupineAgree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		corrupt := rapid.Bool().Draw(t, "lie")
		w := newHistoryFixture(Config{}, true)
		generateHistory(t, w, rapid.IntRange(1, 150).Draw(t, "operations"), corrupt)
		v, violations, notes := w.verdict()
		require.Empty(t, notes)
		if corrupt {
			require.Equal(t, False, v)
			porcupine := false
			for _, s := range violations {
				porcupine = porcupine || bytes.Contains([]byte(s), []byte("porcupine"))
			}
			require.True(t, porcupine, "the independent check finds it too")
		} else {
			require.Empty(t, violations)
			require.Equal(t, True, v)
		}
	})
}

// Within one instant, only the order of the calls shows which operations overlap. The operation invoked last need not
// take effect last, so the history must not be split after it.
func TestOverlapWithinOneInstant(t *testing.T) {
	w := newHistoryFixture(Config{}, true)
	const ts = minWindowOps - 2
	for i := uint64(1); i <= ts; i++ {
		w.call(1, client0, i, 'g', 0)
		w.execute(0, i, client0, i)
		w.answer(1, client0, i, 0)
	}
	w.call(1, client0, ts+1, 'p', 0, 1)
	w.call(1, client0+1, 1, 'p', 0, 2)
	w.execute(0, ts+1, client0+1, 1).execute(0, ts+2, client0, ts+1)
	w.answer(1, client0+1, 1, 0)
	w.answer(1, client0, ts+1, 2)
	w.call(2, client0, ts+2, 'g', 0)
	w.execute(0, ts+3, client0, ts+2)
	w.answer(3, client0, ts+2, 1)
	v, violations, notes := w.verdict()
	require.Empty(t, violations)
	require.Empty(t, notes)
	require.Equal(t, True, v)
}

// The operations of a single client never overlap, so its windows stay small.
func TestSequentialHistoryIsSplitIntoWindows(t *testing.T) {
	w := newHistoryFixture(Config{}, true)
	app := new(registerApp)
	for i := uint64(1); i <= 1000; i++ {
		op := []byte{'p', 0, byte(i)}
		w.call(protocols.Time(10*i), client0, i, op...)
		w.execute(0, i, client0, i)
		w.answer(protocols.Time(10*i+10), client0, i, app.Apply(op, nil)...)
	}
	v, violations, notes := w.verdict()
	require.Equal(t, True, v)
	require.Empty(t, violations)
	require.Empty(t, notes)
	require.Equal(t, 16, w.windows.Checked())
	require.Empty(t, w.history.openOps)
	require.Empty(t, w.history.opsByID)
}

// stubLoad invokes one operation per wake.
type stubLoad struct {
	env         protocols.LoadEnv
	completions []protocols.Completion
	idCounter   uint64
}

func (l *stubLoad) Start(env protocols.LoadEnv, _ int) { l.env = env }

func (l *stubLoad) Wake(protocols.Time) {
	l.idCounter++
	l.env.Invoke(2, l.idCounter, []byte{'p', 0, byte(l.idCounter)})
}

func (l *stubLoad) Completed(_ int, c protocols.Completion) {
	l.completions = append(l.completions, c)
}

// stubLoadEnv is a LoadEnv of which only two methods are used.
type stubLoadEnv struct {
	protocols.LoadEnv
	now        protocols.Time
	invokedIDs []uint64
}

func (e *stubLoadEnv) Now() protocols.Time               { return e.now }
func (e *stubLoadEnv) Invoke(_ int, id uint64, _ []byte) { e.invokedIDs = append(e.invokedIDs, id) }

func TestLoadIsRecorded(t *testing.T) {
	w := newHistoryFixture(Config{}, true)
	inner, env := new(stubLoad), &stubLoadEnv{now: 5}
	l := w.history.Load(inner)
	l.Start(env, 3)
	l.Wake(5)
	require.Equal(t, []uint64{1}, env.invokedIDs)
	w.invoke(client0+2, 1).execute(0, 1, client0+2, 1)
	env.now = 9
	l.Completed(2, protocols.Completion{ID: 1, Result: []byte{3}})
	require.Len(t, inner.completions, 1)
	v, violations, _ := w.verdict()
	require.Equal(t, False, v)
	require.Contains(t, violations[0], "operation c2/1 at index 1 was answered 03, the order gives 00")
}

// hasher is a Hasher for requests.
type hasher struct{}

func (hasher) Digest(b []byte) protocols.Digest { return sha256.Sum256(b) }

// If a client crashes between an invocation and its EventInvoked, later operations are still matched correctly.
func TestOperationLostInAClientCrash(t *testing.T) {
	h := NewHistory(HistoryConfig{
		First: client0, Hasher: hasher{}, NewApplication: func() protocols.Application { return new(registerApp) },
	})
	r := newCheckerFixture(Config{History: h})
	h.Invoked(1, client0, 1, []byte{'p', 0, 1})
	h.Invoked(2, client0, 2, []byte{'p', 0, 2})
	req := protocols.Request{Client: client0, Timestamp: 1<<32 | 1, Op: []byte{'p', 0, 2}}
	d := req.Digest(hasher{})
	r.emit(client0, protocols.Event{Kind: protocols.EventInvoked, Client: client0, Timestamp: req.Timestamp, Digest: d})
	r.emit(0, protocols.Event{Kind: protocols.EventExecuted, Index: 1, Client: client0, Timestamp: req.Timestamp, Digest: d})
	h.Completed(9, client0, 2, []byte{0})
	require.Empty(t, r.finishAndListViolations())
	rep := r.Report()
	require.Equal(t, True, rep.Linearizable)
	require.Equal(t, uint64(2), binary.BigEndian.Uint64([]byte{0, 0, 0, 0, 0, 0, 0, h.app.(*registerApp).values[0]}))
}
