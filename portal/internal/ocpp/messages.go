// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"encoding/json"
	"time"
)

// BootNotification is the first call of a station after its start.
type BootNotification struct {
	Reason          string `json:"reason"`
	ChargingStation struct {
		Model      string `json:"model"`
		VendorName string `json:"vendorName"`
	} `json:"chargingStation"`
}

// unchecked is a payload none of whose fields is used.
type unchecked struct{}

// label is a string that is decoded as empty if the station sends another type.
type label string

// UnmarshalJSON implements json.Unmarshaler.
func (l *label) UnmarshalJSON(text []byte) error {
	_ = json.Unmarshal(text, (*string)(l))
	return nil
}

// StatusNotification says how a connector is.
type StatusNotification struct {
	Timestamp       time.Time `json:"timestamp"`
	ConnectorStatus string    `json:"connectorStatus"`
	EVSE            *int      `json:"evseId"`
	Connector       *int      `json:"connectorId"`
}

// Token is what a driver shows to a station.
type Token struct {
	Token string `json:"idToken"`
	Type  label  `json:"type"`
}

// Authorize asks whether a token may charge.
type Authorize struct {
	Token *Token `json:"idToken"`
}

// Types of the events of a transaction.
const (
	Started = "Started"
	Updated = "Updated"
	Ended   = "Ended"
)

// Charging is the state of a transaction while energy flows.
const Charging = "Charging"

// TransactionEvent is a step of a transaction. Token and EVSE stand in the first event at which they are known, and need not in later ones.
type TransactionEvent struct {
	Type      string    `json:"eventType"`
	Timestamp time.Time `json:"timestamp"`
	Trigger   label     `json:"triggerReason"`
	// SeqNo rises from event to event. Offline says that the station had no connection when this happened.
	SeqNo       *int32 `json:"seqNo"`
	Offline     bool   `json:"offline,omitempty"`
	Transaction struct {
		ID    string `json:"transactionId"`
		State label  `json:"chargingState,omitempty"`
	} `json:"transactionInfo"`
	Token       *Token       `json:"idToken,omitempty"`
	EVSE        *EVSE        `json:"evse,omitempty"`
	MeterValues []MeterValue `json:"meterValue,omitempty"`
}

// EVSE is the part of a station that charges one car at a time. They count from 1.
type EVSE struct {
	ID int `json:"id"`
}

// Status says whether a token may charge, or why not.
type Status string

// What is said of tokens.
const (
	Accepted          Status = "Accepted"
	Invalid           Status = "Invalid"
	Blocked           Status = "Blocked"
	Unknown           Status = "Unknown"
	NoCredit          Status = "NoCredit"
	ConcurrentTx      Status = "ConcurrentTx"
	NotAtThisLocation Status = "NotAtThisLocation"
)

// Verdict is the answer to Authorize and to a TransactionEvent. That to an event without a token may be empty.
type Verdict struct {
	Token struct {
		Status Status `json:"status"`
		// A token is for one transaction, so no station may keep the answer.
		CacheExpiry time.Time `json:"cacheExpiryDateTime"`
	} `json:"idTokenInfo,omitzero"`
}

// clock is the answer to a heartbeat, and with the other fields to BootNotification.
type clock struct {
	CurrentTime time.Time `json:"currentTime"`
	Status      Status    `json:"status,omitempty"`
	Interval    int       `json:"interval,omitempty"` // between heartbeats, in seconds
}

// now is the time with the three decimals that OCPP allows.
func now() time.Time { return time.Now().UTC().Truncate(time.Millisecond) }

func verdict(s Status) (v Verdict) {
	if s != "" {
		v.Token.Status, v.Token.CacheExpiry = s, now()
	}
	return v
}

// field is one that a request must have.
type field struct {
	name  string
	there bool
}

func required(fields ...field) *Error {
	for _, f := range fields {
		if !f.there {
			return fault("OccurrenceConstraintViolation", "%s is missing", f.name)
		}
	}
	return nil
}

func (*unchecked) check() *Error { return nil }

func (t *Token) check() *Error {
	if len(t.Token) > idMost {
		return fault("PropertyConstraintViolation", "idToken has %d characters; the limit is %d", len(t.Token), idMost)
	}
	return nil
}

func (a *Authorize) check() *Error {
	if a.Token == nil {
		return required(field{name: "idToken"})
	}
	return a.Token.check()
}

func (e *TransactionEvent) check() *Error {
	if err := required(field{"eventType", e.Type != ""}, field{"timestamp", !e.Timestamp.IsZero()},
		field{"seqNo", e.SeqNo != nil}, field{"transactionInfo.transactionId", e.Transaction.ID != ""}); err != nil {
		return err
	}
	switch {
	case e.Type != Started && e.Type != Updated && e.Type != Ended:
		return fault("PropertyConstraintViolation", "eventType must be Started, Updated or Ended, not %q", e.Type)
	case len(e.Transaction.ID) > idMost:
		return fault("PropertyConstraintViolation", "transactionId has %d characters; the limit is %d", len(e.Transaction.ID), idMost)
	case *e.SeqNo < 0:
		return fault("PropertyConstraintViolation", "seqNo must be at least 0, got %d", *e.SeqNo)
	case e.Timestamp.Unix() < 0:
		return fault("PropertyConstraintViolation", "timestamp is before 1970")
	case e.EVSE != nil && e.EVSE.ID < 1:
		return fault("PropertyConstraintViolation", "evse.id must be at least 1, got %d", e.EVSE.ID)
	case e.Token != nil:
		return e.Token.check()
	}
	return nil
}
