// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"encoding/hex"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
)

// PaymentState is the progress of a payment between ledgers, as one of those ledgers records it.
type PaymentState uint8

// States of a Payment. They are stored in the ledger's file.
const (
	Pending    PaymentState = iota // the next ledger on the route has not acknowledged the payment
	Frozen                         // the next ledger was frozen before it acknowledged the payment
	HandedOver                     // acknowledged by the next ledger; counts as credited unless it is sent back
	Returned
	Received
)

var paymentStateNames = [...]string{"pending", "frozen", "handedOver", "returned", "received"}

func (s PaymentState) String() string { return paymentStateNames[s] }

// Payment is an entry in an account's history of payments to and from other ledgers.
type Payment struct {
	// ID is a sequence number that is local to this portal.
	ID    uint64
	Owner uint64 // the account on this ledger
	State PaymentState
	// Packet is the payment's packet, or the return packet if the payment was returned.
	federation.Packet
	// Row is the key under which the ledger state stores the payment until the next ledger acknowledges it.
	Row federation.RowKey
	// Time is the ledger time at which the payment was first recorded. Applied is the height of its latest change of
	// state.
	Time, Applied uint64
}

// Reason returns the name of the cause for which the payment was sent back, or "".
func (p *Payment) Reason() string {
	if p.State == Received && p.Kind != federation.Payment {
		return "unmatchedReturn"
	}
	return ReturnReason(p.Kind)
}

// ReturnReason returns the name of the cause for which a packet of kind k was sent back. It returns "" if k is an
// ordinary payment.
func ReturnReason(k federation.Kind) string { return returnReasons[k] }

var returnReasons = map[federation.Kind]string{
	federation.ReturnUnknownKey: "unknownKey", federation.ReturnUnknownSite: "unknownSite",
	federation.ReturnFrozen: "frozen", federation.ReturnBacklog: "backlog",
}

// Chain returns the chain id of the other ledger.
func (p *Payment) Chain() uint32 {
	if p.State == Received && p.Kind == federation.Payment {
		return p.From
	}
	return p.To
}

// Describe returns the payment as the API shows it.
func (p *Payment) Describe() fedapi.RemotePayment {
	return fedapi.RemotePayment{
		State: p.State.String(), Chain: p.Chain(), Key: hex.EncodeToString(p.Key[:]), Sender: p.Account, Nonce: p.Nonce,
		Amount: p.Amount, Time: p.Time, Reason: p.Reason(),
	}
}
