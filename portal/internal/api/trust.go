// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

// registerTrusted registers a POST or PUT route that waits for a trusted state. It waits after reading the body, so a
// client cannot pass the check early and withhold the body until the state is forged.
func registerTrusted[I, O any](s *server, op huma.Operation, handler func(context.Context, *I) (*O, error)) {
	huma.Register(s.api, op, func(ctx context.Context, in *I) (*O, error) {
		if err := s.whenTrusted(ctx, func() {}); err != nil {
			return nil, err
		}
		return handler(ctx, in)
	})
}

// whenTrusted is ledger.Ledger.WhenTrusted with status 503 after Options.Wait.
func (s *server) whenTrusted(ctx context.Context, f func()) error {
	ctx, cancel := context.WithTimeout(ctx, s.o.Wait)
	defer cancel()
	if s.ledger.WhenTrusted(ctx, f) != nil {
		return &problem{
			Status: http.StatusServiceUnavailable, retryAfter: time.Second,
			Detail: "the current validators have not confirmed this portal's state yet; retry, or use another portal",
		}
	}
	return nil
}
