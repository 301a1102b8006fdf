// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

// registerTrusted registers a POST or PUT route whose handler runs only once the ledger state is trusted (see
// [ledger.Ledger.Trust]). The route waits for a trusted state only after it has read the request body. Otherwise a
// client could pass the check early, and then withhold the body until the portal has adopted a forged state.
func registerTrusted[I, O any](s *server, op huma.Operation, handler func(context.Context, *I) (*O, error)) {
	huma.Register(s.api, op, func(ctx context.Context, in *I) (*O, error) {
		if err := s.whenTrusted(ctx, func() {}); err != nil {
			return nil, err
		}
		return handler(ctx, in)
	})
}

// whenTrusted is like [ledger.Ledger.WhenTrusted], but times out after Options.Wait with a problem of status 503.
func (s *server) whenTrusted(ctx context.Context, f func()) error {
	ctx, cancel := context.WithTimeout(ctx, s.options.Wait)
	defer cancel()
	if s.ledger.WhenTrusted(ctx, f) != nil {
		return &problem{
			Status: http.StatusServiceUnavailable, retryAfter: time.Second,
			Detail: "the current validators have not confirmed this portal's state yet; retry, or use another portal",
		}
	}
	return nil
}
