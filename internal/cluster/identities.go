// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Client identities are added and revoked in epoch records, so all replicas apply a change at the same position in the
// request order, and a stale cluster directory cannot undo a revocation. Each change is a setting whose value is the
// number of the epoch in which the change takes effect:
//
//	app.identity.portal-1.TLS.VERIFY.AGREE   grants the identity to these public keys
//	app.identity.portal-1                    revokes it
const identitySettingPrefix = "identity."

// firstAddedClientID is the first client id for the identities named "clients-N" that are added to an existing cluster.
// Each such identity gets as many ids as a portal (PortalIDs).
const firstAddedClientID = protocols.FirstClient + 5_000_000

// ClientIdentity is the identity of a process that is not a replica.
type ClientIdentity struct {
	// Name is the directory name: clients-N, portal-N or backup-N.
	Name string
	Grant
	Revoked bool
}

var identityKinds = []string{"clients", "portal", "backup"}

// grantsOf returns the list of grants for a kind of identity. It also returns the layout for adding grants of that
// kind: the base client id, and the number of ids per grant.
func (c *Cluster) grantsOf(kind string) (list *[]Grant, first protocols.NodeID, count int) {
	switch kind {
	case "clients":
		return &c.Clients, firstAddedClientID, PortalIDs
	case "portal":
		return &c.Portals, FirstPortal, PortalIDs
	}
	return &c.Backups, FirstBackup, 1
}

// Identities lists the client identities of the last known epoch, except the operator's.
func (c *Cluster) Identities() (all []ClientIdentity) {
	for _, kind := range identityKinds {
		list, _, _ := c.grantsOf(kind)
		for i, g := range *list {
			all = append(all, ClientIdentity{fmt.Sprintf("%s-%d", kind, i), g, slices.Contains(c.revokedFirstIDs, g.First)})
		}
	}
	return all
}

// NextIdentities returns the next unused identity of each kind that can be added to the cluster. Their keys are not
// set.
func (c *Cluster) NextIdentities() (all []ClientIdentity) {
	for _, kind := range identityKinds {
		list, first, count := c.grantsOf(kind)
		if n := len(*list); n < MaxPortals && (kind == "clients" && len(c.Gateways) == 0 || kind == "portal" && c.GenesisFile != "") {
			all = append(all, ClientIdentity{Name: fmt.Sprintf("%s-%d", kind, n), Grant: Grant{First: int64(first) + int64(n*count), Count: count}})
		}
	}
	return all
}

// Setting encodes the addition or revocation of this identity as a setting of an epoch record. number is the epoch in
// which the change takes effect.
func (x *ClientIdentity) Setting(number uint64) epoch.Setting {
	name := identitySettingPrefix + x.Name
	if !x.Revoked {
		name += fmt.Sprintf(".%s.%s.%s", x.TLS, x.Verify, x.Agree)
	}
	return epoch.Setting{Name: epoch.AppSetting(name), Value: int64(number)}
}

// IdentityOf parses a setting made by [ClientIdentity.Setting]. The result has no client ids. ok is false for any other
// setting.
func IdentityOf(s epoch.Setting) (x ClientIdentity, ok bool) {
	rest, ok := strings.CutPrefix(s.Name, epoch.AppSetting(identitySettingPrefix))
	parts := strings.Split(rest, ".")
	x = ClientIdentity{Name: parts[0], Revoked: len(parts) == 1}
	return x, ok && (x.Revoked || len(parts) == 4 && errors.Join(x.TLS.ParseScalar(parts[1]), x.Verify.ParseScalar(parts[2]), x.Agree.ParseScalar(parts[3])) == nil)
}

// applyIdentities applies the grants and revocations in r to c. It never modifies a slice in place, because shallow
// copies of c share the slices.
func (c *Cluster) applyIdentities(r *epoch.Record) {
	c.setRelays(r)
	for _, s := range slices.SortedStableFunc(slices.Values(r.Settings), func(a, b epoch.Setting) int { return cmp.Compare(a.Value, b.Value) }) {
		x, ok := IdentityOf(s)
		if !ok {
			continue
		}
		known := append(c.Identities(), c.NextIdentities()...)
		if i := slices.IndexFunc(known, func(k ClientIdentity) bool { return k.Name == x.Name }); i >= 0 {
			x.First, x.Count = known[i].First, known[i].Count
			c.applyIdentity(&x)
		}
	}
}

func (c *Cluster) applyIdentity(x *ClientIdentity) {
	c.revokedFirstIDs = slices.DeleteFunc(slices.Clone(c.revokedFirstIDs),
		func(first int64) bool { return first == x.First })
	if x.Revoked {
		c.revokedFirstIDs = append(c.revokedFirstIDs, x.First)
		return
	}
	kind, _, _ := strings.Cut(x.Name, "-")
	list, _, _ := c.grantsOf(kind)
	*list = slices.Clone(*list)
	if i := slices.IndexFunc(*list, func(g Grant) bool { return g.First == x.First }); i >= 0 {
		(*list)[i] = x.Grant
	} else {
		*list = append(*list, x.Grant)
	}
}

// CheckIdentity returns an error if the identity with this first client id is revoked.
func (c *Cluster) CheckIdentity(first int64) error {
	for _, x := range c.Identities() {
		if x.First == first && x.Revoked {
			return exit.Errorf(exit.Usage, "the identity %s is revoked; to give it a new key, run: edgebft cluster identity add %s %[1]s", x.Name, c.Dir)
		}
	}
	return nil
}

// ClientsAt returns the client processes in the epoch of r. That epoch must not be older than c.Record().
func ClientsAt(c *Cluster, r *epoch.Record) []nettcp.Member {
	later := *c
	later.applyIdentities(r)
	return later.clientProcesses()
}

// GrantsAt returns the grants of the identities named "clients-N" in the epoch of r. That epoch must not be older than
// c.Record().
func GrantsAt(c *Cluster, r *epoch.Record) []Grant {
	later := *c
	later.applyIdentities(r)
	return later.Clients
}

// clientProcesses returns the client processes of the last known epoch, including the relays.
func (c *Cluster) clientProcesses() []nettcp.Member {
	return append(membersOf(c.grants()), c.relayMembers()...)
}

func membersOf(grants []Grant) (list []nettcp.Member) {
	for _, g := range grants {
		list = append(list, nettcp.Member{First: protocols.NodeID(g.First), Count: g.Count, TLS: g.TLS, Public: auth.Public{Verify: g.Verify, Agree: g.Agree}})
	}
	return list
}

// possiblePortalGrants returns the grants of all portals, including the portals that can be added while this process
// runs.
func (c *Cluster) possiblePortalGrants() []Grant {
	list := slices.Clone(PortalGrants(c))
	for n := len(list); n < MaxPortals && c.GenesisFile != ""; n++ {
		list = append(list, Grant{First: int64(FirstPortal) + int64(n*PortalIDs)})
	}
	return list
}
