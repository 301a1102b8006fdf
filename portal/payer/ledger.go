// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"context"
	"errors"
	"net/http"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

// retryThrottled repeats a read while the portal's rate limit rejects it, which frequent refills can cause.
func retryThrottled[T any](ctx context.Context, read func(context.Context) (T, error)) (T, error) {
	for {
		value, err := read(ctx)
		p, rejected := errors.AsType[*client.Problem](err)
		if !rejected || p.Status != http.StatusTooManyRequests || waitBeforeRetry(ctx) != nil {
			return value, err
		}
	}
}

func (t *Transport) get(ctx context.Context, path string, into any) error {
	_, err := retryThrottled(ctx, func(ctx context.Context) (any, error) { return nil, t.client.Get(ctx, path, into) })
	return err
}

func (d *depositor) readAccount(ctx context.Context) (err error) {
	d.account, err = retryThrottled(ctx, func(ctx context.Context) (*client.Account, error) {
		return d.seller.client.Account(ctx, d.seller.seed)
	})
	return err
}

func (d *depositor) readChannel(ctx context.Context, id direct.ID) (*client.Channel, error) {
	return retryThrottled(ctx, func(ctx context.Context) (*client.Channel, error) {
		return d.account.Channel(ctx, market.ID(id))
	})
}
