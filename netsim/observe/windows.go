// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"sync/atomic" //lint:allow determinism porcupine searches on a goroutine of its own
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/edgebft/edgebft/protocols"
)

// Model is a sequential specification for Windows. All functions are pure.
type Model struct {
	// Key returns the object that an operation accesses; each object is checked separately. It returns false if the
	// operation accesses several objects, which makes the check give up.
	Key func(op []byte) (string, bool)
	// Init returns the initial state of an object. States are compared with ==.
	Init func(key string) any
	// Step reports whether an operation may give this result in this state, and the state after it. A nil result means
	// that the result is unknown, so it matches any result.
	Step func(state any, op, result []byte) (bool, any)
	// After returns the object's state after an operation, if the operation and its result alone determine that state.
	// A history can be split into windows only after such an operation.
	After func(op, result []byte) (any, bool)
}

// Limits on the history windows that the linearizability checker searches.
const (
	// minWindowOps is the minimum number of operations before a history is split.
	minWindowOps = 64
	// maxWindowOps bounds the operations in one window of one object.
	maxWindowOps = 4096
	// maxSearchBytes bounds the bytes that the search of one window may use. Each step stores a bit set of the
	// operations and a state, which is estimated at bytesPerSearchStep bytes.
	maxSearchBytes     = 256 << 20
	bytesPerSearchStep = 128
)

// Windows checks per-object histories for linearizability against a Model, without trusting the application or the
// replicas. A history is split after an operation that overlaps no other and leaves the object in a known state. Each
// window is then checked separately and discarded. Within one instant, the order of the calls determines which
// operations overlap, because on links without delay a whole operation takes no time.
//
// The replicas' order, if available, is tried first: if it explains the results, it is a valid witness. Otherwise
// porcupine searches for another order. The search is exponential in the window's concurrency, and has a timeout and a
// memory limit. Giving up makes the verdict undecided, never true.
type Windows struct {
	model          Model
	windowTimeout  time.Duration
	timeBudget     time.Duration
	findings       *findings
	objects        map[string]*objectWindow
	gaveUp         bool
	checkedCount   int
	memoryLimit    int // bytes that the search of one window may use
	candidateOrder []*operation
}

// objectWindow is the current window of one object's history.
type objectWindow struct {
	key            string
	state          any
	ops            []*operation
	openCount      int
	lastCompletion protocols.Time // the latest completion time so far
	lastOpRanAlone bool           // all other operations were answered before the last one was invoked
}

// NewWindows returns a checker with a timeout per window and a time budget for the whole run. Zero values mean 10 s and
// 60 s of wall-clock time.
func NewWindows(m Model, perWindow, budget time.Duration) *Windows {
	if perWindow <= 0 {
		perWindow = 10 * time.Second
	}
	if budget <= 0 {
		budget = time.Minute
	}
	return &Windows{
		model: m, windowTimeout: perWindow, timeBudget: budget, memoryLimit: maxSearchBytes,
		objects: make(map[string]*objectWindow),
	}
}

func (w *Windows) bind(f *findings) { w.findings = f }

// Checked is the number of windows that were checked.
func (w *Windows) Checked() int { return w.checkedCount }

func (w *Windows) giveUp(reason string) {
	w.gaveUp = true
	clear(w.objects)
	w.findings.giveUp(Linearizable, "porcupine: "+reason)
}

// onUnknownRequest gives up, because a request with an unrecorded operation was executed.
func (w *Windows) onUnknownRequest() {
	if !w.gaveUp {
		w.giveUp("a request was executed whose operation is not known")
	}
}

func (w *Windows) onInvoked(o *operation) {
	if w.gaveUp {
		return
	}
	key, ok := w.model.Key(o.op)
	if !ok {
		w.giveUp("an operation touches several objects")
		return
	}
	x := w.objects[key]
	if x == nil {
		x = &objectWindow{key: key, state: w.model.Init(key)}
		w.objects[key] = x
	}
	if len(x.ops) >= minWindowOps && x.openCount == 0 && x.lastOpRanAlone {
		w.closeWindow(x)
		if w.gaveUp {
			return
		}
	}
	if len(x.ops) >= maxWindowOps {
		w.giveUp(fmt.Sprintf("object %q had no quiescent point in %d operations", key, maxWindowOps))
		return
	}
	x.lastOpRanAlone = x.openCount == 0 && x.lastCompletion <= o.invokedAt
	x.ops = append(x.ops, o)
	x.openCount++
}

func (w *Windows) onCompleted(o *operation) {
	if w.gaveUp {
		return
	}
	key, _ := w.model.Key(o.op)
	x := w.objects[key]
	x.openCount--
	x.lastCompletion = max(x.lastCompletion, o.completedAt)
}

