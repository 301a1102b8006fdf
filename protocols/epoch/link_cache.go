// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism clients of one process share what they have checked over TCP, where they may run on several lanes

package epoch

import (
	"sync"
	"sync/atomic"

	"github.com/edgebft/edgebft/protocols"
)

// linkCaches holds one linkCache per process, keyed by the process's first client.
type linkCaches struct{ byProcess sync.Map }

func (x *linkCaches) forClient(beside func(protocols.NodeID) protocols.NodeID, client protocols.NodeID) *linkCache {
	first := protocols.FirstClient
	if beside != nil {
		first = beside(client)
	}
	p, _ := x.byProcess.LoadOrStore(first, new(linkCache))
	return p.(*linkCache)
}

// linkCache is a chain of verified proofs of epoch changes, starting at the first epoch. It is append-only, so
// thousands of clients can share one copy.
type linkCache struct{ links atomic.Pointer[[]Link] }

func (p *linkCache) all() []Link {
	if list := p.links.Load(); list != nil {
		return *list
	}
	return nil
}

func (p *linkCache) add(links []Link) {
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
