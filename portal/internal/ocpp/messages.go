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

// ignoredPayload is the payload of a call whose fields are all ignored.
type ignoredPayload struct{}

// lenientString is a string that is decoded as empty if the station sends another type.
type lenientString string

// UnmarshalJSON implements json.Unmarshaler.
func (l *lenientString) UnmarshalJSON(text []byte) error {
	_ = json.Unmarshal(text, (*string)(l))
	return nil
}

// StatusNotification reports the status of a connector.
type StatusNotification struct {
	Timestamp       time.Time `json:"timestamp"`
	ConnectorStatus string    `json:"connectorStatus"`
	EVSE            *int      `json:"evseId"`
	Connector       *int      `json:"connectorId"`
}

// Token is the credential that a driver presents to a station.
type Token struct {
	Token string        `json:"idToken"`
	Type  lenientString `json:"type"`
}

// Authorize asks whether the driver who presented a token may charge a car.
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

// TransactionEvent is a step of a transaction. Token and EVSE are set in the first event at which they are known, and
// may be omitted from later events.
type TransactionEvent struct {
	Type      string        `json:"eventType"`
	Timestamp time.Time     `json:"timestamp"`
	Trigger   lenientString `json:"triggerReason"`
	// SeqNo increases with each event. Offline is set if the station was disconnected when the event occurred.
	SeqNo       *int32 `json:"seqNo"`
	Offline     bool   `json:"offline,omitempty"`
	Transaction struct {
		ID    string        `json:"transactionId"`
		State lenientString `json:"chargingState,omitempty"`
	} `json:"transactionInfo"`
	Token       *Token       `json:"idToken,omitempty"`
	EVSE        *EVSE        `json:"evse,omitempty"`
	MeterValues []MeterValue `json:"meterValue,omitempty"`
}

// EVSE is the part of a station that charges one car at a time. IDs start at 1.
type EVSE struct {
	ID int `json:"id"`
}

// Status is the result of authorising a token.
type Status string

// Authorisation results.
const (
	Accepted          Status = "Accepted"
	Invalid           Status = "Invalid"
	Blocked           Status = "Blocked"
	Unknown           Status = "Unknown"
	NoCredit          Status = "NoCredit"
	ConcurrentTx      Status = "ConcurrentTx"
	NotAtThisLocation Status = "NotAtThisLocation"
)

// Verdict is the response to Authorize and TransactionEvent. It may be empty for an event without a token.
type Verdict struct {
	Token struct {
		Status Status `json:"status"`
		// A token is valid for one transaction, so the station must not cache the response.
		CacheExpiry time.Time `json:"cacheExpiryDateTime"`
	} `json:"idTokenInfo,omitzero"`
}

// timeResponse is the response to Heartbeat and BootNotification. Only the latter sets Status and Interval.
type timeResponse struct {
	CurrentTime time.Time `json:"currentTime"`
	Status      Status    `json:"status,omitempty"`
	Interval    int       `json:"interval,omitempty"` // between heartbeats, in seconds
}

// now returns the current time with the millisecond precision that OCPP allows.
func now() time.Time { return time.Now().UTC().Truncate(time.Millisecond) }

func newVerdict(s Status) (v Verdict) {
	if s != "" {
		v.Token.Status, v.Token.CacheExpiry = s, now()
	}
	return v
}

// requiredField records whether a required field of a request is present.
type requiredField struct {
	name    string
	present bool
}

func checkRequired(fields ...requiredField) *Error {
	for _, f := range fields {
		if !f.present {
			return newError("OccurrenceConstraintViolation", "%s is missing", f.name)
		}
	}
	return nil
}

func (*ignoredPayload) check() *Error { return nil }

func (t *Token) check() *Error {
	if len(t.Token) > maxIDLength {
		return newError("PropertyConstraintViolation", "idToken has %d characters; the limit is %d", len(t.Token), maxIDLength)
	}
	return nil
}

func (a *Authorize) check() *Error {
	if a.Token == nil {
		return checkRequired(requiredField{name: "idToken"})
	}
	return a.Token.check()
}

func (e *TransactionEvent) check() *Error {
	if err := checkRequired(requiredField{"eventType", e.Type != ""}, requiredField{"timestamp", !e.Timestamp.IsZero()},
		requiredField{"seqNo", e.SeqNo != nil},
		requiredField{"transactionInfo.transactionId", e.Transaction.ID != ""}); err != nil {
		return err
	}
	switch {
	case e.Type != Started && e.Type != Updated && e.Type != Ended:
		return newError("PropertyConstraintViolation", "eventType must be Started, Updated or Ended, not %q", e.Type)
	case len(e.Transaction.ID) > maxIDLength:
		return newError("PropertyConstraintViolation", "transactionId has %d characters; the limit is %d", len(e.Transaction.ID), maxIDLength)
	case *e.SeqNo < 0:
		return newError("PropertyConstraintViolation", "seqNo must be at least 0, got %d", *e.SeqNo)
	case e.Timestamp.Unix() < 0:
		return newError("PropertyConstraintViolation", "timestamp is before 1970")
	case e.EVSE != nil && e.EVSE.ID < 1:
		return newError("PropertyConstraintViolation", "evse.id must be at least 1, got %d", e.EVSE.ID)
	case e.Token != nil:
		return e.Token.check()
	}
	return nil
}
