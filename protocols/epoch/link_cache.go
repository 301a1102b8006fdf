// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism clients of one process share what they have checked over TCP, where they may run on several lanes

package epoch

import (
	"sync"
	"sync/atomic"

	"github.com/edgebft/edgebft/protocols"
)

// company holds what the clients of each process have checked.
type company struct{ processes sync.Map }

func (x *company) of(beside func(protocols.NodeID) protocols.NodeID, client protocols.NodeID) *proven {
	first := protocols.FirstClient
	if beside != nil {
		first = beside(client)
	}
	p, _ := x.processes.LoadOrStore(first, new(proven))
	return p.(*proven)
}

// proven is a chain of links from the founding record on. It only grows, and what is in it never changes: thousands of clients have one copy.
type proven struct{ links atomic.Pointer[[]Link] }

func (p *proven) all() []Link {
	if list := p.links.Load(); list != nil {
		return *list
	}
	return nil
}

func (p *proven) add(links []Link) {
	for {
		old := p.links.Load()
		if old != nil && len(*old) >= len(links) || len(links) == 0 {
			return
		}
		if list := links[:len(links):len(links)]; p.links.CompareAndSwap(old, &list) {
			return
		}
	}
}
