// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/payer"
	"github.com/edgebft/edgebft/workloads/market"
)

func weatherStation(t *testing.T, keys string) *portal.Hardware {
	h, err := loadHardware(keys, "weather-station", "forecaster")
	require.NoError(t, err)
	return &h
}

// checkForecasts checks a running demo: the controller buys, the printed command works, and tokens circulate.
func checkForecasts(t *testing.T, url, keys string, started time.Time) {
	ctx, f := t.Context(), &farmController{town: &town{lan: new(localNetwork), keysDir: keys, url: url}}
	testenv.Eventually(t, "the farm controller buys a forecast", func() (bought bool) {
		require.NoError(t, payer.New(url, [32]byte{}, f.spendingDir()).Payments(started, func(p payer.Payment) {
			bought = bought || p.Route == "/forecast" && !p.Unconfirmed && p.Time.After(started)
		}))
		return bought
	})
	h := weatherStation(t, keys)
	script := `edgebft() { "$0" "$@"; }; ` + f.buyForecastCommandLine(h.ID())
	out, err := testenv.Command(t, "sh", "-c", script, testenv.Program(t, "edgebft")).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "Price 2, via 127.0.0.1:")
	require.Contains(t, string(out), "rainPercent")

	f.device, f.stationOwnerKey = h.ID(), h.Owner
	f.stationAccount, err = client.New(url).Account(ctx, h.Key)
	require.NoError(t, err)
	require.NoError(t, f.open(ctx))
	defer f.transport.CloseIdleConnections()
	require.NoError(t, f.closeAndRefill(ctx))
	var funds struct {
		Balance int `json:",string"`
	}
	require.NoError(t, client.New(url).Get(ctx, fmt.Sprint("/v1/accounts/", f.account.Number), &funds))
	require.Equal(t, channelDeposit+feeReserve, funds.Balance)
	require.NoError(t, f.buyForecast(ctx), "on a new channel, which the next run resumes")
}

func TestDemoForecastCommandQuotesPaths(t *testing.T) {
	lan := &localNetwork{leafCert: new(x509.Certificate), certFile: "/my demo/lan.crt"}
	place := town{lan: lan, keysDir: "/bob's $demo", url: "https://[::1]:8080"}
	require.Equal(t, `SSL_CERT_FILE='/my demo/lan.crt' edgebft portal call 00000000000000000000000000000000/forecast `+
		`--portal 'https://[::1]:8080' --key '/bob'\''s $demo/bob.key'`, place.buyForecastCommandLine(market.ID{}))
}

func TestDemoFarmPrunesOnlyOldPayments(t *testing.T) {
	f := farmController{town: &town{keysDir: t.TempDir()}}
	require.NoError(t, os.Mkdir(f.spendingDir(), 0o700))
	kept := map[string]bool{"2026-03-01.jsonl": false, "2026-03-09.jsonl": true, "00ff.channel.json": true}
	for name := range kept {
		require.NoError(t, os.WriteFile(filepath.Join(f.spendingDir(), name), nil, 0o600))
	}
	require.NoError(t, f.pruneSpending(time.Date(2026, 3, 14, 0, 0, 0, 0, time.UTC)))
	for name, want := range kept {
		_, err := os.Stat(filepath.Join(f.spendingDir(), name))
		require.Equal(t, want, err == nil, name)
	}
}
