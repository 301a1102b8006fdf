// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/internal/direct"
)

const (
	maxRetryDuration = 30 * time.Second
	retryPause       = 200 * time.Millisecond
	// maxPaymentAttempts bounds how often a call is sent. It allows for three refusals: one for an outdated price, one
	// for an outdated channel total, and one for an outdated channel.
	maxPaymentAttempts = 4
	// maxProbeBytes is the size of the largest body that is sent to learn a route's price. Before a larger body, the payer
	// fetches the terms.
	maxProbeBytes = 4 << 10
)

var errLongReply = fmt.Errorf("the device's reply exceeds the limit of %d bytes", direct.MaxReply)

// call holds the state of one invocation of Transport.RoundTrip.
type call struct {
	*device
	originalRequest, request *http.Request
	body                     []byte
	activeLink               *direct.Link
	// firstSentAt is the start time of the first attempt that got no response. It is zero until such a failure.
	firstSentAt time.Time
	// gotConnection is true if the last attempt got a connection. Otherwise that attempt sent nothing.
	gotConnection bool
	// holdsChannelLock is true while the call holds the lock of the payment channel.
	holdsChannelLock bool
	// amountAtRisk is this call's copy of channel.amountAtRisk. Another call may overwrite the original once the channel
	// is unlocked.
	amountAtRisk uint64
	maxPrice     uint64
}

func newCall(d *device, r *http.Request, body []byte) (*call, error) {
	c := &call{device: d, originalRequest: r, request: r.Clone(r.Context()), body: body, maxPrice: math.MaxUint64}
	out := c.request
	out.Method, out.URL.Scheme, out.URL.Path = cmp.Or(r.Method, http.MethodGet), "https", cmp.Or(r.URL.Path, "/")
	out.Header, out.Host, out.TransferEncoding, out.Trailer = make(http.Header), "", nil, nil
	for name, values := range r.Header {
		for _, value := range values {
			if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
				return nil, fmt.Errorf("%w: %q is not a valid header", fs.ErrInvalid, name)
			}
			switch canonical := http.CanonicalHeaderKey(name); {
			case canonical == MaxPriceHeader:
				price, err := strconv.ParseUint(value, 10, 64)
				if err != nil {
					return nil, fmt.Errorf("%w: %s: %q is not a valid number of tokens", fs.ErrInvalid, canonical, value)
				}
				c.maxPrice = min(c.maxPrice, price)
			case !strings.HasPrefix(canonical, direct.HeaderPrefix):
				out.Header.Add(name, value)
			}
		}
	}
	if out.Header.Get(direct.KeyHeader) == "" {
		out.Header.Set(direct.KeyHeader, rand.Text())
	}
	if r.Response != nil {
		return c, c.followRedirect(r.Response)
	}
	return c, nil
}

