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
	// maxStoredCharges bounds the stored charging transactions. At the limit, the oldest charge that needs no further
	// ledger transaction is evicted. If none qualifies, the event is rejected and the station must keep it.
	maxStoredCharges = 256
	// tokenLookupTimeout is how long a station waits while the bridge asks the portal for the reservation that belongs to
	// a driver's token.
	tokenLookupTimeout = 5 * time.Second
	// chargeRetryInterval is how often unfinished charges are rechecked while the station sends no events.
	chargeRetryInterval = 10 * time.Second
	// expiryMarginMS limits the wait for the station's first event. When only this much time is left until the
	// reservation expires, the bridge starts the session in the ledger without that event.
	expiryMarginMS = 60_000
)

// bridge is the state of a running Charger. It stores each event of the station on disk before it responds, and submits
// ledger transactions from the stored state.
type bridge struct {
	*Charger
	*portalSession
	log      *slog.Logger
	sender   *client.Account
	endpoint *ocpp.Endpoint
	// wakeReportLoop and wakeStopUnpaidLoop signal a new event to the loops in bridge.reportLoop and
	// bridge.stopUnpaidCharges.
	wakeReportLoop, wakeStopUnpaidLoop chan struct{}
	// lookupSemaphore is a semaphore for the token lookups of remote starts.
	lookupSemaphore chan struct{}

	mu      sync.Mutex // guards charges and its elements
	charges *persistentList[*charge]
}

