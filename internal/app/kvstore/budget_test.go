// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
	"github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// newScriptedDeviceStore returns a store that runs scripts, and that accepts devices and batches.
func newScriptedDeviceStore() *application {
	a := newTestStore(runScript)
	a.SetAuthority(newAppendingStore().authority)
	return a
}

func replyTo(a *application, op []byte) device.Reply {
	return device.DecodeReply(a.Apply(op, fakeVerify))
}

// contentsOf returns a snapshot without its header, which has the version.
func contentsOf(t *testing.T, a *application) []byte { return snapshotOf(t, a)[len(magic)+8:] }

func TestBudgetRefusesOnlyGrowthBeyondIt(t *testing.T) {
	const used = 2 * (1 + 2 + 200) // the released overhead, which must not follow a change of the constant
	for _, c := range []struct {
		name    string
		budget  uint64
		op      string
		refused bool
	}{
		{"no budget", 0, "put c 1", false},
		{"new key that fits exactly", used + 202, "put c 1", false},
		{"new key, one byte short", used + 201, "put c 1", true},
		{"longer value", used, "put a 111", true},
		{"earlier writes are rolled back", used, "put a 99;delete b;put c 1;put d 1", true},
		{"only the net growth counts", used, "put c 33;delete b", false},
		{"growth above a lowered budget", 1, "put a 111", true},
		{"overwrite above a lowered budget", 1, "put a 99", false},
		{"deletion above a lowered budget", 1, "delete a", false},
		{"read above a lowered budget", 1, "get a", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, expected := newTestStore(runScript), newTestStore(runScript)
			applyText(a, "put a 11;put b 22")
			applyText(expected, "put a 11;put b 22")
			a.SetBudget(c.budget)
			require.Equal(t, usage.Report{Budget: c.budget, Used: used}, a.StateUsage())

			want := statemachine.BudgetResult
			if c.refused {
				applyText(expected, "")
			} else {
				want = applyText(expected, c.op)
			}
			require.Equal(t, want, applyText(a, c.op))
			require.Equal(t, snapshotOf(t, expected), snapshotOf(t, a))
			require.Equal(t, expected.Root(), a.Root())
			require.Equal(t, expected.usedBytes(), a.usedBytes())
			require.NoError(t, a.Audit(), "a refusal is not nondeterminism")
		})
	}
}

func TestBudgetAppliesToEachOperationOfABatch(t *testing.T) {
	a := newScriptedDeviceStore()
	a.SetBudget(keyOverheadBytes + 2)
	ops := [][]byte{[]byte("put a 1"), []byte("put b 2"), []byte("delete a"), []byte("put c 3;list")}
	results, ok := opbatch.Results(a.Apply(opbatch.Encode(ops), nil), len(ops))
	require.True(t, ok)
	require.Equal(t, [][]byte{{}, []byte(statemachine.BudgetResult), {}, []byte("c=3,")}, results)
}

func TestDeviceUsesAFullStore(t *testing.T) {
	a := newScriptedDeviceStore()
	value := strings.Repeat("v", device.MaxStoredResult-len(" true,"))
	applyText(a, "put a "+value)
	require.Equal(t, device.Executed, replyTo(a, enrolmentOp(1, "meter")).Status)
	budget := a.usedBytes()
	a.SetBudget(budget)
	for _, c := range []struct {
		name       string
		sequence   uint64
		op         string
		status     device.Status
		wantResult string
	}{
		{"largest stored result", 1, "get a", device.Executed, value + " true,"},
		{"growth", 2, "put b 1", device.Executed, statemachine.BudgetResult},
		{"retry", 2, "put b 1", device.Replayed, statemachine.BudgetResult},
		{"deletion", 3, "delete a", device.Executed, ""},
		{"replay once there is room", 2, "put b 1", device.SequenceUsed, ""},
	} {
		reply := replyTo(a, signedRequest(testCluster, 1, c.sequence, c.op))
		require.Equal(t, c.status, reply.Status, c.name)
		require.Equal(t, c.wantResult, string(reply.Result), c.name)
		require.LessOrEqual(t, a.usedBytes(), budget, c.name)
	}
}

