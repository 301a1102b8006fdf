// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// DefaultCar is the car that a simulated station charges by default.
var DefaultCar = portal.Car{Wh: 41_120, Takes: 150 * time.Minute, Real: 3 * time.Second}

func chargerCommand(c *command.Env) *cobra.Command {
	var x portal.Charger
	var tariff market.Tariff
	car := DefaultCar
	cmd := &cobra.Command{
		Use: "charger KEY", Short: "run billing for a real or simulated OCPP 2.0.1 charging station", Args: cobra.ExactArgs(1),
		Long: `Acts as the charging station management system (CSMS): authorises drivers who have a reservation, and
records the start and end of each session in the ledger. Prints the station's id and connection URL, then one record
per session. Stops a charge when its deposit is spent. The command resumes after a restart.

KEY is the station's private key file. With --maker and --owner, a new station is registered. With --owner, setting
any price flag replaces the whole tariff.`,
		Example: `  edgebft portal charger station.key --maker shop/keys/maker.key --owner shop/keys/alice.key --kwh-price 25 --hour-price 60 --simulate
  edgebft portal charger station.key --owner alice.key --listen 192.168.1.7:9000 --name garage --password garage.password`,
	}
	f := cmd.Flags()
	addPortalFlags(f, &x.Portal)
	hardware := addHardwareFlags(f)
	f.Uint64Var(&tariff.KwhPrice, "kwh-price", 0, "price per kWh")
	f.Uint32Var(&tariff.StepWh, "step", 1, "billing increment in Wh")
	f.Uint64Var(&tariff.HourPrice, "hour-price", 0, "price per hour of charging")
	f.Uint64Var(&tariff.Flat, "flat-price", 0, "flat fee per session")
	f.Uint64Var(&tariff.MinPrice, "min-price", 0, "minimum price per session")
	command.AddFlagAlias(f, "min-price", "least-price")
	f.StringVar(&x.Listen, "listen", "127.0.0.1:9000", "listen address for the station; a non-loopback address requires --password")
	f.StringVar(&x.Name, "name", "station", "identity of the station in OCPP")
	password := f.String("password", "", "file with the password of the station: 16 to 40 characters")
	f.StringVar(&x.Certificate, "tls-certificate", "", "certificate file (PEM) for wss://")
	f.StringVar(&x.CertificateKey, "tls-key", "", "private key file (PEM) of the certificate")
	f.StringVar(&x.Charges, "charges", "", "file that stores the station's reports (default: next to the key file)")
	simulate := f.Bool("simulate", false, "also simulate the station, charging a car for each reservation")
	f.Uint32Var(&car.Wh, "car-wh", car.Wh, "energy drawn by a simulated car, in Wh")
	f.DurationVar(&car.Takes, "car-time", car.Takes, "duration of a simulated session on the station's clock")
	f.DurationVar(&car.Real, "car-wait", car.Real, "duration of a simulated session in real time")
	cmd.MarkFlagsRequiredTogether("tls-certificate", "tls-key")
	return withInterruptibleAction(cmd, func(ctx context.Context, args []string) (err error) {
		if x.Hardware, err = hardware(cmd.Context(), args[0]); err != nil {
			return err
		}
		if slices.ContainsFunc([]string{"kwh-price", "step", "hour-price", "flat-price", "min-price"}, f.Changed) {
			x.Tariff = &tariff
		}
		if car.Takes < 0 || car.Takes > 24*time.Hour || car.Real < 0 {
			return command.UsageError{Err: errors.New("--car-time must be between 0s and 24h, and --car-wait must not be negative")}
		}
		if *simulate {
			x.Car = &car
		}
		if *password != "" {
			if x.Password, err = readPassword(*password); err != nil {
				return command.UsageError{Err: fmt.Errorf("--password: %w", err)}
			}
		}
		if x.Charges == "" {
			key, err := realPath(args[0])
			if err != nil {
				return err
			}
			x.Charges = strings.TrimSuffix(key, founders.KeySuffix) + "-charges.json"
		}
		x.Logger = slog.New(slog.NewTextHandler(c.Err, nil))
		// The record is printed verbatim, because its exact JSON bytes are hashed.
		x.Stopped = func(record string) { _, _ = c.Out.Write([]byte(record + "\n")) }
		x.Ready = func(url string) {
			if station := fmt.Sprintf("%x", x.ID()); c.JSON {
				_ = json.NewEncoder(c.Out).Encode(map[string]string{"station": station, "url": url})
			} else {
				c.PrintLine(station + "\n" + url)
			}
		}
		return x.Run(ctx)
	})
}

