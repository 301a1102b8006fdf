// SPDX-License-Identifier: Apache-2.0

package followerdir

import (
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
)

// Revocation returns the change that revokes the named followers, except for leaves that are already revoked. A leaf
// that was issued from another copy of the directory is named by its id: leaf-ID.
func Revocation(c *node.Cluster, names []string) (*enrol.Change, error) {
	all, err := All(c)
	if err != nil {
		return nil, err
	}
	change, revoked := new(enrol.Change), c.Followers(c.Record()).RevokedLeaves
	for _, name := range names {
		switch f, ok := findFollower(all, name); {
		case !ok:
			return nil, exit.Errorf(exit.Usage, "the cluster has no follower %q; see: edgebft cluster follower list %s", name, c.Dir)
		case f.Relay != nil:
			change.RevokeRelays = append(change.RevokeRelays, f.Relay.Slot)
		case !slices.Contains(revoked, f.ID):
			change.RevokeLeaves = append(change.RevokeLeaves, f.ID)
			revoked = append(revoked, f.ID)
		}
	}
	// A leaf whose CA is retired no longer needs an entry in the revocation list. Prune such entries only when that list
	// overflows, because a relay may not have received the new list of CAs yet.
	for _, f := range all {
		if len(revoked) > enrol.MaxRevokedLeaves && f.Revoked && f.Retired {
			change.PruneLeaves = append(change.PruneLeaves, f.ID)
		}
	}
	if n := len(revoked) - len(change.PruneLeaves); n > enrol.MaxRevokedLeaves {
		return nil, exit.Errorf(exit.Usage, "%d leaves would be revoked, and the limit is %d; rotating the CA "+
			"(edgebft cluster cert authority) frees the earlier revocations", n, enrol.MaxRevokedLeaves)
	}
	return change, nil
}

func findFollower(all []Follower, name string) (Follower, bool) {
	if i := slices.IndexFunc(all, func(f Follower) bool { return f.Name == name }); i >= 0 {
		return all[i], true
	}
	id, ok := parseLeafID(name)
	return Follower{ID: id}, ok
}

// parseLeafID parses a name of the form leaf-ID.
func parseLeafID(name string) (protocols.NodeID, bool) {
	number, ok := strings.CutPrefix(name, LeafPrefix)
	id, err := strconv.ParseInt(number, 10, 32)
	return protocols.NodeID(id), ok && err == nil && enrol.IsLeaf(protocols.NodeID(id))
}
