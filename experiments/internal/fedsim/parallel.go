// SPDX-License-Identifier: Apache-2.0

package fedsim

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// Parallel calls do(i) for the index i of each ledger, using all cores. It returns the error of the failed ledger with
// the lowest index. If a call panics, Parallel panics on the caller's goroutine.
func (f *Federation) Parallel(do func(i int) error) error {
	errs, panics := make([]error, len(f.Ledgers)), make([]string, len(f.Ledgers))
	call := func(i int) {
		defer func() {
			if p := recover(); p != nil {
				panics[i] = fmt.Sprintf("%v: %v\n%s", f.Ledgers[i], p, debug.Stack())
			}
		}()
		if err := do(i); err != nil {
			errs[i] = fmt.Errorf("%v: %w", f.Ledgers[i], err)
		}
	}
	var next atomic.Int32
	var calls sync.WaitGroup // counts calls, not workers, so that a short step need not wait for idle workers to wake
	calls.Add(len(errs))
	work := func() {
		for i := int(next.Add(1)) - 1; i < len(errs); i = int(next.Add(1)) - 1 {
			call(i)
			calls.Done()
		}
	}
	for n := min(runtime.GOMAXPROCS(0), len(errs)); n > 1 && !f.OneThread; n-- {
		go work()
	}
	work()
	calls.Wait()
	if p := cmp.Or(panics...); p != "" {
		panic(p)
	}
	return cmp.Or(errs...)
}