func (c *call) run(ctx context.Context) (response *http.Response, err error) {
	defer func() {
		if c.holdsChannelLock {
			c.channel.unlock()
		}
	}()
	if c.activeLink, err = c.connect(ctx, false); err != nil {
		return nil, err
	}
	response, err = c.negotiatePayment(ctx)
	if errors.Is(err, direct.ErrUnreachable) && c.firstSentAt.IsZero() { // the device may have a new key or address
		if link, failure := c.connect(ctx, true); failure != nil {
			return nil, failure
		} else if link != c.activeLink {
			c.activeLink = link
			response, err = c.negotiatePayment(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	var price uint64
	if c.request.Header.Get(direct.PromiseHeader) != "" {
		price = c.recordCost(ctx, response)
	}
	response.Request = c.requestForResponse(response)
	response.Header.Set(PriceHeader, strconv.FormatUint(price, 10))
	response.Header.Set(MakerHeader, strconv.FormatUint(c.activeLink.Maker, 10))
	response.Header.Set(OwnerHeader, strconv.FormatUint(c.activeLink.Owner, 10))
	response.Header.Set(ViaHeader, c.activeLink.Via())
	return response, nil
}

// negotiatePayment sends the request until the device accepts its payment. The first call to a device carries no
// payment, and the device responds with status 402 and its prices.
//
// If the payment cannot be made, the request is still sent once without payment. This can help for two reasons: the
// price may have changed, and the device may return the stored response of an earlier attempt.
func (c *call) negotiatePayment(ctx context.Context) (*http.Response, error) {
	if len(c.body) > maxProbeBytes && c.terms.Load() == nil {
		// After any other error, the refusal of the request supplies the terms.
		if err := c.fetchTerms(ctx); errors.Is(err, direct.ErrUnreachable) {
			return nil, err
		}
	}
	for offers := 1; ; offers++ {
		route := c.routeOf(c.request)
		offerErr := c.attachPayment(ctx, route)
		if errors.Is(offerErr, direct.ErrUnreachable) || offerErr != nil && offers > 1 {
			return nil, offerErr
		}
		response, body, err := c.send(ctx)
		if err != nil {
			return nil, err
		}
		code := response.Header.Get(RefusalHeader)
		if code != direct.PaymentRequired.Code && code != direct.ChannelClosed.Code || offers == maxPaymentAttempts {
			return response, nil
		}
		response.Body.Close()
		if err := c.updateTerms(ctx, body); err != nil {
			return nil, err
		}
		if offerErr != nil && c.routeOf(c.request) == route {
			return nil, offerErr
		}
		if offers > 1 && code == direct.PaymentRequired.Code { // the device may have failed to read a new deposit
			if err := waitBeforeRetry(ctx); err != nil {
				return nil, err
			}
		}
	}
}

// updateTerms stores the device's terms, which it takes from the body of a refusal. The response to a HEAD request has
// no body, so the terms are then fetched separately.
func (c *call) updateTerms(ctx context.Context, body []byte) error {
	if c.request.Method == http.MethodHead {
		return c.fetchTerms(ctx)
	}
	var refusal direct.Refusal
	if json.Unmarshal(body, &refusal) != nil {
		return nil
	}
	return c.storeTerms(refusal.Terms)
}

// attachPayment signs a promise for the route's price and adds it to the request's headers.
func (c *call) attachPayment(ctx context.Context, route direct.Route) error {
	c.request.Header.Del(direct.PromiseHeader)
	if route.Price == 0 {
		return nil
	}
	if route.Price > c.maxPrice {
		return fmt.Errorf("%w: the call would cost %d, and its maximum price is %d", ErrLimit, route.Price, c.maxPrice)
	}
	if !c.holdsChannelLock {
		if err := c.channel.lock(ctx); err != nil {
			return err
		}
		c.holdsChannelLock, c.channel.amountAtRisk, c.channel.maxPrice = true, c.amountAtRisk, c.maxPrice
	}
	p, err := c.channel.signPromise(ctx, Payment{
		Route: fmt.Sprintf("%.200s", route.Path), Amount: route.Price,
		Call: fmt.Sprintf("%s %.200s", c.request.Method, c.request.URL.EscapedPath()),
	})
	if c.amountAtRisk = c.channel.amountAtRisk; err == nil {
		c.request.Header.Set(direct.PromiseHeader, direct.FormatPromise(p))
		c.request.Header.Set(direct.PriceHeader, strconv.FormatUint(route.Price, 10))
	}
	return err
}

// send sends the request, and resends it unchanged if the connection breaks. body is nil for a streamed response.
func (c *call) send(ctx context.Context) (response *http.Response, body []byte, err error) {
	for broken := (time.Time{}); ; {
		if ctx.Err() != nil && c.firstSentAt.IsZero() {
			return nil, nil, context.Cause(ctx)
		}
		start := time.Now()
		response, body, err = c.attempt(ctx)
		unsent := c.firstSentAt.IsZero() && (!c.gotConnection || errors.Is(err, direct.ErrUnreachable))
		if err == nil || unsent || errors.Is(err, errLongReply) {
			return response, body, err
		}
		c.firstSentAt, broken = cmp.Or(c.firstSentAt, start), cmp.Or(broken, time.Now())
		if time.Since(broken) > maxRetryDuration || waitBeforeRetry(ctx) != nil {
			return nil, nil, fmt.Errorf("the outcome is unknown; repeat the call with the header \"%s: %s\": %w",
				direct.KeyHeader, c.request.Header.Get(direct.KeyHeader), cmp.Or(context.Cause(ctx), err))
		}
	}
}

func waitBeforeRetry(ctx context.Context) error {
	return ctxtime.Sleep(ctx, retryPause)
}

// bufferedBody is a body that has arrived completely.
type bufferedBody struct{ *bytes.Reader }

// Close implements io.Closer.
func (bufferedBody) Close() error { return nil }

// cancelingBody releases the context of a streamed response.
type cancelingBody struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

// Close implements io.Closer.
func (b cancelingBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}

func (c *call) attempt(ctx context.Context) (response *http.Response, body []byte, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer time.AfterFunc(exchangeTimeout, func() { cancel(errSlowDevice) }).Stop()
	c.gotConnection = false
	r := c.request.Clone(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { c.gotConnection = true },
	}))
	if !c.firstSentAt.IsZero() {
		r.Header.Set(direct.RetryHeader, strconv.FormatInt(time.Since(c.firstSentAt).Milliseconds(), 10))
	}
	direct.SetBodyOnce(r, c.body)
	if response, err = c.activeLink.RoundTrip(r); err != nil {
		cancel(nil)
		return nil, nil, err
	}
	if isStreamed(response) {
		response.Body = cancelingBody{response.Body, cancel}
		return response, nil, nil
	}
	defer cancel(nil)
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, direct.MaxReply+1))
	if len(body) > direct.MaxReply {
		return nil, nil, errLongReply
	}
	response.Body = bufferedBody{bytes.NewReader(body)}
	return response, body, err
}