// readPassword reads a file that contains only a password. It ignores a byte order mark and trailing line breaks.
func readPassword(file string) (string, error) {
	text, err := bounded.ReadFile(file, bounded.Small)
	password := strings.TrimRight(strings.TrimPrefix(string(text), "\ufeff"), "\r\n")
	switch {
	case err != nil:
	case password == "":
		err = fmt.Errorf("%s is empty", file)
	case strings.ContainsAny(password, "\x00\n"):
		err = fmt.Errorf("%s is not one line of UTF-8", file)
	}
	return password, err
}

func chargeCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "charge", Short: "reserve a charging connector and pay for a session"}
	var d portal.Driver
	reserve := &cobra.Command{
		Use: "reserve STATION", Short: "reserve a connector and lock the maximum payment", Args: cobra.ExactArgs(1),
		Long: `Prints the session id, the token to enter at the station, and the tariff. Keep the token secret. If
charging does not start before the reservation expires, the deposit is refunded less the printed no-show fee:
the hourly price for the length of the reservation, and at least the ledger's hold cost.`,
		Example: "  edgebft portal charge reserve 00112233445566778899aabbccddeeff --key shop/keys/bob.key --max 2000",
	}
	maxCost := reserve.Flags().Uint64("max", 0, "maximum payment, locked as a deposit")
	connector := reserve.Flags().Uint8("connector", 1, "connector number, starting at 1 (the EVSE in OCPP)")
	duration := reserve.Flags().Duration("for", 15*time.Minute, "duration of the reservation")
	requireFlags(reserve, "max")
	cmd.AddCommand(withUserFlags(reserve, &d.User, withIDArg(func(ctx context.Context, station market.ID) error {
		if *connector == 0 {
			return command.UsageError{Err: errors.New("--connector must be at least 1")}
		}
		x, err := d.Reserve(ctx, station, *connector, *maxCost, *duration)
		if err != nil {
			return err
		}
		return c.PrintResult(chargeFields(x), "%x\n%v\n", x.Session, x)
	})), chargeStartCommand(c), withUserFlags(&cobra.Command{
		Use: "show SESSION", Short: "show the status of your session, with its token or bill", Args: cobra.ExactArgs(1),
	}, &d.User, withIDArg(withChargeOutput(c, d.Show))), withUserFlags(&cobra.Command{
		Use: "pay SESSION", Short: "wait for a session to end and accept the bill", Args: cobra.ExactArgs(1),
		Long: `Pays the station and refunds the rest of the deposit immediately. Without this command, the session
settles a day later.`,
	}, &d.User, withIDArg(withChargeOutput(c, d.Pay))))
	return cmd
}

func chargeStartCommand(c *command.Env) *cobra.Command {
	var d portal.Driver
	cmd := &cobra.Command{
		Use: "start SESSION", Short: "start your reserved session at a station without a keypad", Args: cobra.ExactArgs(1),
		Long: `Sends the session's token to the operator's charger, which asks the station to start. Plug in first: you
pay for whichever car is at the reserved connector.`,
		Example: "  edgebft portal charge start 00112233445566778899aabbccddeeff --charger http://127.0.0.1:9000",
	}
	charger := cmd.Flags().String("charger", "", "URL of the station's charger, as published by its operator")
	requireFlags(cmd, "charger")
	return withUserFlags(cmd, &d.User, withIDArg(func(ctx context.Context, session market.ID) error {
		x, err := d.Start(ctx, session, *charger)
		if err != nil {
			return err
		}
		return c.PrintResult(chargeFields(x), "the station has accepted the start\n")
	}))
}

// withChargeOutput wraps a function that returns a charging session. The wrapper prints that session as text or JSON.
func withChargeOutput(
	c *command.Env, run func(context.Context, market.ID) (portal.Charging, error),
) func(context.Context, market.ID) error {
	return func(ctx context.Context, session market.ID) error {
		x, err := run(ctx, session)
		if err != nil {
			return err
		}
		return c.PrintResult(chargeFields(x), "%v\n", x)
	}
}

// chargeFields returns the JSON fields of a charging session. As in the HTTP API, 64-bit numbers are strings.
func chargeFields(x portal.Charging) command.JSONFields {
	t, decimal := x.Tariff, fmt.Sprint
	return command.JSONFields{
		"session": fmt.Sprintf("%x", x.Session), "state": x.State, "token": x.Token,
		"maxCost": decimal(x.Locked), "noShowFee": decimal(x.NoShowFee), "cost": decimal(x.Cost),
		"wh": decimal(x.Wh), "durationMs": decimal(x.Took.Milliseconds()),
		"tariff": map[string]any{
			"revision": t.Revision, "stepWh": t.StepWh, "kwhPrice": decimal(t.KwhPrice),
			"hourPrice": decimal(t.HourPrice), "flat": decimal(t.Flat), "minPrice": decimal(t.MinPrice),
		},
	}
}
