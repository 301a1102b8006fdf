// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/portal/internal/direct"
)

const (
	bodyTimeout = time.Minute
	// Bodies of up to smallBodyBytes bytes bypass the memory budgets, so that slow uploads cannot delay small requests
	// such as commands to the device.
	smallBodyBytes = 16 << 10
	// progressInterval is the time between two checks of a large upload's progress.
	progressInterval = 5 * time.Second
)

var (
	errTooLarge = httpserver.TooLarge.With("the body exceeds the limit of %d bytes; split the request", direct.MaxBody)
	errStalled  = httpserver.Unavailable.With("the upload stalled while other callers were waiting; retry later")
)

// readBody reads the whole request body before the upstream is called. Otherwise a caller could have the upstream
// execute a call, and then make the call fail by aborting the upload.
func (c *call) readBody() error {
	size := c.r.ContentLength
	if size == 0 {
		return nil
	}
	if size > direct.MaxBody {
		return errTooLarge
	}
	body := io.Reader(http.MaxBytesReader(c.w, c.r.Body, direct.MaxBody))
	if size <= smallBodyBytes {
		var start bytes.Buffer
		if err := c.receive(&start, io.LimitReader(body, smallBodyBytes+1)); err != nil {
			return err
		}
		if start.Len() <= smallBodyBytes {
			c.body = start.Bytes()
			return nil
		}
		size, body = direct.MaxBody, io.MultiReader(&start, body) // a chunked body has no declared size
	}
	if err := c.readLargeBody(body, size); err != nil {
		return err
	}
	// The server clears the deadline at the end of the body, but the first read may already have reached that end.
	_ = http.NewResponseController(c.w).SetReadDeadline(time.Time{})
	return nil
}

func (c *call) readLargeBody(body io.Reader, maxSize int64) error {
	if c.route.Price > 0 {
		c.paymentErr = c.checkPayment()
	}
	if c.paymentErr != nil { // the call can at most be replayed, which needs only its digest and thus no budget
		h := sha256.New()
		fmt.Fprintln(h, c.requestLine())
		err := c.receive(h, body)
		c.entry.Request = digest(h.Sum(nil))
		return err
	}
	if err := c.reserve(maxSize); err != nil {
		return err
	}
	buffer := bytes.NewBuffer(make([]byte, 0, maxSize+bytes.MinRead))
	err := c.receive(buffer, io.TeeReader(body, c.reservation))
	c.body = buffer.Bytes()
	return err
}

// receive copies the request body or a part of it, and returns nil or a Problem.
func (c *call) receive(to io.Writer, body io.Reader) error {
	_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(bodyTimeout))
	_, err := io.Copy(to, body)
	switch {
	case errors.Is(context.Cause(c.r.Context()), errStalled):
		return errStalled
	case errors.As(err, new(*http.MaxBytesError)):
		return errTooLarge
	case errors.Is(err, os.ErrDeadlineExceeded):
		return httpserver.BadRequest.With("the body did not arrive within %v; split the request", bodyTimeout)
	case err != nil:
		return httpserver.BadRequest.With("cannot read the body: %v", err)
	}
	return nil
}

// discardBody drains the request body, so that the caller finishes its upload and reads the error response.
func (c *call) discardBody() {
	if c.r.ContentLength <= direct.MaxBody && c.r.Header.Get("Expect") == "" {
		_, _ = io.CopyN(io.Discard, c.r.Body, direct.MaxBody)
	}
}

// reservation is the share of a memory budget that a large body holds.
type reservation struct {
	newBytes atomic.Int64 // received since the last check
	// keep stops the checks of the progress. It returns errStalled if a check has already aborted the call.
	keep    func() error
	release func()
}

// Write counts the bytes that arrive.
func (r *reservation) Write(p []byte) (int, error) {
	r.newBytes.Add(int64(len(p)))
	return len(p), nil
}

// reserve reserves memory for the body. While other parties wait for memory, the call is aborted unless its body
// arrives fast enough to be complete within bodyTimeout. That also ends a call that waits for its payment channel or
// its idempotency key, because the same caller can hold these for any length of time.
func (c *call) reserve(size int64) error {
	memory := c.class().bodyBytes
	release, err := memory.acquire(c.r.Context(), c.party(), size, "uploads")
	if err != nil {
		return err
	}
	ctx, abort := context.WithCancelCause(c.r.Context())
	r := &reservation{release: sync.OnceFunc(release)}
	stop, verdict := make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(verdict)
		for {
			select {
			case <-stop:
				return
			case <-time.After(progressInterval):
			}
			if r.newBytes.Swap(0) < size/int64(bodyTimeout/progressInterval) && memory.waiterCount.Load() > 0 {
				abort(errStalled)
				_ = http.NewResponseController(c.w).SetReadDeadline(time.Now())
				verdict <- errStalled
				return
			}
		}
	}()
	r.keep = sync.OnceValue(func() error {
		close(stop)
		err := <-verdict
		if err != nil {
			c.w.Header().Set("Connection", "close") // the expired deadline has cancelled the connection's context
		}
		return err
	})
	c.r, c.reservation = c.r.WithContext(ctx), r
	return nil
}

func (c *call) freeBody() {
	c.body = nil
	if r := c.reservation; r != nil {
		_ = r.keep()
		r.release()
	}
}

// reservedBody is a large body on its way to the upstream. The transport closes it once it is sent, which frees its
// memory. A response refers to its request, so a slow reader could otherwise keep that memory in use.
type reservedBody struct {
	*bytes.Reader
	release func()
}

// Close implements io.Closer.
func (b reservedBody) Close() error {
	b.Reset(nil)
	b.release()
	return nil
}
