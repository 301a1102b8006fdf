// SPDX-License-Identifier: Apache-2.0

package direct

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

const listingKey = "edge:direct"

// Listing is the part of a Thing Description that advertises a device's address and its prices for calls. If the
// listing differs from the [Terms] that the device itself serves, the Terms apply.
type Listing struct {
	// Address is host:port, or empty if the device is reachable only through its portal.
	Address string `json:"address,omitempty"`
	Routes  Routes `json:"routes,omitempty"`
}

// Equal reports whether two listings are the same.
func (l Listing) Equal(other Listing) bool {
	return l.Address == other.Address && slices.Equal(l.Routes, other.Routes)
}

// ListingIn returns the listing of a description, or the zero value.
func ListingIn(description []byte) (l Listing) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(description, &fields) != nil || json.Unmarshal(fields[listingKey], &l) != nil {
		return Listing{}
	}
	return l
}

// ApplyTo returns a copy of the description that contains this listing. The description's other fields are unchanged. A
// zero Listing removes the listing from the description.
func (l Listing) ApplyTo(description []byte) (_ []byte, err error) {
	if l.Equal(ListingIn(description)) {
		return description, nil
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(description, &fields); err != nil || fields == nil {
		return nil, fmt.Errorf("the device's description %.40q is not a JSON object", description)
	}
	if l.Equal(Listing{}) {
		delete(fields, listingKey)
	} else if fields[listingKey], err = json.Marshal(l); err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

// Ledger reads records and descriptions. *client.Client implements it.
type Ledger interface {
	Get(ctx context.Context, path string, into any) error
	Thing(ctx context.Context, h market.Hash) ([]byte, error)
}

// Peer is a device's ledger record and its address.
type Peer struct {
	Device  ID     `json:"device"`
	Key     Key    `json:"key"`
	Maker   uint64 `json:"oem,string"`
	Owner   uint64 `json:"owner,string"`
	Revoked bool   `json:"revoked"`
	// TDHash identifies the description that Address is from.
	TDHash  Key    `json:"tdHash"`
	Address string `json:"address"`
	// Applied is the ledger height at which this version of the record was first seen.
	Applied uint64 `json:"applied,string"`
}

// Find rereads a device's record and address, and returns an updated copy of the given peer. At least old.Device must
// be set. The address stays unchanged if the portal lacks the device's description. If the portal's state is older than
// old.Applied, Find ignores everything except a revocation.
func Find(ctx context.Context, l Ledger, old Peer) (p Peer, err error) {
	if err := l.Get(ctx, fmt.Sprintf("/v1/devices/%x", old.Device), &p); err != nil {
		return old, err
	}
	if p.Applied < old.Applied {
		old.Revoked = old.Revoked || p.Revoked
		return old, nil
	}
	hash, height := p.TDHash, p.Applied
	if p.Device, p.TDHash, p.Address = old.Device, old.TDHash, old.Address; hash != old.TDHash {
		if description, err := l.Thing(ctx, market.Hash(hash)); err == nil {
			p.TDHash, p.Address = hash, Printable(ListingIn(description).Address)
		}
	}
	if p.Applied = old.Applied; p != old { // only a change updates Applied, so an unchanged peer keeps its connections
		p.Applied = height
	}
	return p, nil
}
