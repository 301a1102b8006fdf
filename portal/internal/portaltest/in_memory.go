// SPDX-License-Identifier: Apache-2.0

package portaltest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
)

// memoryTransport serves the URL scheme "memory" for http.DefaultTransport.
type memoryTransport struct {
	handlersByHost sync.Map
	hostCount      atomic.Uint64
}

var sharedMemoryTransport memoryTransport

func init() {
	http.DefaultTransport.(*http.Transport).RegisterProtocol("memory", &sharedMemoryTransport)
}

// InMemory returns a URL at which clients reach a handler without a socket, so that they can run in testing/synctest.
func InMemory(t testing.TB, h http.Handler) string {
	host := fmt.Sprint("portal", sharedMemoryTransport.hostCount.Add(1))
	sharedMemoryTransport.handlersByHost.Store(host, h)
	t.Cleanup(func() { sharedMemoryTransport.handlersByHost.Delete(host) })
	return "memory://" + host
}

// RoundTrip implements http.RoundTripper.
func (m *memoryTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	h, ok := m.handlersByHost.Load(r.URL.Host)
	if !ok || r.Context().Err() != nil {
		return nil, fmt.Errorf("%s is down, or the request was cancelled", r.URL.Host)
	}
	ctx, cancel := context.WithCancel(r.Context())
	r = r.Clone(ctx)
	if r.RemoteAddr = r.URL.Host; r.Body == nil {
		r.Body = http.NoBody
	}
	in, out := io.Pipe()
	context.AfterFunc(ctx, func() { out.CloseWithError(ctx.Err()) })
	w := &memoryResponse{ResponseRecorder: httptest.NewRecorder(), out: out, head: make(chan *http.Response, 1)}
	go func() {
		h.(http.Handler).ServeHTTP(w, r)
		w.Flush()
		out.CloseWithError(ctx.Err())
	}()
	select {
	case response := <-w.head:
		response.Body = memoryBody{in, cancel}
		return response, nil
	case <-ctx.Done():
		cancel()
		return nil, ctx.Err()
	}
}

// memoryResponse buffers writes until Flush.
type memoryResponse struct {
	*httptest.ResponseRecorder
	out  io.Writer
	head chan *http.Response
}

// Flush implements http.Flusher.
func (w *memoryResponse) Flush() {
	if !w.Flushed {
		w.ResponseRecorder.Flush()
		w.head <- w.Result()
	}
	_, _ = w.Body.WriteTo(w.out)
}

type memoryBody struct {
	io.Reader
	cancel func()
}

// Close implements io.Closer.
func (b memoryBody) Close() error {
	b.cancel()
	return nil
}
