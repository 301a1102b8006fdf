// SPDX-License-Identifier: Apache-2.0

package exchange

import (
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/portal/internal/ledger"
)

// Describe returns the chain id, role, supply and peers of a ledger.
func Describe(v federation.View) fedapi.Federation {
	f := fedapi.Federation{Chain: v.Chain(), Role: fedapi.RoleNone, Supply: federation.Supply(v)}
	for _, k := range v.Peers() {
		p, former := v.Peer(k), k.Local != f.Chain
		if f.Role = fedapi.RoleSite; p.IsSite(k) {
			f.Role = fedapi.RoleHub
		}
		f.Peers = append(f.Peers, fedapi.Peer{
			Chain: k.Remote, Frozen: p.Frozen || former, Former: former, Epoch: p.Epoch,
			Sent: p.Out.Count, Received: p.In.Count, Backlog: p.Backlog(), Window: p.Terms.Window,
			Backing: p.Backing(k), Unclaimed: p.Unclaimed,
		})
	}
	return f
}

// Federation returns this ledger's status in the federation, including a site's connection to its hub.
func (u *Uplink) Federation() (f fedapi.Federation) {
	u.Ledger.View(func(v *ledger.View) {
		f = Describe(v.Federation())
		f.Applied = v.Version()
	})
	if f.Fingerprint = fedapi.Fingerprint(f.Chain, u.epochOnlySource()); f.Hub() != nil {
		f.Uplink = new(u.Status())
	}
	return f
}
