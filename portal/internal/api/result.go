// SPDX-License-Identifier: Apache-2.0

package api

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// outcome describes a successful or pending transaction.
type outcome struct {
	Txid   market.Hash
	Type   market.Type
	Sender uint64
	Nonce  uint64
	Code   market.Code
	Result *result `json:"result,omitempty"`
	// Applied is set once a certified block contains the transaction.
	Applied   uint64 `json:"applied,omitempty" doc:"Height of the transaction, which all of its bundle share; absent for old transactions."`
	Certified bool   `doc:"Whether the result is final. If not, poll again; do not create a new transaction."`
}

// result identifies the object that a transaction created.
type result struct {
	Account uint64      `json:"account,omitempty"`
	Device  *market.ID  `json:"device,omitempty"`
	Auction *market.ID  `json:"auction,omitempty"`
	Topic   *market.ID  `json:"topic,omitempty"`
	Service *market.ID  `json:"service,omitempty"`
	Channel *market.ID  `json:"channel,omitempty"`
	Session *market.ID  `json:"session,omitempty"`
	Cover   *market.ID  `json:"cover,omitempty"`
	Devices []batchCode `json:"devices,omitempty" doc:"Of auctionBatchOpen: one entry for each device, in the order of the transaction."`
}

// batchCode is the result for one device in a transaction that opens auctions for several devices.
type batchCode struct {
	Code  market.Code
	Title string
}

func outcomeOf(r *ledger.Receipt) *outcome {
	return &outcome{
		Txid: r.ID, Type: r.Type, Sender: r.Sender, Nonce: r.Nonce, Code: r.Code,
		Result: resultOf(r.Type, r.Result), Applied: r.Applied,
	}
}

func resultOf(t market.Type, b []byte) *result {
	r := new(result)
	if t == market.TypeAuctionBatchOpen {
		for ; len(b) >= 2; b = b[2:] {
			c := market.CodeOf(b)
			r.Devices = append(r.Devices, batchCode{c, codeTitle(c)})
		}
		return r
	}
	if t == market.TypeAccountOpen && len(b) == 8 {
		r.Account = binary.BigEndian.Uint64(b)
		return r
	}
	if len(b) != len(market.ID{}) {
		return nil
	}
	id := market.ID(b)
	switch t {
	case market.TypeDeviceRegister, market.TypeDeviceClaim:
		r.Device = &id
	case market.TypeAuctionOpen:
		r.Auction = &id
	case market.TypeTopicPut:
		r.Topic = &id
	case market.TypeServicePost:
		r.Service = &id
	case market.TypeChannelOpen:
		r.Channel = &id
	case market.TypeSessionReserve:
		r.Session = &id
	case market.TypeCoverOpen:
		r.Cover = &id
	default:
		return nil
	}
	return r
}
