// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// demoIdleTick is the time between clock ticks while the demo has no visitors. Each tick costs every validator several
// syncs. The period divides the epochs of the camera services, which need a tick anyway.
const demoIdleTick = 20 * time.Second

// demoTransport marks the requests of the simulated participants, which are not visitors.
type demoTransport struct{ http.RoundTripper }

func (t demoTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(portal.BackgroundHeader, "1")
	return t.RoundTripper.RoundTrip(r)
}

// demoPermitIdleTicks sets idle_tick_ms, unless the ledger's rules lack it or it has a value. Without it, the portal
// ticks at the normal rate. A transaction sets it because the ledger may have been raised from older rules.
func demoPermitIdleTicks(ctx context.Context, keys, url string) error {
	c := client.New(url)
	var ledger struct {
		Position uint64 `json:",string"`
		Params   struct {
			Rules uint64 `json:"rules_version,string"`
			Idle  uint64 `json:"idle_tick_ms,string"`
		}
	}
	err := c.Get(ctx, "/v1/params", &ledger)
	if err != nil || ledger.Params.Rules < market.IdleTickMS.Since() || ledger.Params.Idle != 0 {
		return err
	}
	for lead := uint64(50); ; lead *= 2 { // the demo's other transactions may overtake this one
		change := market.ParamSet{
			Key: market.IdleTickMS, Value: uint64(demoIdleTick.Milliseconds()), EffectiveAt: ledger.Position + lead,
		}
		// The sender is the last administrator, whose nonce users are least likely to need.
		err := demoAdminister(ctx, c, keys, "administrator-2", &change)
		if p := new(client.Problem); !errors.As(err, &p) || market.Code(p.Code) != market.ErrPastHeight {
			return err
		}
	}
}

// demoAdminister sends a transaction of an administrator, which administrator-1 also signs.
func demoAdminister(ctx context.Context, c *client.Client, keys, sender string, change market.Payload) error {
	var op []byte
	for _, name := range []string{sender, "administrator-1"} {
		seed, err := seedIn(filepath.Join(keys, name+founders.KeySuffix))
		if err != nil {
			return err
		}
		admin, err := c.Account(ctx, seed)
		if err != nil {
			return err
		}
		if op, err = admin.CoSign(ctx, change, op); err != nil {
			return err
		}
	}
	_, err := c.Post(ctx, op)
	return err
}
