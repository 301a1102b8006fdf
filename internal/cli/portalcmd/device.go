// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// addPortalFlags adds --portal and --max-fee, which all portal clients share.
func addPortalFlags(f *pflag.FlagSet, into *string) {
	*into = "http://127.0.0.1:8080"
	f.Var((*portalsFlag)(into), "portal", "portal URL, or several separated by commas for failover")
	f.Var(maxFeeFlag(portal.MostFee), "max-fee", "maximum fee per transaction, regardless of the fee that the portal quotes")
	command.AddFlagAlias(f, "max-fee", "most-fee")
}

// maxFeeFlag is the value of --max-fee. Setting it changes the process-wide limit on the fee per transaction.
type maxFeeFlag uint32

func (v maxFeeFlag) String() string { return strconv.FormatUint(uint64(v), 10) }
func (maxFeeFlag) Type() string     { return "tokens" }

func (maxFeeFlag) Set(s string) error {
	fee, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		return errors.New("expected a number of tokens")
	}
	portal.SetMostFee(uint32(fee))
	return nil
}

const sourceFlagUsage = "source MQTT topic: mqtt://HOST:1883/TOPIC; append #FIELD.FIELD or #FIELD.INDEX for JSON " +
	"messages (default: simulated readings)"

func deviceCommand(c *command.Env) *cobra.Command {
	var d portal.Device
	cmd := &cobra.Command{
		Use: "device KEY", Short: "sell a device's readings, or calls of its HTTP service", Args: cobra.ExactArgs(1),
		Long: `Publishes a device's readings: every reading to buyers with access, and one-minute averages to the
public. Runs until interrupted and resumes after a restart.

KEY is the device's private key file. With --certificate and --owner, a new device is registered. With --owner, the
readings are offered at the given prices and auction winners receive their access keys. Prices, terms, gateway,
position, attributes, title, quantity and unit keep their values unless their flags are given.

With --upstream and --route, the device sells calls of an HTTP service, and publishes readings only with --from or a
price for them. With --listen, payers connect directly, and payments continue while the portal is down. These flags
apply to one run. See docs/marketplace/paid-calls.md.`,
		Example: `  edgebft portal device plug.key --certificate plug.cert --owner shop/keys/alice.key --hour-price 500 --min-price 500 --term 1h
  edgebft portal device plug.key --owner alice.key --from 'mqtt://192.168.1.5:1883/tele/kitchen/SENSOR#ENERGY.Power'
  edgebft portal device station.key --owner alice.key --listen :8443 --upstream http://127.0.0.1:8000 --route /forecast=2`,
	}
	f := cmd.Flags()
	addPortalFlags(f, &d.Portal)
	hardware := addHardwareFlags(f)
	f.Uint64Var(&d.Hour, "hour-price", 0, "price per hour of access; 0 keeps the current price")
	f.BoolVar(&d.StopHourly, "stop-hourly", false, "stop selling by the hour; access that was bought continues")
	f.Uint64Var(&d.Least, "min-price", 0, "reserve price in auctions; 0 keeps the current price")
	command.AddFlagAlias(f, "min-price", "least-price")
	f.Uint64Var(&d.ReadingPrice, "reading-price", 0,
		"price of a single reading through a payment channel, for this run; the device needs its own account")
	f.StringVar(&d.Promises, "promises", "", promisesFlagUsage)
	f.StringVar(&d.Upstream, "upstream", "", "URL of an HTTP service to sell per call; the device needs its own account")
	routes := f.StringArray("route", nil,
		"price of a path and everything below it, as '[METHOD ]PATH=PRICE'; PRICE is a number, free or owner")
	f.StringVar(&d.Listen, "listen", "", "address for direct connections from payers, such as :8443")
	f.StringVar(&d.Advertise, "advertise", "", "HOST:PORT that payers dial, if it differs from this machine's address")
	f.StringVar(&d.From, "from", "", sourceFlagUsage)
	f.DurationVar(&d.Term, "term", 0, "duration of access that an auction sells; 0 keeps the current term")
	f.DurationVar(&d.Window, "min-bidding", 0, "minimum bidding time in auctions; 0 keeps the current time")
	gateway := f.Uint64("gateway", 0, "account that may append the device's readings to the ledger; 0 dismisses it")
	f.StringVar(&d.Quantity, "quantity", "", "measured quantity, such as Temperature (initially Power); needs --unit")
	f.StringVar(&d.Unit, "unit", "", "unit of the readings, such as Cel (initially W)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if d.Quantity != "" && d.Unit == "" {
			return command.UsageError{Err: fmt.Errorf("--unit is missing: the unit of %s", d.Quantity)}
		}
		d.Routes = strings.Join(*routes, ",")
		if err := d.Check(); err != nil {
			return command.UsageError{Err: err}
		}
		if f.Changed("gateway") {
			d.Gateway = gateway
		}
		h, err := hardware(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		d.Key, d.Maker, d.Owner, d.Model, d.Title, d.Lat, d.Lon = h.Key, h.Maker, h.Owner, h.Model, h.Title, h.Lat, h.Lon
		d.Certificate, d.Attributes = h.Certificate, h.Attributes
		d.Promises = promisesFile(d.Promises, args[0])
		d.Logger = slog.New(slog.NewTextHandler(c.Err, nil))
		d.Ready = func(id market.ID) { _ = c.PrintResult(command.JSONFields{"device": fmt.Sprintf("%x", id)}, "%x\n", id) }
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return ExitError(d.Run(ctx))
	}
	return cmd
}

