// SPDX-License-Identifier: Apache-2.0

package followers

import "github.com/edgebft/edgebft/protocols"

type coalescer interface{ CoalescesBlocks() bool }

type coalescingApp struct {
	protocols.Application
	coalescer
}

func (c coalescingApp) Unwrap() protocols.Application { return c.Application }

// KeepCoalescing wraps an application constructor so that the method CoalescesBlocks stays visible through an
// observer's wrapper. The replica can then certify a whole batch as one block, as a real replica does. By default the
// wrapper hides that method, because other readers need blocks of a fixed size.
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