// fetchOccupyingSessions returns the sessions that occupy a connector of the station. It lists reserved sessions before
// active ones, so that it cannot miss a session that starts in between.
func (b *bridge) fetchOccupyingSessions(ctx context.Context) (list []session, _ error) {
	for _, state := range []string{sessionReserved, sessionActive} {
		if _, err := forEachItem(ctx, b.client, fmt.Sprintf("/v1/devices/%x/sessions?limit=500&state=%s", b.ID(), state), func(s session) { list = append(list, s) }); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// driverToken returns the token that a session's driver must present at the station. If no token can be derived from
// the driver's key, it returns the empty string, which is never accepted.
func (b *bridge) driverToken(ctx context.Context, s *session) (string, error) {
	driver, err := b.fetchAccount(ctx, s.Driver)
	if err != nil {
		return "", err
	}
	text, _ := deriveToken(b.Key, driver.Key, s.Session)
	return text, nil
}

// findReservation returns the reserved session that a driver's token belongs to, and the token's OCPP status.
func (b *bridge) findReservation(ctx context.Context, shown string) (session, ocpp.Status) {
	ctx, cancel := context.WithTimeout(ctx, tokenLookupTimeout)
	defer cancel()
	list, err := b.fetchOccupyingSessions(ctx)
	for i := 0; err == nil && i < len(list); i++ {
		var want string
		if want, err = b.driverToken(ctx, &list[i]); want != "" && subtle.ConstantTimeCompare([]byte(want), []byte(strings.ToLower(shown))) == 1 {
			if _, err = b.reportingAccount(ctx, &list[i]); err == nil {
				return list[i], ocpp.Accepted
			}
		}
	}
	if errors.Is(err, errStationSold) {
		b.log.Error("rejected a driver whose session cannot be billed", "error", err)
		return session{}, ocpp.Blocked
	}
	if err != nil {
		b.log.Warn("cannot fetch reservations from the portal", "error", err)
		return session{}, ocpp.Unknown
	}
	return session{}, ocpp.Invalid
}

var errStationSold = errors.New("the station was sold")

// reportingAccount returns an account that may report a session. That is either the station's own account, or the
// account that owned the station at the time of the reservation.
func (b *bridge) reportingAccount(ctx context.Context, s *session) (*client.Account, error) {
	if b.Owner == nil || b.sender.Number == s.Operator {
		return b.sender, nil
	}
	err := getWithRetry(ctx, b.client, fmt.Sprintf("/v1/accounts?key=%x", auth.RealApp().Public(b.Key)), new(struct{}))
	if isNotFound(err) {
		err = fmt.Errorf("%w, and account %d cannot report a session that pays account %d: open an account for the "+
			"station's key, or pass the buyer's key as --owner for new sessions", errStationSold, b.sender.Number, s.Operator)
	}
	if err != nil {
		return nil, err
	}
	return b.client.Account(ctx, b.Key)
}

// Authorize implements ocpp.Biller.
func (b *bridge) Authorize(ctx context.Context, shown string) ocpp.Status {
	_, status := b.findReservation(ctx, shown)
	return status
}

// Transaction implements ocpp.Biller.
func (b *bridge) Transaction(ctx context.Context, e *ocpp.TransactionEvent) (ocpp.Status, error) {
	c, err := b.storeEvent(e)
	if err != nil {
		return "", err
	}
	err = b.bindToSession(ctx, c)
	for _, wake := range []chan struct{}{b.wakeReportLoop, b.wakeStopUnpaidLoop} {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case c.isUnfunded(e.Timestamp):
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

// storeEvent applies an event to its charge and writes the charge to disk.
func (b *bridge) storeEvent(e *ocpp.TransactionEvent) (*charge, error) {
	readings, err := e.Readings()
	if err != nil {
		b.log.Warn("ignoring a meter reading from the station", "transaction", e.Transaction.ID, "reason", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.IndexFunc(b.charges.list, func(c *charge) bool { return c.Transaction == e.Transaction.ID })
	if i < 0 {
		if err := b.evictIfFull(); err != nil {
			return nil, err
		}
		i, b.charges.list = len(b.charges.list), append(b.charges.list, &charge{Transaction: e.Transaction.ID})
	}
	c := b.charges.list[i]
	before := *c
	c.applyEvent(e, readings)
	if c.Latest != before.Latest {
		c.Received = uint64(time.Now().UnixMilli())
	}
	// A meter reading is expected in the event that first names the EVSE, and in the last event.
	metered := slices.ContainsFunc(readings, func(r ocpp.Reading) bool { return r.Location == c.Location })
	if !metered && (c.First == nil && c.Connector != before.Connector || c.Over != before.Over && c.Connector != 0) {
		b.log.Warn("the station sent no usable meter value, so energy may go unbilled: add "+
			"Energy.Active.Import.Register to TxStartedMeasurands, TxUpdatedMeasurands and TxEndedMeasurands of its "+
			"SampledDataCtrlr", "transaction", c.Transaction, "event", e.Type)
	}
	return c, b.charges.write()
}

func (b *bridge) evictIfFull() error {
	if len(b.charges.list) < maxStoredCharges {
		return nil
	}
	i := slices.IndexFunc(b.charges.list, func(c *charge) bool {
		return c.Done || !c.hasSession() && (c.Token == "" || c.Status != "")
	})
	if i < 0 {
		return fmt.Errorf("%d charging sessions are waiting to be submitted to the ledger", len(b.charges.list))
	}
	b.charges.list = slices.Delete(b.charges.list, i, i+1)
	return nil
}

// bindToSession links a charge to the session that was reserved for the charge's token. It does nothing if the token
// has already been looked up.
func (b *bridge) bindToSession(ctx context.Context, c *charge) error {
	before := b.copyOf(c)
	if before.Token == "" || before.Status != "" {
		return nil
	}
	s, status := b.findReservation(ctx, before.Token)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case status == ocpp.Unknown || c.Token != before.Token || c.Status != "":
		return nil
	case status != ocpp.Accepted || c.Connector == 0: // the cable may be plugged in after the token is presented
	case c.Connector != int(s.Connector):
		status = ocpp.NotAtThisLocation
	case b.isReservationUsed(s.Session):
		status = ocpp.ConcurrentTx
	default:
		for _, earlier := range b.charges.list {
			earlier.Done = earlier.Done || earlier.Session == s.Session
		}
		c.Session, c.Tariff, c.Locked = s.Session, s.Tariff, s.MaxCost
	}
	if c.Status = status; status != ocpp.Accepted {
		b.log.Warn("a car is charging without a reservation and will not be billed", "transaction", c.Transaction, "status", status, "offline", c.Offline)
	}
	return b.charges.write()
}

// isReservationUsed reports whether one of the station's charges (OCPP transactions) has used a reservation. The caller
// holds b.mu.
func (b *bridge) isReservationUsed(session id) bool {
	return slices.ContainsFunc(b.charges.list, func(c *charge) bool { return c.Session == session && !c.isAbandoned() })
}

func (b *bridge) copyOf(c *charge) charge {
	b.mu.Lock()
	defer b.mu.Unlock()
	return *c
}

// reportLoop submits session starts and stops to the ledger until ctx ends.
func (b *bridge) reportLoop(ctx context.Context) error {
	for {
		b.mu.Lock()
		list := slices.Clone(b.charges.list)
		b.mu.Unlock()
		for _, c := range list {
			err := b.bindToSession(ctx, c)
			if err == nil {
				err = b.syncToLedger(ctx, c)
			}
			if err != nil && ctx.Err() == nil {
				b.log.Warn("cannot record a charging session in the ledger yet; retrying", "transaction", c.Transaction, "error", err)
			}
		}
		select {
		case <-b.wakeReportLoop:
		case <-time.After(chargeRetryInterval):
		case <-ctx.Done():
			return nil
		}
	}
}

// syncToLedger submits the ledger transactions that a charge still needs. It derives them from the session's state in
// the ledger, so no transaction is lost or sent twice after a crash.
func (b *bridge) syncToLedger(ctx context.Context, c *charge) error {
	for {
		x := b.copyOf(c)
		if x.Done || !x.hasSession() {
			return nil
		}
		s, err := b.fetchChargingSession(ctx, market.ID(x.Session))
		if err != nil && !isNotFound(err) {
			return err
		}
		if !s.occupiesConnector() {
			return b.finish(c, s.State != sessionExpired && err == nil, "the session expired before a meter reading was submitted")
		}
		p, err := b.nextTransaction(ctx, c, &s)
		if p == nil || err != nil {
			return err
		}
		sender, err := b.reportingAccount(ctx, &s)
		if err != nil {
			return err
		}
		if _, err = sender.Send(ctx, p); rejectedWith(err, market.ErrRole, market.ErrMeter) {
			return b.finish(c, false, err.Error())
		}
		if err != nil {
			return err
		}
	}
}

// nextTransaction returns the transaction that starts or stops a session. It returns nil if there is still time to wait
// for the station's events.
func (b *bridge) nextTransaction(ctx context.Context, c *charge, s *session) (market.Payload, error) {
	var now status
	if err := getWithRetry(ctx, b.client, "/v1/status", &now); err != nil {
		return nil, err
	}
	left := s.Due - min(s.Due, now.Time)
	if s.State == sessionReserved {
		return b.buildStartIfDue(c, left)
	}
	longest, err := fetchParam(ctx, b.client, market.SessionMS)
	if err != nil {
		return nil, err
	}
	window, err := fetchParam(ctx, b.client, market.EVDispute)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	// Wait for an offline station during the first three quarters of the dispute window. The last quarter is a safety
	// margin, in case this process has an outage.
	if c.Done || !c.Over && left > max(window/4, min(expiryMarginMS, longest/2)) {
		return nil, nil
	}
	if !c.Over {
		b.log.Warn("the session is about to expire; billing the last known reading", "transaction", c.Transaction)
	}
	p, err := c.buildStop(s, longest)
	if err != nil {
		return nil, err
	}
	return p, b.charges.write()
}

// buildStartIfDue returns the transaction that starts the charging session, or nil if it is too early to send it. The
// last parameter is the time until the reservation expires, in ms.
//
// The start may be sent without a meter reading. Some stations report the initial reading only in their last event,
// long after the reservation has expired.
func (b *bridge) buildStartIfDue(c *charge, left uint64) (market.Payload, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	ready := c.Whole && (c.First != nil || c.Flowing)
	if c.isAbandoned() || !ready && left > expiryMarginMS {
		return nil, nil
	}
	if c.First == nil {
		c.Unmetered = true
		return c.buildStart(), b.charges.write()
	}
	return c.buildStart(), nil
}

// finish marks a charging session as done, so that no further ledger transaction is sent for it. If the session is
// unpaid, finish logs the reason.
func (b *bridge) finish(c *charge, paid bool, why string) error {
	if x := b.copyOf(c); !paid {
		b.log.Warn("a charging session is unpaid", "transaction", x.Transaction, "reason", why)
	} else if x.Record != "" && b.Stopped != nil {
		b.Stopped(x.Record)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	c.Done = true
	return b.charges.write()
}
