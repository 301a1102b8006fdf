// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/payer"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	forecastInterval    = time.Minute
	forecastsPerChannel = 10
	spendingRetention   = 7 * 24 * time.Hour
)

// farmLimits are the controller's spending limits, with a margin for fees and restarts.
var farmLimits = payer.Limits{
	PerCall: 5, PerDay: 2 * forecastPrice * uint64(24*time.Hour/forecastInterval), Deposit: 100,
}

// farmController is a farm controller that buys the weather station's forecasts.
type farmController struct {
	*town
	device          market.ID
	stationAccount  *client.Account
	stationOwnerKey *[32]byte // nil if the demo lacks the key of the station's owner

	account   *client.Account
	transport *payer.Transport
}

func (f *farmController) spendingDir() string {
	return filepath.Join(f.keysDir, "farm-controller.spending")
}

// open prepares the controller's account and transport. It sets the spending limits only at the first start, because
// users may change them.
func (f *farmController) open(ctx context.Context) error {
	key, err := loadOrCreateKey(f.keysDir, "farm-controller")
	if err != nil {
		return err
	}
	if f.account, err = f.openMachineAccount(ctx, "farm-controller", channelDeposit+feeReserve); err != nil {
		return err
	}
	f.transport = payer.New(f.url, key, f.spendingDir())
	if _, err := os.Stat(f.spendingDir()); errors.Is(err, fs.ErrNotExist) {
		return f.transport.SetLimits(context.WithoutCancel(ctx), farmLimits)
	}
	return nil
}

func (f *farmController) run(ctx context.Context) error {
	if err := f.open(ctx); err != nil {
		return err
	}
	defer f.transport.CloseIdleConnections()
	for calls, failing := 1, false; ; calls++ {
		err := f.buyForecast(ctx)
		if calls%forecastsPerChannel == 0 {
			err = errors.Join(err, f.closeAndRefill(ctx), f.pruneSpending(time.Now()))
		}
		if err != nil && !failing && ctx.Err() == nil {
			f.log.Warn("the farm controller was interrupted; retrying every minute", "reason", err)
		}
		failing = err != nil
		if ctxtime.Sleep(ctx, forecastInterval) != nil {
			return nil
		}
	}
}

func (f *farmController) buyForecast(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("edgebft://%x/forecast", f.device), nil)
	if err != nil {
		return err
	}
	response, err := f.transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d: %s", response.StatusCode, body)
	}
	return err
}

// closeAndRefill closes the controller's open channels, so that the web page shows a claimed payment. It then transfers
// the weather station's earnings back to the controller.
func (f *farmController) closeAndRefill(ctx context.Context) error {
	channels, err := f.account.Channels(ctx)
	for _, ch := range channels {
		if ch.State == "open" {
			err = errors.Join(err, ch.Close(ctx))
		}
	}
	sponsors, failure := f.earningsAccounts(ctx, f.stationAccount, f.stationOwnerKey)
	for _, sponsor := range sponsors {
		err = errors.Join(err, f.refillBuyer(ctx, f.account, sponsor))
	}
	return errors.Join(err, failure)
}

// pruneSpending deletes the daily payment logs that are older than spendingRetention.
func (f *farmController) pruneSpending(now time.Time) error {
	files, err := os.ReadDir(f.spendingDir())
	for _, file := range files {
		day, parseErr := time.Parse(time.DateOnly+".jsonl", file.Name())
		if parseErr == nil && now.Sub(day) > spendingRetention {
			err = errors.Join(err, os.Remove(filepath.Join(f.spendingDir(), file.Name())))
		}
	}
	return err
}
