// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/portal/internal/ocpp"
	"github.com/edgebft/edgebft/workloads/market"
)

// charge is the accumulated state of one OCPP transaction. It does not depend on the order in which the events arrive,
// or on duplicates.
type charge struct {
	Transaction string
	Connector   int `json:",omitempty"`
	// Token is the last token that was presented, and TokenSeq is the seqNo of its event. Status is the result of
	// checking the token against the ledger's reservations; it is empty until the reservations have been read.
	Token    string      `json:",omitempty"`
	TokenSeq int32       `json:",omitempty"`
	Status   ocpp.Status `json:",omitempty"`
	// Session is the ledger session that was reserved for Token. Tariff and Locked are that session's terms.
	Session id     `json:",omitzero"`
	Tariff  tariff `json:",omitzero"`
	Locked  uint64 `json:",omitempty"`

	// Began, Shown and Ended are the times of the earliest event, of the event that presented the token, and of the
	// transaction's end. They are in ms since 1970 on the station's clock.
	Began, Shown, Ended uint64
	// First and Last are the earliest and the latest meter reading received. Whole is set once First is known to be the
	// session's initial reading.
	First, Last *meterReading `json:",omitempty"`
	Whole, Over bool
	Offline     bool
	// Location identifies the meter that took the reading in First. Readings of other meters are not comparable with that
	// reading.
	Location ocpp.Location `json:",omitempty"`
	// Latest is the station's time of the latest event, and Received the local time of its arrival, in ms since 1970.
	Latest, Received uint64 `json:",omitempty"`
	// Flowing is set once the station reports the state Charging.
	Flowing bool `json:",omitempty"`
	// Unmetered is set if the session's start went to the ledger before any meter reading had arrived. Incomplete is set
	// if the session's stop went to the ledger before the station's last event had arrived.
	Unmetered, Incomplete bool `json:",omitempty"`

	// Record holds the charge record, and is set once the stop transaction has been built. Done is set once the ledger
	// needs no further transaction.
	Record string `json:",omitempty"`
	Done   bool
}

// meterReading is a meter reading with the seqNo of its event.
type meterReading struct {
	Seq int32
	Wh  uint64
}

func (c *charge) hasSession() bool { return c.Session != id{} }

// applyEvent updates the charge with an event of the station and that event's meter readings.
func (c *charge) applyEvent(e *ocpp.TransactionEvent, readings []ocpp.Reading) {
	if c.Record != "" || c.Done {
		c.Over = c.Over || e.Type == ocpp.Ended
		return
	}
	seq, at := *e.SeqNo, uint64(e.Timestamp.UnixMilli())
	c.Offline = c.Offline || e.Offline
	c.Latest, c.Flowing = max(c.Latest, at), c.Flowing || e.Transaction.State == ocpp.Charging
	if e.EVSE != nil && c.Connector == 0 {
		c.Connector, c.Status = e.EVSE.ID, ""
	}
	if e.Token != nil {
		c.recordToken(strings.ToLower(e.Token.Token), seq, at)
	}
	if c.Began == 0 || at < c.Began {
		c.Began = at
	}
	if e.Type == ocpp.Ended && !c.Over {
		c.Over, c.Ended = true, at
	}
	c.Whole = c.Whole || e.Type == ocpp.Started
	c.applyReadings(seq, readings)
}

func (c *charge) applyReadings(seq int32, readings []ocpp.Reading) {
	if c.First == nil && len(readings) > 0 {
		c.Location = readings[0].Location
	}
	readings = slices.DeleteFunc(slices.Clone(readings), func(r ocpp.Reading) bool { return r.Location != c.Location })
	if len(readings) == 0 {
		return
	}
	first, last := readings[0], readings[len(readings)-1]
	if c.First == nil || !c.hasBeginReading() && (first.Begins || seq < c.First.Seq) {
		c.First = &meterReading{seq, first.Wh}
	}
	if first.Begins { // the last event may repeat the initial reading
		c.First.Seq, c.Whole = -1, true
		if ms := first.Time.UnixMilli(); ms > 0 {
			c.Began = min(c.Began, uint64(ms))
		}
	}
	if last.Begins && last.Wh == c.First.Wh { // a repeated initial reading must not replace a later reading
		seq = -1
	}
	if c.Last == nil || seq > c.Last.Seq {
		c.Last = &meterReading{seq, last.Wh}
	}
}