func TestFullStoreRefusesEnrolmentsButNotRevocations(t *testing.T) {
	entry := func(key byte, name string) device.Entry { return device.Entry{Key: device.Key{key}, Name: name} }
	for _, c := range []struct {
		name               string
		room               uint64
		entries, effective []device.Entry
		want               device.Status
	}{
		{"enrolment", 0, []device.Entry{entry(2, "b")}, nil, device.OverBudget},
		{"room for one", 2000, []device.Entry{entry(2, "b")}, []device.Entry{entry(2, "b")}, device.Executed},
		{"room for one of two", 2000, []device.Entry{entry(2, "b"), entry(3, "c")}, nil, device.OverBudget},
		{"repeated enrolment", 0, []device.Entry{entry(1, "a")}, nil, device.Executed},
		{"revocation", 0, []device.Entry{entry(1, "")}, []device.Entry{entry(1, "")}, device.Executed},
		{"revocation of an unknown key", 0, []device.Entry{entry(2, "")}, []device.Entry{entry(2, "")}, device.Executed},
		{"both", 0, []device.Entry{entry(2, "b"), entry(1, "")}, []device.Entry{entry(1, "")}, device.OverBudget},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, expected := newScriptedDeviceStore(), newScriptedDeviceStore()
			replyTo(a, enrolmentOp(1, "a"))
			replyTo(expected, enrolmentOp(1, "a"))
			before := contentsOf(t, a)
			a.SetBudget(a.usedBytes() + c.room)

			require.Equal(t, c.want, replyTo(a, signedChange(testCluster, "AB", c.entries...)).Status)
			replyTo(expected, signedChange(testCluster, "AB", c.effective...))
			require.Equal(t, contentsOf(t, expected), contentsOf(t, a))
			require.Equal(t, expected.Root(), a.Root())
			require.Equal(t, expected.usedBytes(), a.usedBytes())
			require.NoError(t, a.Rollback(1))
			require.Equal(t, before, contentsOf(t, a))
		})
	}
}

// A replica that has restored or rolled back a state must refuse the same operations as the other replicas.
func TestUsageDependsOnlyOnTheState(t *testing.T) {
	a, r := newScriptedDeviceStore(), rand.New(rand.NewPCG(1, 0))
	a.SetBudget(30_000)
	refusals := 0
	for range 1000 {
		key := byte(r.IntN(16))
		script := []string{"put %d " + strings.Repeat("v", r.IntN(1500)), "delete %d", "get %d"}[r.IntN(3)]
		op := fmt.Appendf(nil, script, r.IntN(40))
		switch n := r.IntN(40); {
		case n < 4:
			op = enrolmentOp(key, "meter")
		case n < 5:
			op = enrolmentOp(key, "")
		case n < 20:
			s, _ := a.session(device.Key{key})
			op = signedRequest(testCluster, key, s.Sequence+1, string(op))
		}
		if string(a.Apply(op, fakeVerify)) == statemachine.BudgetResult {
			refusals++
		}
		if r.IntN(8) == 0 {
			require.NoError(t, a.Rollback(a.Version()-min(a.Version(), r.Uint64N(3))))
		}
		require.Equal(t, restoredCopy(t, a).usedBytes(), a.usedBytes())
	}
	require.NotZero(t, refusals)
}

func TestUsageEstimatesTheHeap(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct{ keys, valueBytes int }{{60_000, 0}, {40_000, 100}, {10_000, 1000}, {300, 40_000}} {
		before := liveHeap()
		a := newTestStore(func(tx *Tx, op []byte) []byte {
			tx.Put(string(op), make([]byte, c.valueBytes))
			return nil
		})
		fill(a, rand.New(rand.NewPCG(1, 0)).Perm(c.keys))
		ratio := (liveHeap() - before) / float64(a.usedBytes())
		runtime.KeepAlive(a)
		t.Logf("values of %d bytes: the heap is %.2f times the count", c.valueBytes, ratio)
		require.InDelta(t, 1, ratio, 0.25, "values of %d bytes", c.valueBytes)
	}
}

func TestLoadGeneratorCountsARefusalAsRejected(t *testing.T) {
	app := App("script", runScript, nil, func(*rand.Rand) []byte { return nil })
	generator := app.NewGenerator(nil, nil, protocols.Options{}, streamEnv{}, 0, 1)
	require.Equal(t, protocols.Rejected, generator.Result(0, 0, nil, []byte(statemachine.BudgetResult)))
}

// streamEnv provides the seeds of a load generator.
type streamEnv struct{ protocols.LoadEnv }

func (streamEnv) Stream(string) (seed1, seed2 uint64) { return 1, 2 }
