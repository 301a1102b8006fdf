// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// idleTickInterval is the time between ticks of the ledger's clock while the demo has no visitors. It is long
// because each tick costs every validator several disk syncs. A camera service needs a tick at the end of each epoch
// anyway. Every epoch length is a multiple of this interval, so the idle ticks can serve that purpose too.
const idleTickInterval = 20 * time.Second

// transport marks the simulated participants' requests, so that the portal does not count them as visits.
type transport struct{ http.RoundTripper }

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(portal.BackgroundHeader, "1")
	return t.RoundTripper.RoundTrip(r)
}

// permitIdleTicks sets the ledger parameter idle_tick_ms, unless the parameter is already set or the ledger's rules
// do not support it. Without the parameter, the portal ticks at the normal rate even when idle. The parameter is set by
// a transaction rather than in the genesis, because the ledger may have been upgraded from older rules.
func permitIdleTicks(ctx context.Context, keys, url string) error {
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
	// Other transactions may advance the ledger past EffectiveAt before this change executes. In that case, retry with a
	// later position.
	for lead := uint64(50); ; lead *= 2 {
		change := market.ParamSet{
			Key: market.IdleTickMS, Value: uint64(idleTickInterval.Milliseconds()), EffectiveAt: ledger.Position + lead,
		}
		// Send as the last administrator. Users are least likely to use that account, so nonce conflicts are rare.
		err := sendAdminTx(ctx, c, keys, "administrator-2", &change)
		if p := new(client.Problem); !errors.As(err, &p) || market.Code(p.Code) != market.ErrPastHeight {
			return err
		}
	}
}

// sendAdminTx sends an administrative transaction from sender, co-signed by administrator-1.
func sendAdminTx(ctx context.Context, c *client.Client, keys, sender string, change market.Payload) error {
	var op []byte
	for _, name := range []string{sender, "administrator-1"} {
		seed, err := portalcmd.ReadSeed(filepath.Join(keys, name+founders.KeySuffix))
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
