// SPDX-License-Identifier: Apache-2.0

package exchange

import (
	"fmt"
	"io"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
)

var peerMetrics = []struct {
	name, kind, help string
	value            func(*fedapi.Peer) uint64
}{
	{"backlog", "gauge", "payments and returns that the peer has not acknowledged", func(p *fedapi.Peer) uint64 {
		return p.Backlog
	}},
	{"window", "gauge", "backlog at which payments are refused", func(p *fedapi.Peer) uint64 {
		return uint64(p.Window)
	}},
	{"acknowledged_total", "counter", "payments and returns that the peer has acknowledged", func(p *fedapi.Peer) uint64 {
		return p.Sent - p.Backlog
	}},
	{"received_total", "counter", "payments and returns from the peer", func(p *fedapi.Peer) uint64 {
		return p.Received
	}},
	{"frozen", "gauge", "1 if the peer is frozen", func(p *fedapi.Peer) uint64 {
		return oneIf(p.Frozen)
	}},
	{"backing_tokens", "gauge", "money that a hub holds for the site", func(p *fedapi.Peer) uint64 {
		return p.Backing
	}},
	{"unclaimed_tokens", "gauge", "money for the administrators to pay out", func(p *fedapi.Peer) uint64 {
		return p.Unclaimed
	}},
}

func oneIf(condition bool) uint64 {
	if condition {
		return 1
	}
	return 0
}

// WriteMetrics writes a ledger's federation status in Prometheus's text format. It writes nothing if the ledger is not
// part of a federation.
func WriteMetrics(w io.Writer, f *fedapi.Federation) {
	const head = "# HELP edgebft_portal_%[1]s %[3]s\n# TYPE edgebft_portal_%[1]s %[2]s\n"
	peers := distinctPeers(f.Peers)
	if len(peers) == 0 {
		return
	}
	for _, m := range peerMetrics {
		fmt.Fprintf(w, head, "peer_"+m.name, m.kind, m.help)
		for i := range peers {
			fmt.Fprintf(w, "edgebft_portal_peer_%s{peer=\"%d\"} %d\n", m.name, peers[i].Chain, m.value(&peers[i]))
		}
	}
	if f.Uplink != nil {
		fmt.Fprintf(w, head, "hub_up", "gauge",
			"1 if the last exchange with one of the hub's portals succeeded; only at a site")
		fmt.Fprintln(w, "edgebft_portal_hub_up", oneIf(f.Uplink.State == fedapi.UplinkUp))
	}
}

// distinctPeers merges the entries that have the same chain ID, because Prometheus labels must be unique. A peer has
// several entries if it was registered again after this ledger was restored.
func distinctPeers(peers []fedapi.Peer) (distinct []fedapi.Peer) {
	for _, p := range peers {
		switch i := slices.IndexFunc(distinct, func(q fedapi.Peer) bool { return q.Chain == p.Chain }); {
		case i < 0:
			distinct = append(distinct, p)
		case p.Former:
			distinct[i].Unclaimed += p.Unclaimed
		default:
			p.Unclaimed += distinct[i].Unclaimed
			distinct[i] = p
		}
	}
	return distinct
}