// closeWindow checks the operations collected for an object and then discards them. It does nothing if Model.After
// cannot derive the object's state from the last operation. The caller ensures that all operations are answered and
// that the last one overlaps no other.
func (w *Windows) closeWindow(x *objectWindow) {
	last := x.ops[len(x.ops)-1]
	state, ok := w.model.After(last.op, last.result)
	if !ok {
		return
	}
	w.check(x, last.completedAt)
	x.state = state
	clear(x.ops)
	x.ops = x.ops[:0]
}

func (w *Windows) finish(at protocols.Time) {
	if w.gaveUp {
		return
	}
	keys := make([]string, 0, len(w.objects))
	for k := range w.objects {
		keys = append(keys, k)
	}
	sort.Strings(keys)
	for _, k := range keys {
		if w.gaveUp {
			return
		}
		w.check(w.objects[k], at)
	}
}

// porcupineInput is an operation with its result.
type porcupineInput struct{ op, result []byte }

func (w *Windows) check(x *objectWindow, at protocols.Time) {
	if len(x.ops) == 0 {
		return
	}
	if w.tryWitnessOrder(x) {
		w.checkedCount++
		return
	}
	history := make([]porcupine.Operation, len(x.ops))
	for i, o := range x.ops {
		p := porcupine.Operation{
			ClientId: i, Input: porcupineInput{o.op, o.result}, Call: int64(o.invokedAt), Return: math.MaxInt64,
		}
		if o.answered {
			p.Return = int64(o.completedAt)
		}
		history[i] = p
	}
	state := x.state
	// At the memory limit every further step fails, which ends the search. The counter is atomic because the search
	// runs on its own goroutine.
	var left atomic.Int64
	left.Store(int64(w.memoryLimit / (bytesPerSearchStep + len(history)/8)))
	model := porcupine.Model{
		Init: func() any { return state },
		Step: func(s, in, _ any) (bool, any) {
			e := in.(porcupineInput)
			ok, next := w.model.Step(s, e.op, e.result)
			if ok && left.Add(-1) < 0 {
				return false, s
			}
			return ok, next
		},
	}
	limit := min(w.windowTimeout, w.timeBudget)
	if limit <= 0 {
		w.giveUp("the time budget of the check is exhausted")
		return
	}
	spent := stopwatch()
	verdict := porcupine.CheckOperationsTimeout(model, history, limit)
	w.timeBudget -= spent()
	w.checkedCount++
	if left.Load() < 0 {
		w.giveUp(fmt.Sprintf("%d operations on %q were too many to search in %d MiB", len(history), x.key, w.memoryLimit>>20))
		return
	}
	switch verdict {
	case porcupine.Illegal:
		w.findings.addViolation(Linearizable, at, protocols.Nobody,
			"porcupine: no order of the %d operations on %q up to %s explains their results", len(history), x.key,
			time.Duration(at))
	case porcupine.Unknown:
		w.giveUp(fmt.Sprintf("%d operations on %q were too many to search in %s", len(history), x.key, limit))
	}
}

// tryWitnessOrder reports whether one candidate order explains the results and respects real time. The candidate is the
// replicas' order, followed by the unordered operations in order of completion. It is verified against the model, so it
// need not be trusted. Operations that are neither answered nor ordered are omitted, since they need not have taken
// effect.
func (w *Windows) tryWitnessOrder(x *objectWindow) bool {
	candidate := w.candidateOrder[:0]
	for _, o := range x.ops {
		if o.answered || o.ordered {
			candidate = append(candidate, o)
		}
	}
	w.candidateOrder = candidate
	defer clear(candidate)
	slices.SortFunc(candidate, func(a, b *operation) int {
		switch {
		case a.ordered && b.ordered:
			return cmp.Compare(a.index, b.index)
		case a.ordered:
			return -1
		case b.ordered:
			return 1
		}
		return cmp.Compare(a.completedAt, b.completedAt)
	})
	state, latest := x.state, protocols.Time(math.MinInt64) // latest is the latest invocation time so far
	for _, o := range candidate {
		latest = max(latest, o.invokedAt)
		ok, next := w.model.Step(state, o.op, o.result)
		if !ok || o.answered && o.completedAt < latest {
			return false
		}
		state = next
	}
	return true
}

// stopwatch returns a function that reports the elapsed wall-clock time. It only bounds the effort of checking, and
// affects no simulated event.
//
//lint:allow determinism the effort of checking is limited in wall-clock time
func stopwatch() func() time.Duration {
	start := time.Now()
	return func() time.Duration { return time.Since(start) }
}
