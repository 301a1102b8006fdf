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
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

const (
	retryTime  = 30 * time.Second
	retryPause = 200 * time.Millisecond
	// maxOffers bounds a call's payment attempts. It allows one refusal each for an outdated price, total and channel.
	maxOffers = 4
)

// call is one RoundTrip.
type call struct {
	*device
	original, request *http.Request
	body              []byte
	via               *direct.Link
	// sent is the start of the first attempt that has no response.
	sent time.Time
	// locked reports that the call holds the channel's lock.
	locked bool
	// risked is a copy of channel.risked, which another call may overwrite once the channel is unlocked.
	risked uint64
}

func newCall(d *device, r *http.Request, body []byte) (*call, error) {
	c := &call{device: d, original: r, request: r.Clone(r.Context()), body: body}
	out := c.request
	out.Method, out.URL.Scheme, out.URL.Path = cmp.Or(r.Method, http.MethodGet), "https", cmp.Or(r.URL.Path, "/")
	out.Header, out.Host, out.TransferEncoding, out.Trailer = make(http.Header), "", nil, nil
	for name, values := range r.Header {
		for _, value := range values {
			if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
				return nil, fmt.Errorf("%w: %q is not a valid header", fs.ErrInvalid, name)
			}
			if !strings.HasPrefix(http.CanonicalHeaderKey(name), direct.HeaderPrefix) {
				out.Header.Add(name, value)
			}
		}
	}
	if out.Header.Get(direct.KeyHeader) == "" {
		out.Header.Set(direct.KeyHeader, rand.Text())
	}
	if r.Response != nil {
		return c, c.follow(r.Response)
	}
	return c, nil
}