// isStreamed reports whether a response is long or of unknown length, and neither a refusal nor a replay. Those two
// have no price.
func isStreamed(response *http.Response) bool {
	short := response.ContentLength >= 0 && response.ContentLength <= direct.MaxStored || response.Body == http.NoBody
	return !short && response.Header.Get(PriceHeader) != "" && response.Header.Get(RefusalHeader) == ""
}

// recordCost records the cost of the call, and returns that amount. For a streamed response, the channel stays locked
// until the body ends. If the cost cannot be recorded, the payment stays pending, and the next call asks the device
// whether that payment was charged.
func (c *call) recordCost(ctx context.Context, response *http.Response) uint64 {
	ch := &c.channel
	pending, total := ch.Value.Pending, ch.Value.Total
	_, whole := response.Body.(bufferedBody)
	switch price := response.Header.Get(direct.PriceHeader); {
	case price == "":
		ch.trySyncWithDevice(ctx)
	case price == "0":
		_ = ch.recordChargedTotal(total)
	case whole:
		_ = ch.recordChargedTotal(pending.Total)
		return pending.Amount
	default:
		c.holdsChannelLock, response.Body = false, &streamedBody{ReadCloser: response.Body, channel: ch, ctx: ctx}
		return pending.Amount
	}
	return ch.Value.Total - total
}

// streamedBody keeps the channel locked until the body ends, because the device charges for the call only then.
type streamedBody struct {
	io.ReadCloser
	ctx     context.Context
	channel *channel
	once    sync.Once
}

func (b *streamedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.end(errors.Is(err, io.EOF))
	}
	return n, err
}

func (b *streamedBody) Close() error {
	defer b.end(false)
	return b.ReadCloser.Close()
}

func (b *streamedBody) end(complete bool) {
	b.once.Do(func() {
		defer b.channel.unlock()
		if complete {
			_ = b.channel.recordChargedTotal(b.channel.Value.Pending.Total)
		} else {
			b.channel.trySyncWithDevice(b.ctx)
		}
	})
}