// hasBeginReading reports whether the station marked First as the transaction's initial reading.
func (c *charge) hasBeginReading() bool { return c.First.Seq < 0 }

// recordToken records a token that the driver presented. The driver may try other tokens until one is accepted.
func (c *charge) recordToken(token string, seq int32, at uint64) {
	switch {
	case token == c.Token && seq >= c.TokenSeq:
	case token == c.Token:
		c.TokenSeq, c.Shown = seq, at
	case !c.hasSession() && seq >= c.TokenSeq:
		c.Token, c.TokenSeq, c.Shown, c.Status = token, seq, at, ""
	}
}

// buildStart builds the transaction that starts the session. The time before the driver presented the token is free.
func (c *charge) buildStart() *market.SessionStart {
	p := &market.SessionStart{Session: market.ID(c.Session), Time: c.Began}
	if c.First != nil {
		p.MeterWh = c.First.Wh
	}
	if !c.Over || c.Shown < c.Ended {
		p.Time = max(c.Began, c.Shown)
	}
	return p
}

// energyWh returns the energy in Wh that was delivered between the first and the last meter reading.
func (c *charge) energyWh() uint64 {
	if c.First == nil || c.Last == nil {
		return 0
	}
	return c.Last.Wh - min(c.First.Wh, c.Last.Wh)
}

// isAbandoned reports whether the transaction ended without any sign of charging. Its reservation can be used again.
func (c *charge) isAbandoned() bool { return c.Over && c.First == nil && !c.Flowing && !c.Unmetered }

// exceedsDeposit reports whether the cost up to the given time exceeds the amount that the driver has locked.
func (c *charge) exceedsDeposit(at time.Time) bool {
	from, t := c.buildStart().Time, market.Tariff(c.Tariff)
	return t.Price(c.energyWh(), max(uint64(at.UnixMilli()), from)-from) > c.Locked
}

// isUnfunded reports whether the transaction is still running at the given time although its session cannot pay for
// further charging.
func (c *charge) isUnfunded(at time.Time) bool {
	return c.hasSession() && !c.Over && (c.Done || c.Record != "" || c.exceedsDeposit(at))
}

// buildStop sets c.Record and builds the transaction that stops the session. The last parameter is the maximum duration
// of a session.
//
// The ledger rejects a session that is too long, or whose meter or clock ran backwards. The station would then be paid
// nothing, so the transaction has clamped values. c.Record keeps the station's original values.
//
// The initial meter reading may have arrived only after the start was submitted. The final reading is then shifted, so
// that the ledger still bills the energy that was really delivered.
func (c *charge) buildStop(s *session, longest uint64) (*market.SessionStop, error) {
	from, to := s.StartWh, s.StartWh
	if c.First != nil && (c.Unmetered || c.First.Wh < from) {
		from = c.First.Wh
	}
	if c.Last != nil {
		to = c.Last.Wh
	}
	if !c.Over {
		c.Incomplete, c.Ended = true, max(c.Latest, s.StartTime)
	}
	fields := jsonObject{
		"station": s.Station, "session": s.Session, "transactionId": c.Transaction, "evseId": c.Connector,
		"offline": c.Offline, "startWh": from, "stopWh": to, "startTime": s.StartTime, "stopTime": c.Ended,
	}
	if c.Incomplete {
		fields["incomplete"] = true
	}
	record, err := json.Marshal(fields)
	c.Record = string(record)
	return &market.SessionStop{
		Session: market.ID(c.Session), MeterWh: s.StartWh + to - min(from, to),
		Time:       s.StartTime + min(max(c.Ended, s.StartTime)-s.StartTime, longest),
		RecordHash: sha256.Sum256(record),
	}, err
}
