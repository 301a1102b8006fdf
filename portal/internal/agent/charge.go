// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/sha256"
	"encoding/json"
	"strings"
	"time"

	"github.com/edgebft/edgebft/portal/internal/ocpp"
	"github.com/edgebft/edgebft/workloads/market"
)

// charge is what the events of one transaction of a station come to, in whatever order and however often they arrive.
type charge struct {
	Transaction string
	Connector   int `json:",omitempty"`
	// Token is the last one that was shown, in the event TokenSeq; Status is what the ledger's reservations say of it, if they could be read.
	Token    string      `json:",omitempty"`
	TokenSeq int32       `json:",omitempty"`
	Status   ocpp.Status `json:",omitempty"`
	// Session is the reservation of the token, with its terms.
	Session id     `json:",omitzero"`
	Tariff  tariff `json:",omitzero"`
	Locked  uint64 `json:",omitempty"`

	// Times of the station's clock, in ms since 1970: of the earliest event, of the one in which the token was shown, and of the end.
	Began, Shown, Ended uint64
	// First and Last are the registers in the earliest and the latest event that have one. Whole says that nothing comes before First.
	First, Last *register `json:",omitempty"`
	Whole, Over bool
	Offline     bool

	// Record is there once the stop is made, and Done once the ledger needs nothing more.
	Record string `json:",omitempty"`
	Done   bool
}

// register is a reading, and the seqNo of its event.
type register struct {
	Seq int32
	Wh  uint64
}

func (c *charge) bound() bool { return c.Session != id{} }

// take adds an event, with its readings.
func (c *charge) take(e *ocpp.TransactionEvent, readings []ocpp.Reading) {
	if c.Record != "" || c.Done {
		return
	}
	seq, at := *e.SeqNo, uint64(e.Timestamp.UnixMilli())
	c.Offline = c.Offline || e.Offline
	if e.EVSE != nil && c.Connector == 0 {
		c.Connector, c.Status = e.EVSE.ID, ""
	}
	if e.Token != nil {
		c.show(strings.ToLower(e.Token.Token), seq, at)
	}
	if c.Began == 0 || at < c.Began {
		c.Began = at
	}
	if e.Type == ocpp.Ended && !c.Over {
		c.Over, c.Ended = true, at
	}
	c.Whole = c.Whole || e.Type == ocpp.Started
	if len(readings) == 0 {
		return
	}
	first, last := readings[0], readings[len(readings)-1]
	if c.First == nil || !c.begins() && (first.Begins || seq < c.First.Seq) {
		c.First = &register{seq, first.Wh}
	}
	if first.Begins { // the last event may repeat it
		c.First.Seq, c.Whole = -1, true
		if ms := first.Time.UnixMilli(); ms > 0 {
			c.Began = min(c.Began, uint64(ms))
		}
	}
	if c.Last == nil || seq > c.Last.Seq {
		c.Last = &register{seq, last.Wh}
	}
}

// begins says that the station itself calls First the beginning.
func (c *charge) begins() bool { return c.First.Seq < 0 }

// show takes a token. A driver may try another one until one is accepted.
func (c *charge) show(token string, seq int32, at uint64) {
	switch {
	case token == c.Token && seq >= c.TokenSeq:
	case token == c.Token:
		c.TokenSeq, c.Shown = seq, at
	case !c.bound() && seq >= c.TokenSeq:
		c.Token, c.TokenSeq, c.Shown, c.Status = token, seq, at, ""
	}
}

// start is what the ledger is told of the beginning. Time before the driver has shown the token is free.
func (c *charge) start() *market.SessionStart {
	p := &market.SessionStart{Session: market.ID(c.Session), MeterWh: c.First.Wh, Time: c.Began}
	if !c.Over || c.Shown < c.Ended {
		p.Time = max(c.Began, c.Shown)
	}
	return p
}

// spent says whether the charge costs more by a time than the driver has locked.
func (c *charge) spent(at time.Time) bool {
	if c.First == nil || c.Last == nil {
		return false
	}
	from, t := c.start(), market.Tariff(c.Tariff)
	return t.Price(max(c.Last.Wh, from.MeterWh)-from.MeterWh, max(uint64(at.UnixMilli()), from.Time)-from.Time) > c.Locked
}

// stop makes the record, and what the ledger is told of the end. It would refuse a register or a clock that has gone back and more time
// than longest, and then nothing would be paid: these are brought within bounds, and the record has what the station said.
func (c *charge) stop(s *session, longest uint64) (*market.SessionStop, error) {
	wh := s.StartWh
	if c.Last != nil {
		wh = c.Last.Wh
	}
	record, err := json.Marshal(object{
		"station": s.Station, "session": s.Session, "transactionId": c.Transaction, "evseId": c.Connector, "offline": c.Offline,
		"startWh": s.StartWh, "stopWh": wh, "startTime": s.StartTime, "stopTime": c.Ended,
	})
	c.Record = string(record)
	return &market.SessionStop{
		Session: market.ID(c.Session), MeterWh: max(wh, s.StartWh), Time: s.StartTime + min(max(c.Ended, s.StartTime)-s.StartTime, longest),
		RecordHash: sha256.Sum256(record),
	}, err
}