// addHardwareFlags adds the flags shared by all commands that act for a device. The returned function reads these flags
// and the device's private key file.
func addHardwareFlags(f *pflag.FlagSet) func(ctx context.Context, key string) (portal.Hardware, error) {
	var maker, owner, model, title string
	var lat, lon float64
	f.StringVar(&maker, "maker", "", "private key file of the manufacturer's account, as an alternative to --certificate")
	certificate := f.String("certificate", "", "the manufacturer's certificate file, needed to register the device")
	attributes := f.StringSlice("attribute", nil, "searchable attribute as NAME=VALUE; NAME= removes it")
	f.StringVar(&owner, "owner", "", "private key file of the owner's account")
	f.StringVar(&model, "model", "", "name or ID of the device model; optional if the manufacturer has only one model")
	f.StringVar(&title, "title", "", "display name of the device")
	f.Float64Var(&lat, "lat", 0, "latitude in degrees; the ledger stores three decimal places")
	f.Float64Var(&lon, "lon", 0, "longitude in degrees")
	return func(ctx context.Context, key string) (h portal.Hardware, err error) {
		if h.Key, err = ReadSeed(key); err != nil {
			return h, err
		}
		for _, x := range []struct {
			file string
			into **[32]byte
		}{{maker, &h.Maker}, {owner, &h.Owner}} {
			if x.file == "" {
				continue
			}
			seed, err := ReadSeed(x.file)
			if err != nil {
				return h, err
			}
			*x.into = &seed
		}
		if *certificate != "" {
			if maker != "" || model != "" {
				return h, command.UsageError{Err: errors.New("--certificate already names maker and model: omit --maker and --model")}
			}
			if h.Certificate, err = readCertificate(*certificate); err != nil {
				return h, command.UsageError{Err: err}
			}
		}
		if model != "" {
			if h.Model, err = portal.ParseID(model); err != nil && h.Maker != nil {
				m := portal.Maker{User: portal.User{Portal: f.Lookup("portal").Value.String(), Key: *h.Maker}}
				h.Model, err = m.Model(ctx, model)
			}
			if err != nil {
				return h, command.UsageError{Err: fmt.Errorf("--model: %w", err)}
			}
		}
		if !(math.Abs(lat) <= 90) || !(math.Abs(lon) <= 180) {
			return h, command.UsageError{Err: fmt.Errorf("%v, %v is not a valid latitude and longitude", lat, lon)}
		}
		h.Lat, h.Lon = int32(math.Round(1000*lat)), int32(math.Round(1000*lon))
		h.Title, h.Attributes = title, strings.Join(*attributes, ",")
		return h, nil
	}
}
