// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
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

var errUpstreamTimeout = fmt.Errorf("the upstream did not respond within %v", direct.UpstreamTimeout)

// responseBuffer holds the first direct.MaxStored bytes of a response for the journal, followed by space for the part
// that is being forwarded.
type responseBuffer [direct.MaxStored + 32<<10]byte

var responseBufferPool = sync.Pool{New: func() any { return new(responseBuffer) }}

func extendWriteDeadline(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
}

// priceOf returns the price of the call, given the HTTP status of its response. Errors are free, as are redirects that
// repeat the same request elsewhere. Status 302 is charged, because it may confirm an action or carry a signed URL.
// Status 304 and HEAD are charged, because most upstreams run the same handler for them as for a whole response.
func (c *call) priceOf(status int) uint64 {
	if status >= http.StatusTemporaryRedirect || status == http.StatusMovedPermanently {
		return 0
	}
	return c.route.Price
}

// writeJournalEntry records the call. If the disk is full, an unpaid call is recorded only in memory, so that the owner
// can still operate the device.
func (c *call) writeJournalEntry() error {
	if c.journal == nil {
		return nil
	}
	err := c.journal.put(&c.entry)
	if err != nil && c.route.Price == 0 {
		c.journalWarningLimiter.Do(func() { c.Logger.Warn("recording unpaid calls only in memory", "error", err) })
		c.journal.putInMemory(c.entry)
		return nil
	}
	return err
}

// execute calls the upstream and forwards its response. It ignores a cancellation of its context until the response has
// begun. Otherwise a caller could trigger an action at the upstream, and disconnect before being charged.
func (c *call) execute(abandoned context.Context) error {
	if err := c.writeJournalEntry(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(c.ctx)
	defer cancel(nil)
	timeout := time.AfterFunc(direct.UpstreamTimeout, func() { cancel(errUpstreamTimeout) })
	defer timeout.Stop()
	response, err := c.Upstream.send(ctx, c.upstreamRequest())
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

// handleUpstreamError logs an error, and returns a Problem that names its kind. Only the log has the details, because
// they include the upstream's address.
func (c *call) handleUpstreamError(err error) error {
	c.upstreamWarningLimiter.Do(func() { c.Logger.Warn("the upstream failed", "error", err) })
	for _, unsent := range []error{errNoConnection, errHandshake} {
		if errors.Is(err, unsent) {
			c.entry.Key = digest{} // a retry may execute the call
			return errors.Join(direct.UpstreamDown.With("%v; nothing was sent or charged", unsent), c.writeJournalEntry())
		}
	}
	switch {
	case errors.Is(err, errUpstreamTimeout):
		return outcomeUnknown(errUpstreamTimeout.Error())
	case c.ctx.Err() != nil:
		return outcomeUnknown("the device is shutting down")
	}
	return outcomeUnknown("the upstream's response was missing, incomplete or malformed")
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
		return outcomeUnknown("the device cannot record the call's result")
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
	c.entry.Status = uint16(response.StatusCode)
	if err == nil || c.route.Price == 0 { // an unpaid response is delivered even if it cannot be stored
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
