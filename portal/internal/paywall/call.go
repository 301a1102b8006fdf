// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxRetryTransitTime is the longest time that a retried request is assumed to take from the caller to the device,
// including connection setup.
const maxRetryTransitTime = 15 * time.Second

// call holds the state of one HTTP request to the device. A retry is a separate call.
type call struct {
	*Server
	w         http.ResponseWriter
	r         *http.Request
	arrivedAt time.Time

	caller      callerIdentity
	route       direct.Route
	body        []byte
	reservation *reservation // nil unless the body is large
	paymentErr  error        // if set, the body was discarded, and entry.Request has the request's digest
	journal     *journal     // nil without an account or an idempotency key
	entry       journalEntry
	promise     market.Promise
}

// serve authorises and answers the call. It returns an error only if it has not begun a response.
func (c *call) serve() (err error) {
	if err := c.authorize(); err != nil {
		return err
	}
	defer c.freeBody()
	if err := c.readBody(); err != nil {
		return err
	}
	if err := c.rejectSmuggling(); err != nil {
		return err
	}
	// Authorize again, because a device may have been revoked or sold during the upload.
	if c.r.ContentLength != 0 && c.caller.Account != 0 {
		if err := c.authorize(); err != nil {
			return err
		}
	}
	return c.serveAtMostOnce()
}

func (c *call) serveAtMostOnce() (err error) {
	key := c.r.Header.Get(direct.KeyHeader)
	if key == "" || c.caller.Account == 0 {
		return c.admitAndExecute()
	}
	if c.journal, err = c.journals.acquire(c.caller.Account); err != nil {
		return err
	}
	defer c.journals.release(c.journal)
	c.entry.Key = digestOf(key, nil)
	if c.paymentErr == nil {
		c.entry.Request = digestOf(c.requestLine(), c.body)
	}
	unlock, err := c.journal.lockCall(c.r.Context(), c.entry.Key)
	if err != nil {
		return err
	}
	defer unlock()
	earlier, completeSince := c.journal.find(c.entry.Key)
	if earlier.Sequence != 0 {
		return c.replay(earlier)
	}
	if t := c.lastUnrecordedCallAt.Load(); t != nil && c.isPublic() && t.After(completeSince) {
		completeSince = *t
	}
	if ms, err := strconv.ParseUint(c.r.Header.Get(direct.RetryHeader), 10, 32); err == nil &&
		c.arrivedAt.Sub(completeSince) <= time.Duration(ms)*time.Millisecond+maxRetryTransitTime {
		return errOutcomeUnknown
	}
	return c.admitAndExecute()
}

func (c *call) requestLine() string { return c.r.Method + " " + c.r.URL.RequestURI() }

func digestOf(line string, body []byte) digest {
	h := sha256.New()
	fmt.Fprintln(h, line)
	h.Write(body)
	return digest(h.Sum(nil))
}

func (c *call) isPublic() bool { return c.route.Price == 0 && !c.route.Owner }

func (c *call) authorize() (err error) {
	if c.route, err = c.Terms.Routes.Match(c.r.Method, c.r.URL); err != nil {
		return err
	}
	c.caller, err = c.identifyCaller(c.r)
	switch retry := c.r.Header.Get(direct.RetryHeader) != ""; {
	case c.isPublic() && direct.Is(err, httpserver.Unavailable):
		if c.caller = (callerIdentity{}); retry { // an anonymous call has no journal
			return errOutcomeUnknown
		}
		c.lastUnrecordedCallAt.Store(new(time.Now()))
	case err != nil:
		return err
	case c.route.Owner && !c.caller.isOwner:
		return httpserver.Forbidden.With("%s is only for the device's owner", c.route.Path)
	case c.route.Price > 0 && c.caller.Account == 0:
		return c.paymentRequiredError()
	}
	return nil
}

func (c *call) paymentRequiredError() error {
	return direct.PaymentRequired.With(`a call of %s costs %d; pay with "edgebft portal call"`, c.route.Path, c.route.Price)
}

