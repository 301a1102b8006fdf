// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/founders"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// usualCar is what a simulated station charges unless it is told otherwise.
var usualCar = portal.Car{Wh: 41_120, Takes: 150 * time.Minute, Real: 3 * time.Second}

func portalChargerCommand(c *common) *cobra.Command {
	var x portal.Charger
	var tariff market.Tariff
	car := usualCar
	cmd := &cobra.Command{
		Use: "charger KEY", Short: "bill for a charging station that speaks OCPP 2.0.1, real or simulated", Args: cobra.ExactArgs(1),
		Long: `Is what the station calls its management system. It lets charge who has reserved, and tells the ledger of each start and stop. The secret of the
station is in the file KEY. With the keys of its maker and owner a new station is registered, and with the owner's the tariff is set: all of it if any
price is given. It prints the id of the station and the URL for it, and then a record of each charge. It goes on after a restart.`,
		Example: `  edgebft portal charger station.key --maker shop/keys/maker.key --owner shop/keys/alice.key --kwh-price 25 --hour-price 60 --simulate
  edgebft portal charger station.key --owner alice.key --listen 192.168.1.7:9000 --name garage --password garage.password`,
	}
	f := cmd.Flags()
	portalURL(f, &x.Portal)
	hardware := hardwareFlags(f)
	f.Uint64Var(&tariff.KwhPrice, "kwh-price", 0, "price of a kWh")
	f.Uint32Var(&tariff.StepWh, "step", 1, "energy is billed in steps of so many Wh")
	f.Uint64Var(&tariff.HourPrice, "hour-price", 0, "price of an hour of charging")
	f.Uint64Var(&tariff.Flat, "flat-price", 0, "what each charge costs on top")
	f.Uint64Var(&tariff.MinPrice, "least-price", 0, "least that a charge costs")
	f.StringVar(&x.Listen, "listen", "127.0.0.1:9000", "address for the station; beyond this machine it needs --password")
	f.StringVar(&x.Name, "name", "station", "identity of the station in OCPP")
	password := f.String("password", "", "file with the password of the station: 16 to 40 characters")
	f.StringVar(&x.Certificate, "tls-certificate", "", "file of a certificate (PEM), for wss://")
	f.StringVar(&x.CertificateKey, "tls-key", "", "file of its key (PEM)")
	f.StringVar(&x.Charges, "charges", "", "file that keeps what the station has reported (beside the key file)")
	simulate := f.Bool("simulate", false, "be the station, too: a car charges whenever somebody reserves")
	f.Uint32Var(&car.Wh, "car-wh", car.Wh, "what a simulated car takes")
	f.DurationVar(&car.Takes, "car-time", car.Takes, "how long that is by the station's clock")
	f.DurationVar(&car.Real, "car-wait", car.Real, "how long it is by yours")
	cmd.MarkFlagsRequiredTogether("tls-certificate", "tls-key")
	return untilInterrupted(cmd, func(ctx context.Context, args []string) (err error) {
		if x.Hardware, err = hardware(args[0]); err != nil {
			return err
		}
		if slices.ContainsFunc([]string{"kwh-price", "step", "hour-price", "flat-price", "least-price"}, f.Changed) {
			x.Tariff = &tariff
		}
		if car.Takes < 0 || car.Takes > 24*time.Hour || car.Real < 0 {
			return usageError{errors.New("--car-time is from 0s to 24h, and --car-wait 0s or more")}
		}
		if *simulate {
			x.Car = &car
		}
		if *password != "" {
			if x.Password, err = passwordIn(*password); err != nil {
				return usageError{fmt.Errorf("--password: %w", err)}
			}
		}
		if x.Charges == "" {
			key, err := place(args[0])
			if err != nil {
				return err
			}
			x.Charges = strings.TrimSuffix(key, founders.KeySuffix) + "-charges.json"
		}
		x.Logger, x.Stopped = slog.New(slog.NewTextHandler(c.err, nil)), c.line
		x.Ready = func(url string) { fmt.Fprintf(c.out, "%x\n%s\n", x.ID(), url) }
		return x.Run(ctx)
	})
}

// passwordIn reads a file that has nothing but a password, however an editor has saved it.
func passwordIn(file string) (string, error) {
	text, err := os.ReadFile(file)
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

func portalChargeCommand(c *common) *cobra.Command {
	cmd := &cobra.Command{Use: "charge", Short: "charge a car: reserve a connector, and pay"}
	var d portal.Driver
	reserve := &cobra.Command{
		Use: "reserve STATION", Short: "reserve a connector, and lock the most that you will pay", Args: cobra.ExactArgs(1),
		Long: `Prints the id of the session, and below it the token to enter at the station and the tariff. Keep the token to yourself. If no charge begins in time,
the money comes back.`,
		Example: "  edgebft portal charge reserve 00112233445566778899aabbccddeeff --key shop/keys/bob.key --max 2000",
	}
	most := reserve.Flags().Uint64("max", 0, "the most to pay, which is locked")
	connector := reserve.Flags().Uint8("connector", 1, "which one, from 1: the EVSE in OCPP")
	lasts := reserve.Flags().Duration("for", 15*time.Minute, "how long it waits for you")
	needs(reserve, "max")
	cmd.AddCommand(asUser(reserve, &d.User, onID(c, func(ctx context.Context, station market.ID) (string, error) {
		if *connector == 0 {
			return "", usageError{errors.New("--connector: they count from 1")}
		}
		x, err := d.Reserve(ctx, station, *connector, *most, *lasts)
		return fmt.Sprintf("%x\n%v", x.Session, x), err
	})), asUser(&cobra.Command{
		Use: "show SESSION", Short: "print how a session of yours is, with its token or its bill", Args: cobra.ExactArgs(1),
	}, &d.User, onID(c, d.Show)), asUser(&cobra.Command{
		Use: "pay SESSION", Short: "wait for the end of a charge, and agree to the bill", Args: cobra.ExactArgs(1),
		Long: "The station is paid, and the rest of what was locked comes back at once. Without this the same happens a day later.",
	}, &d.User, onID(c, d.Pay)))
	return cmd
}
