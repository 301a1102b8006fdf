// SPDX-License-Identifier: Apache-2.0

package followers

import "github.com/edgebft/edgebft/protocols"

type coalescer interface{ CoalescesBlocks() bool }

type coalescingApp struct {
	protocols.Application
	coalescer
}

func (c coalescingApp) Unwrap() protocols.Application { return c.Application }

// KeepCoalescing lets a replica whose application is wrapped by an observer certify a whole batch as one block, as a
// real replica does. The wrapper hides that capability, because other readers need blocks of one size.
func KeepCoalescing(newApplication func() protocols.Application) func() protocols.Application {
	return func() protocols.Application {
		app := newApplication()
		if observer, ok := app.(interface{ Unwrap() protocols.Application }); ok {
			if inner, ok := observer.Unwrap().(coalescer); ok {
				return coalescingApp{app, inner}
			}
		}
		return app
	}
}
