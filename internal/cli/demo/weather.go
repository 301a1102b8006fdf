// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

const forecastPrice = 2

// runWeatherStation runs a weather station that sells forecasts per call, and the farm controller that buys them.
func (t *town) runWeatherStation(ctx context.Context, maker [32]byte) error {
	station, err := t.openMachineAccount(ctx, "weather-station", feeReserve)
	if err != nil {
		return err
	}
	if _, err := t.openMachineAccount(ctx, "forecaster", feeReserve); err != nil {
		return err
	}
	h, err := loadHardware(t.keysDir, "weather-station", "forecaster")
	if err != nil {
		return err
	}
	if _, err := resolveOwner(ctx, t.url, t.keysDir, &h); err != nil {
		return err
	}
	upstream, err := net.Listen("tcp", "127.0.0.1:0") // loopback even with --lan: direct calls would bypass payment
	if err != nil {
		return err
	}
	server := httpserver.New(weatherService())
	defer server.Close()
	go func() { _ = server.Serve(upstream) }() // if this server fails, the device reports the failure
	both, ctx := errgroup.WithContext(ctx)
	d := portal.Device{
		Portal: t.url, Key: h.Key, Maker: &maker, Owner: h.Owner, Model: thermometerModel.Model, Title: "Weather station",
		Lat: 52518, Lon: 13411, Promises: filepath.Join(t.keysDir, "weather-station.promises"), Logger: t.log,
		Listen: net.JoinHostPort(t.lan.listenHost(), "0"), Upstream: "http://" + upstream.Addr().String(),
		Routes: fmt.Sprintf("GET /forecast=%d,GET /status=free", forecastPrice),
	}
	d.Ready = func(id market.ID) {
		if !t.c.Quiet {
			fmt.Fprintf(t.c.Err, "Buy a forecast from the weather station:\n  %s\n", t.buyForecastCommandLine(id))
		}
		farm := &farmController{town: t, device: id, stationAccount: station, stationOwnerKey: h.Owner}
		both.Go(nonFatalTask(ctx, t.log, "the farm controller", farm.run))
	}
	both.Go(func() error { return d.Run(ctx) })
	return both.Wait()
}

// weatherService is an ordinary web service, without any code for payments.
func weatherService() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /forecast", func(w http.ResponseWriter, _ *http.Request) {
		at := time.Now().UTC().Add(time.Hour).Truncate(time.Minute)
		hours := float64(at.Unix()) / 3600
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(command.JSONFields{
			"time": at, "simulated": true, "celsius": math.Round(120-50*math.Cos((hours-3)*math.Pi/12)) / 10,
			"rainPercent": math.Round(45 + 40*math.Sin(hours)),
		})
	})
	return mux
}

// buyForecastCommandLine returns a shell command that buys one forecast. The key's path is absolute, so the command
// works in any directory.
func (t *town) buyForecastCommandLine(device market.ID) string {
	key := filepath.Join(t.keysDir, "bob"+founders.KeySuffix)
	if absolute, err := filepath.Abs(key); err == nil {
		key = absolute
	}
	command := fmt.Sprintf("edgebft portal call %x/forecast --portal %s --key %s",
		device, shellQuote(t.url), shellQuote(key))
	if t.lan.leafCert != nil {
		return "SSL_CERT_FILE=" + shellQuote(t.lan.certFile) + " " + command
	}
	return command
}

var plainShellWord = regexp.MustCompile(`^[\w./:-]+$`)

func shellQuote(text string) string {
	if plainShellWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
