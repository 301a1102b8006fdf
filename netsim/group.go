// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// groupInfo holds the cached endpoints of a multicast group.
type groupInfo struct {
	members       protocols.Group
	hash          uint64
	endpointCount int
	segments      []groupSegment
	// hasPooledClients is set if members may share a client process, and therefore its connections.
	hasPooledClients bool
}

// groupSegment holds the endpoints of a group that are at the same place.
type groupSegment struct {
	place     int
	endpoints []int32
}

// groupKey identifies a group by the address and length of its slice.
type groupKey struct {
	first  *protocols.NodeID
	length int
}

// groupCache holds the groupInfo of at most maxCachedGroups groups, and a shortcut to the last group used.
type groupCache struct {
	byKey   map[groupKey]*groupInfo
	lastKey groupKey
	last    *groupInfo
}

func (s *Sim) groupInfoOf(g protocols.Group) *groupInfo {
	k := groupKey{&g[0], len(g)}
	if k == s.groups.lastKey {
		return s.groups.last
	}
	gi := s.groups.byKey[k]
	if gi == nil {
		if len(s.groups.byKey) >= maxCachedGroups {
			clear(s.groups.byKey) // eviction does not affect results
		}
		gi = &groupInfo{members: g}
		at := make([]int, len(s.cfg.Topology.Places))
		for _, id := range g {
			gi.hash = foldHash(gi.hash, uint64(uint32(id)))
			for _, ep := range s.directory.lookup(id) {
				place := s.endpoints[ep].proc.host.place
				if at[place] == 0 {
					gi.segments = append(gi.segments, groupSegment{place: place})
					at[place] = len(gi.segments)
				}
				seg := &gi.segments[at[place]-1]
				seg.endpoints = append(seg.endpoints, ep)
				gi.endpointCount++
				gi.hasPooledClients = gi.hasPooledClients || len(s.endpoints[ep].proc.endpoints) > 1
			}
		}
		s.groups.byKey[k] = gi
	}
	s.groups.lastKey, s.groups.last = k, gi
	return gi
}

const maxCachedGroups = 1 << 12

// has reports whether id is a member. For speed, groups of more than 16 members are not searched: only members[id] is
// compared, so the result can be a false negative.
func (gi *groupInfo) has(id protocols.NodeID) bool {
	if int(id) >= 0 && int(id) < len(gi.members) && gi.members[id] == id {
		return true
	}
	return len(gi.members) <= 16 && gi.members.Index(id) >= 0
}

// countEndpointsOf returns how many endpoints of the group belong to id.
func (gi *groupInfo) countEndpointsOf(s *Sim, id protocols.NodeID) int {
	if gi.members.Index(id) < 0 {
		return 0
	}
	return len(s.directory.lookup(id))
}

// groupIter visits the recipients of a broadcast in sending order, place by place. The first place, and the first
// member in each place, are drawn at random per message, so that no member is always last.
type groupIter struct {
	group                    *groupInfo
	sender                   protocols.NodeID
	segment, segmentsLeft    int
	memberIndex, membersLeft int
	endpoints                []int32 // members of the current segment
	firstMemberRandom        uint64  // random value that selects the first member of each segment
}

func (s *Sim) iterateGroup(gi *groupInfo, pl *payload) groupIter {
	u := s.draw(drawBroadcastOrder, pl.src, 0, pl.sendNumber)
	n := len(gi.segments)
	it := groupIter{
		group: gi, sender: pl.from, segment: int(uniformBelow(u, uint64(n))), segmentsLeft: n,
		firstMemberRandom: mix64(u),
	}
	it.enterSegment(s)
	return it
}

func (it *groupIter) enterSegment(s *Sim) {
	eps := it.group.segments[it.segment].endpoints
	u := it.firstMemberRandom
	// Draw again if the starting member is the sender. The sender is skipped, so its successor would otherwise be first
	// twice as often as the other members.
	for range 8 {
		it.memberIndex = int(uniformBelow(u, uint64(len(eps))))
		if s.endpoints[eps[it.memberIndex]].id != it.sender {
			break
		}
		u = mix64(u + 1)
	}
	it.endpoints, it.membersLeft = eps, len(eps)
}

// next returns the next endpoint; ok is false at the end.
func (it *groupIter) next(s *Sim) (ep int32, ok bool) {
	for {
		if it.membersLeft == 0 && !it.nextSegment(s) {
			return 0, false
		}
		ep = it.nextMember()
		if s.endpoints[ep].id != it.sender {
			return ep, true
		}
	}
}

// nextMember returns the next endpoint of the current segment.
func (it *groupIter) nextMember() int32 {
	ep := it.endpoints[it.memberIndex]
	it.memberIndex++
	if it.memberIndex == len(it.endpoints) {
		it.memberIndex = 0
	}
	it.membersLeft--
	return ep
}

// nextSegment advances to the next segment, and returns false if none is left.
func (it *groupIter) nextSegment(s *Sim) bool {
	it.segmentsLeft--
	if it.segmentsLeft <= 0 {
		return false
	}
	it.segment++
	if it.segment == len(it.group.segments) {
		it.segment = 0
	}
	it.enterSegment(s)
	return true
}
