// SPDX-License-Identifier: Apache-2.0

// Package devicerelay carries signed payment promises from payers to devices, and carries the purchased readings back.
//
// A device keeps one outgoing WebSocket connection to its portal, so it needs no open port and browsers can reach it.
// The portal (Relay) adds the channel's ledger record to each promise. The device (Sell) verifies and stores the
// promise. The portal stores nothing that either party needs after a restart. For paid calls, the portal forwards an
// encrypted tunnel.
package devicerelay

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// MinSettle is the shortest settlement period that a device accepts.
const MinSettle = time.Hour

// Offer is a connected device's price per reading.
//
// Payee is the device's own account, not its owner's. A payment promise names no device. If the owner were the payee, a
// payer could therefore spend one promise at each of the owner's devices. From rules version 6, the ledger pays the
// payee's share to the owner.
type Offer struct {
	Device       market.ID
	Payee, Price uint64
	// The field Calls is true if the device accepts tunnels for paid calls. Price is then 0 unless the device also sells
	// readings.
	Calls bool
}

// Request is the portal's message to a device. It carries a payer's promise for an open channel, and the channel's
// terms from the ledger.
type Request struct {
	ID                uint64
	Promise, PayerKey []byte
	Deposit, SettleMS uint64
	// Close asks the device to claim the channel's payments now. The promise then only authenticates the payer.
	Close bool `json:",omitempty"`
	// Tunnel, if set, asks the device to call AcceptTunnel with this token. The payment fields are then unused.
	Tunnel string `json:",omitempty"`
}

// Reply is a device's answer to a Request. It holds either a refusal, or the channel's largest promise and the reading
// that this promise bought.
type Reply struct {
	ID      uint64
	Refusal *Refusal `json:",omitempty"`
	// Sold reports that this request bought the reading.
	Sold        bool
	Promise     []byte
	Count, Time uint64 // the number of readings sold, and the Unix time of the last reading in ms
	Value       float64
}

// Refusal is an error with an HTTP status.
type Refusal struct {
	Status int
	Detail string
}

func (r *Refusal) Error() string { return r.Detail }

// Refuse formats a Refusal.
func Refuse(status int, format string, args ...any) *Refusal {
	return &Refusal{status, fmt.Sprintf(format, args...)}
}

// login is a device's answer to the portal's challenge. The portal confirms the login with an empty Reply.
type login struct {
	Price     uint64
	Signature []byte
	Calls     bool `json:",omitempty"`
}

func loginMessage(challenge string, price uint64) []byte {
	return append(binary.BigEndian.AppendUint64([]byte("edgebft/seller/v1"), price), challenge...)
}
