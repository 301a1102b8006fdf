// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"maps"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// Rights are what an Access grants to somebody, as filters of MQTT, for a broker that does not ask at every message. A topic that
// was bought by its name's hash has to be one that package feed names.
type Rights struct {
	Read, Publish []string
	// Reserved are the topics that are excluded from Publish.
	Reserved []string
	// End is when one of them ends, in ms of the ledger's time; 0 if that is not known.
	End uint64
}

func (r *Rights) equal(o *Rights) bool {
	return slices.Equal(r.Read, o.Read) && slices.Equal(r.Publish, o.Publish) && slices.Equal(r.Reserved, o.Reserved)
}

// Rights of somebody who has logged in, beyond those of everybody.
func (a *Access) Rights(s Session) (r Rights) {
	if s.party() {
		live := feed.Topic(s.Device, feed.Live)
		if a.MayRead(s, live) {
			r.Read = []string{live}
		}
		if a.MayPublish(s, live) {
			r.Publish = []string{live, feed.Topic(s.Device, feed.Minute)}
		}
		parts := a.cameraParts(s)
		for _, topic := range slices.Sorted(maps.Keys(parts)) {
			switch parts[topic] {
			case auditor:
				r.Read = append(r.Read, topic)
			case provider:
				r.Publish = append(r.Publish, topic)
			}
		}
		return r
	}
	if s.Device != (market.ID{}) {
		all := feed.Topic(s.Device, "#")
		if a.owns(s) {
			r.Read = []string{all}
		}
		if a.MayPublish(s, all) {
			r.Publish, r.Reserved = []string{all}, a.reservedTopics(s.Device)
		}
		return r
	}
	type topic struct {
		held
		filter string
	}
	var list []topic
	a.view(func(v *ledger.View) {
		now := a.now(v)
		for _, object := range v.Held[s.Account] {
			g, ok := v.Grant(object, s.Account)
			if !ok || now < g.Start || g.End <= now {
				continue
			}
			filter := feed.Topic(object, "#") // won with the whole device
			if g.Purchase {
				t, _ := v.Topic(object)
				if object != feed.ID(v.Chain(), t.Device, feed.Live) {
					continue
				}
				filter = feed.Topic(t.Device, feed.Live)
			}
			list = append(list, topic{held{object, g}, filter})
		}
	})
	for i := range list {
		if t := &list[i]; a.opens(s, []held{t.held}) {
			r.Read = append(r.Read, t.filter)
			if r.End == 0 || t.End < r.End {
				r.End = t.End
			}
		}
	}
	for _, topic := range a.hiredTopics(s) {
		if !slices.Contains(r.Read, topic) {
			r.Read = append(r.Read, topic)
		}
	}
	return r
}

// public is what everybody may read, as it followed from an index when its free topics had changed so often.
type public struct {
	index *ledger.Index
	freed uint64
	Rights
}

// Public returns what everybody may read. Most transactions leave that as it is, and cost nothing here.
// While the state may be forged it returns its previous result, because the start of the portal must not wait.
func (a *Access) Public() Rights {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.public.Read == nil {
		a.public.Read = []string{"+/" + feed.Minute}
	}
	noWait := make(chan struct{})
	close(noWait)
	a.Ledger.ViewTrusted(noWait, func(v *ledger.View) {
		if a.public.index == v.Index && a.public.freed == v.Freed {
			return
		}
		a.public = public{index: v.Index, freed: v.Freed, Rights: Rights{Read: []string{"+/" + feed.Minute}}}
		for _, id := range v.Free {
			if t, _ := v.Topic(id); id == feed.ID(v.Chain(), t.Device, feed.Live) {
				a.public.Read = append(a.public.Read, feed.Topic(t.Device, feed.Live))
			}
		}
		slices.Sort(a.public.Read)
	})
	return a.public.Rights
}
