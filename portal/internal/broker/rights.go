// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"maps"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// Rights expresses a session's access as MQTT filters, for a broker that does not consult Access for each message. The
// ledger has only the hash of a topic's name, so Rights covers a purchased topic only if its name is one of the
// standard names in package feed.
type Rights struct {
	Read, Publish []string
	// Reserved are the topics that are excluded from Publish.
	Reserved []string
	// End is the earliest expiry of these rights in ms of ledger time, or 0 if it is unknown.
	End uint64
}

func (r *Rights) equal(o *Rights) bool {
	return slices.Equal(r.Read, o.Read) && slices.Equal(r.Publish, o.Publish) && slices.Equal(r.Reserved, o.Reserved)
}

// Rights returns the rights that a session has in addition to the public ones.
func (a *Access) Rights(s Session) (r Rights) {
	if s.isParty() {
		live := feed.Topic(s.Device, feed.Live)
		if a.MayRead(s, live) {
			r.Read = []string{live}
		}
		if a.MayPublish(s, live) {
			r.Publish = []string{live, feed.Topic(s.Device, feed.Minute)}
		}
		roles := a.cameraRoles(s)
		for _, topic := range slices.Sorted(maps.Keys(roles)) {
			switch roles[topic] {
			case auditorRole:
				r.Read = append(r.Read, topic)
			case providerRole:
				r.Publish = append(r.Publish, topic)
			}
		}
		return r
	}
	if s.Device != (market.ID{}) {
		all := feed.Topic(s.Device, "#")
		if a.isOwnerSession(s) {
			r.Read = []string{all}
		}
		if a.MayPublish(s, all) {
			r.Publish, r.Reserved = []string{all}, a.reservedTopics(s.Device)
		}
		return r
	}
	type topic struct {
		heldGrant
		filter string
	}
	var list []topic
	a.viewTrusted(func(v *ledger.View) {
		now := a.now(v)
		for _, object := range v.Held[s.Account] {
			g, ok := v.Grant(object, s.Account)
			if !ok || now < g.Start || g.End <= now {
				continue
			}
			filter := feed.Topic(object, "#") // an auction grants all topics of the device
			if g.Purchase {
				t, _ := v.Topic(object)
				if object != feed.ID(v.Chain(), t.Device, feed.Live) {
					continue
				}
				filter = feed.Topic(t.Device, feed.Live)
			}
			list = append(list, topic{heldGrant{object, g}, filter})
		}
	})
	for i := range list {
		if t := &list[i]; a.passwordMatches(s, []heldGrant{t.heldGrant}) {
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

// publicRights caches the result of [Access.Public]. The cache is valid until the ledger's index is replaced, or its
// list of public topics changes (see ledger.Index.Freed).
type publicRights struct {
	index                  *ledger.Index
	publicTopicChangeCount uint64
	Rights
}

// Public returns the rights that every client has. The result is cached, and few transactions invalidate it. While the
// state may be forged, Public returns its previous result instead of waiting, so that it does not delay the portal's
// start.
func (a *Access) Public() Rights {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.publicCache.Read == nil {
		a.publicCache.Read = []string{"+/" + feed.Minute}
	}
	noWait := make(chan struct{})
	close(noWait)
	a.Ledger.ViewTrusted(noWait, func(v *ledger.View) {
		if a.publicCache.index == v.Index && a.publicCache.publicTopicChangeCount == v.Freed {
			return
		}
		a.publicCache = publicRights{
			index: v.Index, publicTopicChangeCount: v.Freed, Rights: Rights{Read: []string{"+/" + feed.Minute}},
		}
		for _, id := range v.Free {
			if t, _ := v.Topic(id); id == feed.ID(v.Chain(), t.Device, feed.Live) {
				a.publicCache.Read = append(a.publicCache.Read, feed.Topic(t.Device, feed.Live))
			}
		}
		slices.Sort(a.publicCache.Read)
	})
	return a.publicCache.Rights
}
