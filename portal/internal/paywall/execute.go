// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

const (
	// writeTimeout limits how long the write of one part of a response to the caller may take.
	writeTimeout = 30 * time.Second
	// retryGracePeriod is how long the device keeps reading the upstream's response after the caller has disconnected, so
	// that it can store the response for a retry.
	retryGracePeriod = time.Second
)

// errAbandoned ends a call whose caller has disconnected or closed the payment channel. If the response has already
// begun, the call is still charged.
var errAbandoned = errors.New("the caller abandoned the call")

// responseBuffer holds the first direct.MaxStored bytes of a response for the journal, followed by space for the part
// that is being forwarded.
type responseBuffer [direct.MaxStored + 32<<10]byte

var responseBufferPool = sync.Pool{New: func() any { return new(responseBuffer) }}

func extendWriteDeadline(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
}

// priceOf returns the price of the call, given the HTTP status of its response. Errors are free, as are redirects that
// repeat the same request elsewhere.
func (c *call) priceOf(status int) uint64 {
	if status >= http.StatusTemporaryRedirect || status == http.StatusMovedPermanently {
		return 0
	}
	return c.route.Price
}

func (c *call) writeJournalEntry() error {
	if c.journal == nil {
		return nil
	}
	return c.journal.put(&c.entry)
}

// execute calls the upstream and forwards its response. It ignores a cancellation of its context until the response has
// begun. Otherwise a caller could trigger an action at the upstream, and disconnect before being charged.
func (c *call) execute(abandoned context.Context) error {
	if err := c.writeJournalEntry(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(c.ctx)
	defer cancel(nil)
	timeout := time.AfterFunc(direct.UpstreamTimeout, func() { cancel(context.DeadlineExceeded) })
	defer timeout.Stop()
	response, err := c.Upstream.forward(ctx, c.r, c.body, c.caller)
	c.freeBody()
	if err != nil {
		return c.handleUpstreamError(err)
	}
	defer response.Body.Close()
	b := responseBufferPool.Get().(*responseBuffer)
	defer responseBufferPool.Put(b)
	if response.ContentLength >= 0 && response.ContentLength <= direct.MaxStored || response.Body == http.NoBody {
		return c.respondWhole(response, b)
	}
	timeout.Stop()
	defer context.AfterFunc(abandoned, func() { time.AfterFunc(retryGracePeriod, func() { cancel(errAbandoned) }) })()
	if !c.stream(ctx, response, b) {
		panic(http.ErrAbortHandler) // breaks the connection, so that the response does not look complete
	}
	return nil
}

func (c *call) handleUpstreamError(err error) error {
	c.upstreamWarningLimiter.Do(func() { c.Logger.Warn("the upstream failed", "error", err) })
	if op := (*net.OpError)(nil); errors.As(err, &op) && op.Op == "dial" {
		c.entry.Key = digest{} // the upstream never received the call, so a retry may execute it
		return errors.Join(direct.UpstreamDown.With("the device cannot reach its upstream; nothing was charged"), c.writeJournalEntry())
	}
	return errOutcomeUnknown
}

func (c *call) writeHeader(response *http.Response) {
	maps.Copy(c.w.Header(), response.Header)
	c.w.Header().Set(direct.PriceHeader, strconv.FormatUint(c.priceOf(response.StatusCode), 10))
	extendWriteDeadline(c.w)
	c.w.WriteHeader(response.StatusCode)
}

// respondWhole forwards a short response as a whole.
func (c *call) respondWhole(response *http.Response, b *responseBuffer) error {
	body := b[:0]
	if response.Body != http.NoBody {
		body = b[:response.ContentLength]
	}
	if _, err := io.ReadFull(response.Body, body); err != nil {
		return c.handleUpstreamError(err)
	}
	if !c.finish(response, body, true) {
		return errOutcomeUnknown
	}
	c.writeHeader(response)
	_, _ = c.w.Write(body) // the caller can retry
	return nil
}

// stream forwards a response as it arrives, and reports whether it was complete.
func (c *call) stream(ctx context.Context, response *http.Response, b *responseBuffer) bool {
	c.writeHeader(response)
	out := http.NewResponseController(c.w)
	for size, gone := int64(0), out.Flush() != nil; ; {
		part := b[min(size, direct.MaxStored):]
		n, err := response.Body.Read(part)
		size += int64(n)
		switch {
		case errors.Is(err, io.EOF) || size == response.ContentLength:
			if !c.finish(response, b[:min(size, direct.MaxStored)], size <= direct.MaxStored) {
				return false
			}
			extendWriteDeadline(c.w)
			_, _ = c.w.Write(part[:n])
			return true
		case errors.Is(context.Cause(ctx), errAbandoned), err == nil && gone && size > direct.MaxStored:
			c.finish(response, nil, false)
			return false
		case err != nil:
			_ = c.handleUpstreamError(err)
			return false
		}
		extendWriteDeadline(c.w)
		_, err = c.w.Write(part[:n])
		gone = err != nil || out.Flush() != nil
	}
}

// finish records the outcome and charges the call. It reports whether both succeeded.
func (c *call) finish(response *http.Response, body []byte, whole bool) bool {
	var err error
	if c.journal != nil && whole {
		err = c.journal.putResponse(c.entry, c.route.Price > 0, response.Header, body)
	}
	if c.entry.Status = uint16(response.StatusCode); err == nil {
		err = c.writeJournalEntry()
	}
	if err == nil && c.priceOf(response.StatusCode) > 0 {
		err = c.Promises.Charge(c.promise)
	}
	if err != nil {
		c.entry.Status = 0 // a retry must not get the response for free
		c.Logger.Error("cannot record a call", "error", errors.Join(err, c.writeJournalEntry()))
	}
	return err == nil
}
