// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// Enrol registers the device and opens its account, so that it can append readings over HTTP. The registrar also acts
// as the maker and the owner, unless h.Maker and h.Owner are set. The device gets a description when it first connects
// to a broker. Enrol is idempotent.
func (h *Hardware) Enrol(ctx context.Context, portal string, registrar [32]byte, log *slog.Logger) (market.ID, error) {
	h.Maker, h.Owner = cmp.Or(h.Maker, &registrar), cmp.Or(h.Owner, &registrar)
	c := client.New(portal)
	// Check the portal's URL now, because the later requests would silently keep retrying a wrong URL.
	if err := c.Get(ctx, "/v1/status", new(status)); err != nil {
		return market.ID{}, err
	}
	// Check the role first, so that a wrong key does not leave a registered device without an account.
	if _, err := (&portalSession{client: c}).loginWithRole(ctx, registrar, "registrar"); err != nil {
		return market.ID{}, fmt.Errorf("registrar: %w", err)
	}
	if err := h.lookUpID(ctx, c); err != nil {
		return market.ID{}, err
	}
	if _, _, err := h.ensureRegistered(ctx, c, log, nil); err != nil {
		return market.ID{}, err
	}
	_, err := (&Opening{Portal: portal, Registrar: registrar, Key: h.Key}).Open(ctx)
	return h.ID(), err
}
