// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/ocpp"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// chargesKept bounds the transactions that are remembered. Then the oldest is forgotten that the ledger needs nothing of; if there is none,
	// the station has to keep its event.
	chargesKept = 256
	// lookFor is how long a station waits for the portal to say whether a token has a reservation.
	lookFor = 5 * time.Second
	// retry is the time between two looks at the charges that are not done, if the station says nothing.
	retry = 10 * time.Second
	// lastCall is how long before a reservation ends a charge is started whose first event has not arrived, in ms.
	lastCall = 60_000
)

// bridge is a Charger that runs. What the station says is on the disk before it gets the answer, and goes to the ledger from there.
type bridge struct {
	*Charger
	*visit
	log      *slog.Logger
	sender   *client.Account
	endpoint *ocpp.Endpoint
	// news wakes report, and usage wakes enforce.
	news, usage chan struct{}
	// lookups is a semaphore for the token lookups of remote starts.
	lookups chan struct{}

	mu   sync.Mutex // for the book and its charges
	book *book[*charge]
}

// sessions returns those that have a connector of the station. In this order none is missed that starts meanwhile.
func (b *bridge) sessions(ctx context.Context) (list []session, _ error) {
	for _, state := range []string{reserved, active} {
		if _, err := all(ctx, b.client, fmt.Sprintf("/v1/devices/%x/sessions?limit=500&state=%s", b.ID(), state), func(s session) { list = append(list, s) }); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// token is that of a session. A driver whose key makes none has the empty one, which opens nothing.
func (b *bridge) token(ctx context.Context, s *session) (string, error) {
	driver, err := b.account(ctx, s.Driver)
	if err != nil {
		return "", err
	}
	text, _ := token(b.Key, driver.Key, s.Session)
	return text, nil
}

// reservation returns the session of a token.
func (b *bridge) reservation(ctx context.Context, shown string) (session, ocpp.Status) {
	ctx, cancel := context.WithTimeout(ctx, lookFor)
	defer cancel()
	list, err := b.sessions(ctx)
	for i := 0; err == nil && i < len(list); i++ {
		var want string
		if want, err = b.token(ctx, &list[i]); want != "" && subtle.ConstantTimeCompare([]byte(want), []byte(strings.ToLower(shown))) == 1 {
			if _, err = b.reporter(ctx, &list[i]); err == nil {
				return list[i], ocpp.Accepted
			}
		}
	}
	if errors.Is(err, errSold) {
		b.log.Error("rejected a driver whose session cannot be billed", "error", err)
		return session{}, ocpp.Blocked
	}
	if err != nil {
		b.log.Warn("cannot fetch reservations from the portal", "error", err)
		return session{}, ocpp.Unknown
	}
	return session{}, ocpp.Invalid
}

var errSold = errors.New("the station was sold")

// reporter returns an account that may report a session: the owner at the time of the reservation, or the station's own.
func (b *bridge) reporter(ctx context.Context, s *session) (*client.Account, error) {
	if b.Owner == nil || b.sender.Number == s.Operator {
		return b.sender, nil
	}
	err := ask(ctx, b.client, fmt.Sprintf("/v1/accounts?key=%x", auth.RealApp().Public(b.Key)), new(struct{}))
	if absent(err) {
		err = fmt.Errorf("%w, and account %d cannot report a session that pays account %d: open an account for the "+
			"station's key, or pass the buyer's key as --owner for new sessions", errSold, b.sender.Number, s.Operator)
	}
	if err != nil {
		return nil, err
	}
	return b.client.Account(ctx, b.Key)
}

// Authorize implements ocpp.Biller.
func (b *bridge) Authorize(ctx context.Context, shown string) ocpp.Status {
	_, status := b.reservation(ctx, shown)
	return status
}

// Transaction implements ocpp.Biller.
func (b *bridge) Transaction(ctx context.Context, e *ocpp.TransactionEvent) (ocpp.Status, error) {
	c, err := b.keep(e)
	if err != nil {
		return "", err
	}
	err = b.bind(ctx, c)
	for _, wake := range []chan struct{}{b.news, b.usage} {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case c.unfunded(e.Timestamp):
		return ocpp.NoCredit, err
	case e.Token == nil && (c.Status == ocpp.Accepted || c.Status == ""):
		return "", err
	case e.Token != nil && (c.Token == "" || !strings.EqualFold(e.Token.Token, c.Token)):
		return ocpp.Invalid, err
	case c.Status == "":
		return ocpp.Unknown, err
	}
	return c.Status, err
}

// keep writes an event down.
func (b *bridge) keep(e *ocpp.TransactionEvent) (*charge, error) {
	readings, err := e.Readings()
	if err != nil {
		b.log.Warn("ignoring a meter reading from the station", "transaction", e.Transaction.ID, "reason", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.IndexFunc(b.book.list, func(c *charge) bool { return c.Transaction == e.Transaction.ID })
	if i < 0 {
		if err := b.makeRoom(); err != nil {
			return nil, err
		}
		i, b.book.list = len(b.book.list), append(b.book.list, &charge{Transaction: e.Transaction.ID})
	}
	c := b.book.list[i]
	before := *c
	c.take(e, readings)
	if c.Latest != before.Latest {
		c.Received = uint64(time.Now().UnixMilli())
	}
	// A register is due when the EVSE becomes known, and at the end.
	metered := slices.ContainsFunc(readings, func(r ocpp.Reading) bool { return r.Location == c.Location })
	if !metered && (c.First == nil && c.Connector != before.Connector || c.Over != before.Over && c.Connector != 0) {
		b.log.Warn("the station sent no usable meter value, so energy may go unbilled: add "+
			"Energy.Active.Import.Register to TxStartedMeasurands, TxUpdatedMeasurands and TxEndedMeasurands of its "+
			"SampledDataCtrlr", "transaction", c.Transaction, "event", e.Type)
	}
	return c, b.book.write()
}

func (b *bridge) makeRoom() error {
	if len(b.book.list) < chargesKept {
		return nil
	}
	i := slices.IndexFunc(b.book.list, func(c *charge) bool { return c.Done || !c.bound() && (c.Token == "" || c.Status != "") })
	if i < 0 {
		return fmt.Errorf("%d charging sessions are waiting to be submitted to the ledger", len(b.book.list))
	}
	b.book.list = slices.Delete(b.book.list, i, i+1)
	return nil
}

// bind finds the session of a charge, unless its token was looked up before.
func (b *bridge) bind(ctx context.Context, c *charge) error {
	before := b.copyOf(c)
	if before.Token == "" || before.Status != "" {
		return nil
	}
	s, status := b.reservation(ctx, before.Token)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case status == ocpp.Unknown || c.Token != before.Token || c.Status != "":
		return nil
	case status != ocpp.Accepted || c.Connector == 0: // the cable may come after the token
	case c.Connector != int(s.Connector):
		status = ocpp.NotAtThisLocation
	case b.inUse(s.Session):
		status = ocpp.ConcurrentTx
	default:
		for _, earlier := range b.book.list {
			earlier.Done = earlier.Done || earlier.Session == s.Session
		}
		c.Session, c.Tariff, c.Locked = s.Session, s.Tariff, s.MaxCost
	}
	if c.Status = status; status != ocpp.Accepted {
		b.log.Warn("a car is charging without a reservation and will not be billed", "transaction", c.Transaction, "status", status, "offline", c.Offline)
	}
	return b.book.write()
}

// inUse reports whether a transaction has used a reservation. The caller holds b.mu.
func (b *bridge) inUse(session id) bool {
	return slices.ContainsFunc(b.book.list, func(c *charge) bool { return c.Session == session && !c.abandoned() })
}

func (b *bridge) copyOf(c *charge) charge {
	b.mu.Lock()
	defer b.mu.Unlock()
	return *c
}

// report tells the ledger of starts and stops until ctx ends.
func (b *bridge) report(ctx context.Context) error {
	for {
		b.mu.Lock()
		list := slices.Clone(b.book.list)
		b.mu.Unlock()
		for _, c := range list {
			err := b.bind(ctx, c)
			if err == nil {
				err = b.settle(ctx, c)
			}
			if err != nil && ctx.Err() == nil {
				b.log.Warn("cannot record a charging session in the ledger yet; retrying", "transaction", c.Transaction, "error", err)
			}
		}
		select {
		case <-b.news:
		case <-time.After(retry):
		case <-ctx.Done():
			return nil
		}
	}
}

// settle sends what the ledger lacks of a charge. It goes by what the ledger has, so nothing is lost or sent twice after a crash.
func (b *bridge) settle(ctx context.Context, c *charge) error {
	for {
		x := b.copyOf(c)
		if x.Done || !x.bound() {
			return nil
		}
		s, err := b.session(ctx, market.ID(x.Session))
		if err != nil && !absent(err) {
			return err
		}
		if !s.occupies() {
			return b.finish(c, s.State != expired && err == nil, "the session expired before a meter reading was submitted")
		}
		p, err := b.next(ctx, c, &s)
		if p == nil || err != nil {
			return err
		}
		sender, err := b.reporter(ctx, &s)
		if err != nil {
			return err
		}
		if _, err = sender.Send(ctx, p); refused(err, market.ErrRole, market.ErrMeter) {
			return b.finish(c, false, err.Error())
		}
		if err != nil {
			return err
		}
	}
}

// next returns the start or the stop of a session, or nil if there is still time to wait for the station.
func (b *bridge) next(ctx context.Context, c *charge, s *session) (market.Payload, error) {
	var now status
	if err := ask(ctx, b.client, "/v1/status", &now); err != nil {
		return nil, err
	}
	left := s.Due - min(s.Due, now.Time)
	if s.State == reserved {
		return b.nextStart(c, left)
	}
	longest, err := param(ctx, b.client, market.SessionMS)
	if err != nil {
		return nil, err
	}
	window, err := param(ctx, b.client, market.EVDispute)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	// An offline station gets most of the dispute window. The last quarter allows for an outage of this process.
	if c.Done || !c.Over && left > max(window/4, min(lastCall, longest/2)) {
		return nil, nil
	}
	if !c.Over {
		b.log.Warn("the session is about to expire; billing the last known reading", "transaction", c.Transaction)
	}
	p, err := c.stop(s, longest)
	if err != nil {
		return nil, err
	}
	return p, b.book.write()
}

// nextStart returns the start of a session whose reservation has left ms to run, or nil. It does not insist on a
// reading, because some stations send both registers in the last event, long after the reservation.
func (b *bridge) nextStart(c *charge, left uint64) (market.Payload, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	ready := c.Whole && (c.First != nil || c.Flowing)
	if c.abandoned() || !ready && left > lastCall {
		return nil, nil
	}
	if c.First == nil {
		c.Unmetered = true
		return c.start(), b.book.write()
	}
	return c.start(), nil
}

// finish says that the ledger needs nothing more of a charge, and why if it is not paid.
func (b *bridge) finish(c *charge, paid bool, why string) error {
	if x := b.copyOf(c); !paid {
		b.log.Warn("a charging session is unpaid", "transaction", x.Transaction, "reason", why)
	} else if x.Record != "" && b.Stopped != nil {
		b.Stopped(x.Record)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	c.Done = true
	return b.book.write()
}