func outcomeUnknown(cause string) error {
	return httpserver.OutcomeUnknown.With(
		"%s; the upstream may or may not have executed the call, and nothing was charged", cause)
}

var errOutcomeUnknown = outcomeUnknown("an earlier attempt was interrupted")

func (c *call) replay(earlier journalEntry) error {
	switch {
	case earlier.Request != c.entry.Request:
		return direct.KeyReused.With("the %s belongs to a different request; use a new key", direct.KeyHeader)
	case earlier.Status == 0:
		return errOutcomeUnknown
	}
	header, body, ok := c.journal.readResponse(earlier, c.route.Price > 0)
	if !ok {
		return direct.ResponseLost.With("the call was already executed with status %d, and is not charged again; "+
			"the device stores only your last response, of up to %d bytes", earlier.Status, direct.MaxStored)
	}
	maps.Copy(c.w.Header(), header)
	c.w.Header().Set(direct.ReplayHeader, "true")
	extendWriteDeadline(c.w)
	c.w.WriteHeader(int(earlier.Status))
	_, _ = c.w.Write(body) // the caller can retry
	return nil
}

func (c *call) admitAndExecute() error {
	if c.paymentErr != nil {
		return c.paymentErr
	}
	abandoned, abandon := context.WithCancel(c.r.Context())
	defer abandon()
	if c.route.Price > 0 {
		release, err := c.admit(abandon)
		if err != nil {
			return err
		}
		defer release()
	}
	release, err := c.class().calls.acquire(abandoned, c.party(), 1, "calls")
	if err != nil {
		return err
	}
	defer release()
	if c.reservation != nil {
		if err := c.reservation.keep(); err != nil {
			return err
		}
	}
	return c.execute(abandoned)
}

// checkPayment returns an error if the call's promise would not be admitted now.
func (c *call) checkPayment() error {
	release, err := c.admit(func() {})
	if err == nil {
		release()
	}
	return err
}

func (c *call) verifyPromise() (err error) {
	text := c.r.Header.Get(direct.PromiseHeader)
	if text == "" || c.r.Header.Get(direct.PriceHeader) != strconv.FormatUint(c.route.Price, 10) {
		return c.paymentRequiredError()
	}
	if c.promise, err = direct.ParsePromise(text); err != nil {
		return httpserver.BadRequest.With("%s: %v", direct.PromiseHeader, err)
	}
	p, ctx := &c.promise, c.r.Context()
	channel, err := c.View.Channel(ctx, direct.ID(p.Channel), c.caller.key, p.Cum)
	if err != nil {
		return err
	}
	if !c.scheme.Verify(channel.PayerKey, market.PromiseMessage(channel.Chain, p.Channel, p.Cum), p.Sig[:]) {
		return httpserver.Forbidden.With("the promise is not signed with the key that opened the channel")
	}
	return nil
}

// admit verifies the payment promise, and locks the promise's channel until the returned function is called. It checks
// the channel's record twice. The check before locking keeps other accounts from blocking the channel. The check after
// locking detects changes that occurred during the wait.
func (c *call) admit(interrupt func()) (release func(), err error) {
	if err := c.verifyPromise(); err != nil {
		return nil, err
	}
	p, ctx := &c.promise, c.r.Context()
	held, release, err := c.Promises.Hold(ctx, p.Channel, interrupt)
	if err != nil {
		return nil, err
	}
	switch total := held.Largest.Cum; {
	case held.Closing:
		err = direct.ChannelClosed.With("the device is closing the channel; open a new one")
	case p.Cum <= total:
		err = direct.PaymentRequired.With("the promise of %d is stale: the channel has already paid %d", p.Cum, total)
	case p.Cum-total < c.route.Price:
		err = direct.PaymentRequired.With("the call costs %d, but the promise adds only %d", c.route.Price, p.Cum-total)
	default:
		if _, err = c.identifyCaller(c.r); err == nil {
			_, err = c.View.Channel(ctx, direct.ID(p.Channel), c.caller.key, p.Cum)
		}
	}
	if err != nil {
		release()
	}
	return release, err
}
