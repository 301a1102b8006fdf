// SPDX-License-Identifier: Apache-2.0

package exchange

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
)

const (
	// lookupsPerSecond limits the destination lookups at the hub, and thus the traffic that a site's users can cause on
	// the uplink.
	lookupsPerSecond = 5
	lookupTimeout    = 3 * time.Second
)

func refusedDestination(format string, args ...any) fedapi.Destination {
	return fedapi.Destination{State: fedapi.DestinationRefused, Detail: fmt.Sprintf(format, args...)}
}

// Destination reports whether a payment can reach the ledger with the given chain ID. A site's ledger has no records of
// other sites, so a site's portal asks the hub.
func (u *Uplink) Destination(ctx context.Context, chain uint32) fedapi.Destination {
	f := u.Federation()
	next := f.Peer(chain)
	if f.Role == fedapi.RoleSite {
		next = f.Hub()
	}
	switch {
	case chain == f.Chain:
		return refusedDestination("chain %d is this ledger; use an ordinary transfer", chain)
	case f.Role == fedapi.RoleNone:
		return refusedDestination("this ledger is not part of a federation")
	case next == nil && f.Role == fedapi.RoleSite:
		return refusedDestination("this site's hub is frozen")
	case next == nil:
		return refusedDestination("%v %d", errSiteNotRegistered, chain)
	case next.Frozen:
		return refusedDestination("the hub has frozen chain %d", chain)
	case next.Backlog >= uint64(next.Window):
		return refusedDestination("%d payments are waiting for chain %d, which is the limit; retry later",
			next.Backlog, next.Chain)
	case f.Role == fedapi.RoleHub:
		return fedapi.Destination{State: fedapi.DestinationOpen}
	}
	sites := []uint32{f.Chain}
	if chain != next.Chain {
		sites = append(sites, chain)
	}
	d := u.lookUpSites(ctx, next.Chain, sites...)
	if d.State == fedapi.DestinationUnchecked && !u.isSiteRegisteredAt(next) {
		return refusedDestination("%s, and it is unknown whether the hub has opened this site; if it never does, "+
			"the payment would be lost", d.Detail)
	}
	return d
}

// isSiteRegisteredAt reports whether the hub is known to have registered this site. That is known once the hub has sent
// or acknowledged a packet, or has successfully answered a request from this portal.
func (u *Uplink) isSiteRegisteredAt(hub *fedapi.Peer) bool {
	return hub.Received > 0 || hub.Sent > hub.Backlog ||
		slices.ContainsFunc(u.hubPortals, func(h *hubPortal) bool { return h.confirmedHubChainID.Load() == hub.Chain })
}

// lookUpSites asks all portals of the hub whether the given sites are registered there and not frozen. One positive
// answer suffices, so that a hostile portal cannot block payments.
func (u *Uplink) lookUpSites(ctx context.Context, hub uint32, sites ...uint32) fedapi.Destination {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	result := fedapi.Destination{State: fedapi.DestinationUnchecked, Detail: "the hub cannot be reached"}
	if len(u.hubPortals) == 0 {
		result.Detail = u.Status().Problem
	} else if u.lookupLimiter.Wait(ctx) != nil {
		result.Detail = "too many destinations are being checked"
		return result
	}
	answers := make(chan fedapi.Destination, len(u.hubPortals))
	for _, h := range u.hubPortals {
		go func() { answers <- h.lookUp(ctx, hub, sites) }()
	}
	for range u.hubPortals {
		switch answer := <-answers; answer.State {
		case fedapi.DestinationOpen:
			return answer
		case fedapi.DestinationRefused:
			result = answer
		}
	}
	return result
}

func (h *hubPortal) lookUp(ctx context.Context, hub uint32, sites []uint32) fedapi.Destination {
	for _, site := range sites {
		switch response, err := h.call(ctx, &relayer.Request{Query: relayer.Query{Peer: site, Chain: hub}}); {
		case errors.Is(err, errSiteNotRegistered):
			return refusedDestination("%v", err)
		case err != nil:
			return fedapi.Destination{State: fedapi.DestinationUnchecked}
		case response.Received.Frozen:
			return refusedDestination("the hub has frozen chain %d", site)
		}
	}
	return fedapi.Destination{State: fedapi.DestinationOpen}
}
