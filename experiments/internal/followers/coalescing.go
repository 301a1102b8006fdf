// SPDX-License-Identifier: Apache-2.0

package followers

import "github.com/edgebft/edgebft/protocols"

type coalescer interface{ CoalescesBlocks() bool }

type coalescingApp struct {
	protocols.Application
	coalescer
}

func (c coalescingApp) Unwrap() protocols.Application { return c.Application }

// KeepCoalescing wraps an application constructor, so that the application still has its method CoalescesBlocks after
// an observer has wrapped it. With that method, a replica certifies a whole batch as one block, as a real replica does.
// An observer's wrapper normally hides the method, because other consumers of blocks need a fixed block size.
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
