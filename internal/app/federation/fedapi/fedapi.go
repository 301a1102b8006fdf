// SPDX-License-Identifier: Apache-2.0

// Package fedapi defines the JSON of a portal's routes under /v1/federation, for the portal and for the commands.
package fedapi

// ExchangePath is the HTTP route that accepts a relay.Request.
const ExchangePath = "/v1/federation/exchange"

// Rules is the minimum version of the ledger rules that supports federations.
const Rules = 7

// Roles of a ledger.
const (
	RoleNone = "none"
	RoleHub  = "hub"
	RoleSite = "site"
)

// Federation describes a ledger's role and peers in a federation.
type Federation struct {
	Chain       uint32  `json:"chain"`
	Role        string  `json:"role" doc:"hub, site or none."`
	Fingerprint string  `json:"fingerprint" doc:"Identifies the chain ID and the first and current validators."`
	Supply      uint64  `json:"supply,string" doc:"All money of the ledger, including backings and unclaimed money."`
	Peers       []Peer  `json:"peers"`
	Uplink      *Uplink `json:"uplink,omitempty" doc:"Present at a site whose hub is not frozen."`
	Applied     uint64  `json:"applied,string"`
}

// Peer returns the peer with the given chain id, or nil. It ignores peers that this ledger registered under one of its
// own former chain ids.
func (f *Federation) Peer(chain uint32) *Peer {
	for i := range f.Peers {
		if p := &f.Peers[i]; p.Chain == chain && !p.Former {
			return p
		}
	}
	return nil
}

// Hub returns the hub of a site, or nil if the hub is frozen or the ledger is not a site.
func (f *Federation) Hub() *Peer {
	for i := range f.Peers {
		if p := &f.Peers[i]; f.Role == RoleSite && !p.Frozen {
			return p
		}
	}
	return nil
}

// Peer is a ledger's hub or one of its sites.
type Peer struct {
	Chain     uint32 `json:"chain"`
	Frozen    bool   `json:"frozen"`
	Former    bool   `json:"former,omitempty" doc:"Opened before this ledger was restored from a backup."`
	Epoch     uint64 `json:"epoch,string" doc:"The peer's latest known membership epoch."`
	Sent      uint64 `json:"sent,string" doc:"Number of payments and returns to the peer."`
	Received  uint64 `json:"received,string" doc:"Number of payments and returns from the peer."`
	Backlog   uint64 `json:"backlog,string" doc:"The part of sent that the peer has not acknowledged."`
	Window    uint32 `json:"window" doc:"The backlog at which payments are refused."`
	Backing   uint64 `json:"backing,string" doc:"Money that a hub holds for the site."`
	Unclaimed uint64 `json:"unclaimed,string" doc:"Money for the administrators to pay out."`
}

// States of an Uplink.
const (
	UplinkUp           = "up"
	UplinkDown         = "down"
	UplinkUnconfigured = "unconfigured"
)

// Uplink is the state of one portal's connections to the hub.
type Uplink struct {
	State    string `json:"state" doc:"up, down, or unconfigured if this portal has no --hub."`
	Problem  string `json:"problem,omitempty" doc:"Why the uplink is not up."`
	SilentMS uint64 `json:"silentMs,string" doc:"Time since the last successful exchange, or since the portal started."`
}

// States of a Destination.
const (
	DestinationOpen      = "open"
	DestinationRefused   = "refused"
	DestinationUnchecked = "unchecked"
)

// Destination is a portal's answer to whether a payment can reach another ledger. The answer carries no cryptographic
// proof.
type Destination struct {
	State  string `json:"state" doc:"open; refused; or unchecked if the hub did not respond."`
	Detail string `json:"detail,omitempty"`
}

// RemotePayment is a payment to or from another ledger.
type RemotePayment struct {
	State  string `json:"state" doc:"pending, handedOver, returned or frozen for the sender; received for the recipient."`
	Chain  uint32 `json:"chain" doc:"The other ledger."`
	Key    string `json:"key" doc:"The recipient's public key."`
	Sender uint64 `json:"sender,string" doc:"The sender's account on its own ledger."`
	Nonce  uint64 `json:"nonce,string" doc:"Nonce of the sender's transaction."`
	Amount uint64 `json:"amount,string"`
	Time   uint64 `json:"time,string" doc:"Ledger time at which this portal first saw the payment."`
	Reason string `json:"reason,omitempty" doc:"unknownKey, unknownSite, frozen or backlog; if received, unmatchedReturn."`
}

// Packet is a payment, or a returned payment, that the peer has not acknowledged yet.
type Packet struct {
	Number uint64 `json:"number,string" doc:"Position in the stream; compare with received at the peer."`
	From   uint32 `json:"from" doc:"The ledger of the payment's sender."`
	Sender uint64 `json:"sender,string"`
	To     uint32 `json:"to"`
	Key    string `json:"key"`
	Amount uint64 `json:"amount,string"`
	Reason string `json:"reason,omitempty" doc:"Present in a return."`
}