func (c *call) run(ctx context.Context) (response *http.Response, err error) {
	defer func() {
		if c.locked {
			c.channel.unlock()
		}
	}()
	if c.via, err = c.connect(ctx, false); err != nil {
		return nil, err
	}
	response, err = c.negotiate(ctx)
	if errors.Is(err, direct.ErrUnreachable) && c.sent.IsZero() { // the device may have a new key or address
		if link, failure := c.connect(ctx, true); failure != nil {
			return nil, failure
		} else if link != c.via {
			c.via = link
			response, err = c.negotiate(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	var price uint64
	if c.request.Header.Get(direct.PromiseHeader) != "" {
		price = c.settle(ctx, response)
	}
	response.Request = c.responseRequest(response)
	response.Header.Set(PriceHeader, strconv.FormatUint(price, 10))
	response.Header.Set(MakerHeader, strconv.FormatUint(c.via.Maker, 10))
	response.Header.Set(OwnerHeader, strconv.FormatUint(c.via.Owner, 10))
	response.Header.Set(ViaHeader, c.via.Via())
	return response, nil
}

// negotiate sends the request until the device accepts its payment. The first call to a device is unpaid, and gets the
// terms with status 402. A call that cannot pay is also sent, because the price may have changed or it may be a replay.
func (c *call) negotiate(ctx context.Context) (*http.Response, error) {
	for offers := 1; ; offers++ {
		route := c.routeOf(c.request)
		offerErr := c.offer(ctx, route)
		if errors.Is(offerErr, direct.ErrUnreachable) || offerErr != nil && offers > 1 {
			return nil, offerErr
		}
		response, body, err := c.send(ctx)
		if err != nil {
			return nil, err
		}
		code := response.Header.Get(RefusalHeader)
		if code != direct.PaymentRequired.Code && code != direct.ChannelClosed.Code || offers == maxOffers {
			return response, nil
		}
		response.Body.Close()
		if err := c.updateTerms(ctx, body); err != nil {
			return nil, err
		}
		if offerErr != nil && c.routeOf(c.request) == route {
			return nil, offerErr
		}
	}
}

// updateTerms stores the terms of a refusal, or fetches them if the method allows no response body.
func (c *call) updateTerms(ctx context.Context, body []byte) (err error) {
	var refusal direct.Refusal
	if c.request.Method == http.MethodHead {
		err = c.via.Ask(ctx, direct.TermsPath, nil, &refusal.Terms)
	} else if json.Unmarshal(body, &refusal) != nil {
		return nil
	}
	if err == nil && refusal.Terms != nil {
		c.terms.Store(refusal.Terms)
	}
	return err
}

// offer sets the payment headers.
func (c *call) offer(ctx context.Context, route direct.Route) error {
	c.request.Header.Del(direct.PromiseHeader)
	if route.Price == 0 {
		return nil
	}
	if !c.locked {
		if err := c.channel.lock(ctx); err != nil {
			return err
		}
		c.locked, c.channel.risked = true, c.risked
	}
	p, err := c.channel.promise(ctx, Payment{
		Route: fmt.Sprintf("%.200s", route.Path), Amount: route.Price,
		Call: fmt.Sprintf("%s %.200s", c.request.Method, c.request.URL.EscapedPath()),
	})
	if c.risked = c.channel.risked; err == nil {
		c.request.Header.Set(direct.PromiseHeader, direct.FormatPromise(p))
		c.request.Header.Set(direct.PriceHeader, strconv.FormatUint(route.Price, 10))
	}
	return err
}

// send repeats the same request after a broken connection. body is nil for a response that is streamed.
func (c *call) send(ctx context.Context) (response *http.Response, body []byte, err error) {
	for broken := (time.Time{}); ; {
		if ctx.Err() != nil && c.sent.IsZero() {
			return nil, nil, context.Cause(ctx)
		}
		start := time.Now()
		response, body, err = c.attempt(ctx)
		if err == nil || c.sent.IsZero() && errors.Is(err, direct.ErrUnreachable) {
			return response, body, err
		}
		c.sent, broken = cmp.Or(c.sent, start), cmp.Or(broken, time.Now())
		if time.Since(broken) > retryTime || pause(ctx) != nil {
			return nil, nil, fmt.Errorf("the outcome is unknown; repeat the call with the header \"%s: %s\": %w",
				direct.KeyHeader, c.request.Header.Get(direct.KeyHeader), cmp.Or(context.Cause(ctx), err))
		}
	}
}

func pause(ctx context.Context) error {
	select {
	case <-time.After(retryPause):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// wholeBody is a body that has arrived completely.
type wholeBody struct{ *bytes.Reader }

// Close implements io.Closer.
func (wholeBody) Close() error { return nil }

func (c *call) attempt(ctx context.Context) (response *http.Response, body []byte, err error) {
	r := c.request.Clone(ctx)
	if !c.sent.IsZero() {
		r.Header.Set(direct.RetryHeader, strconv.FormatInt(time.Since(c.sent).Milliseconds(), 10))
	}
	direct.SetBodyOnce(r, c.body)
	if response, err = c.via.RoundTrip(r); err != nil {
		return nil, nil, err
	}
	if response.ContentLength >= 0 && response.ContentLength <= direct.MaxStored || response.Body == http.NoBody ||
		response.Header.Get(direct.PriceHeader) == "" { // a refusal or a replay
		defer response.Body.Close()
		body, err = io.ReadAll(io.LimitReader(response.Body, direct.MaxReply))
		response.Body = wholeBody{bytes.NewReader(body)}
	}
	return response, body, err
}

// settle records what the call cost, and returns that amount. A streamed body takes over the channel's lock. After an
// error here, the call stays unconfirmed until the next one.
func (c *call) settle(ctx context.Context, response *http.Response) uint64 {
	ch := &c.channel
	pending, total := ch.Value.Pending, ch.Value.Total
	_, whole := response.Body.(wholeBody)
	switch price := response.Header.Get(direct.PriceHeader); {
	case price == "":
		ch.tryConfirm(ctx)
	case price == "0":
		_ = ch.charged(total)
	case whole:
		_ = ch.charged(pending.Total)
		return pending.Amount
	default:
		c.locked, response.Body = false, &streamedBody{ReadCloser: response.Body, channel: ch, ctx: ctx}
		return pending.Amount
	}
	return ch.Value.Total - total
}

// streamedBody holds the channel until the body ends, because the device charges the call only then.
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
			_ = b.channel.charged(b.channel.Value.Pending.Total)
		} else {
			b.channel.tryConfirm(b.ctx)
		}
	})
}
