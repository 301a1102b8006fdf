// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/subtle"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/ocpp"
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
	log    *slog.Logger
	sender *client.Account
	news   chan struct{}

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
			return list[i], ocpp.Accepted
		}
	}
	if err != nil {
		b.log.Warn("cannot fetch reservations from the portal", "error", err)
		return session{}, ocpp.Unknown
	}
	return session{}, ocpp.Invalid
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
	select {
	case b.news <- struct{}{}:
	default:
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case c.bound() && !c.Over && c.spent(e.Timestamp):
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
	b.book.list[i].take(e, readings)
	return b.book.list[i], b.book.write()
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
	case slices.ContainsFunc(b.book.list, func(other *charge) bool { return other.Session == s.Session }):
		status = ocpp.ConcurrentTx
	default:
		c.Session, c.Tariff, c.Locked = s.Session, s.Tariff, s.MaxCost
	}
	if c.Status = status; status != ocpp.Accepted {
		b.log.Warn("a car is charging without a reservation and will not be billed", "transaction", c.Transaction, "status", status, "offline", c.Offline)
	}
	return b.book.write()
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
			return b.finish(c, s.State != expired && err == nil, "the session has ended before the station reported")
		}
		p, err := b.next(ctx, c, &s)
		if p == nil || err != nil {
			return err
		}
		if _, err = b.sender.Send(ctx, p); refused(err, market.ErrRole, market.ErrMeter) {
			return b.finish(c, false, err.Error())
		}
		if err != nil {
			return err
		}
	}
}

// next returns the start or the stop of a session, or nil if the station has not said enough.
func (b *bridge) next(ctx context.Context, c *charge, s *session) (market.Payload, error) {
	x := b.copyOf(c)
	if s.State == reserved {
		now, err := b.now(ctx)
		if err != nil || x.First == nil || !x.Whole && now+lastCall < s.Due {
			return nil, err
		}
		return x.start(), nil
	}
	if !x.Over {
		return nil, nil
	}
	longest, err := param(ctx, b.client, market.SessionMS)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	p, err := c.stop(s, longest)
	if err != nil {
		return nil, err
	}
	return p, b.book.write()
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
