// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/portal"
)

// scheduleFlags are those that the operator of a market for energy and its households agree on.
func scheduleFlags(f *pflag.FlagSet, s *portal.Schedule) {
	f.Uint32Var(&s.Market, "market", 1, "number of the neighbourhood's market")
	f.DurationVar(&s.Length, "slot", 15*time.Minute, "how long its slots are")
}

func portalSlotsCommand(c *common) *cobra.Command {
	var s portal.Slots
	cmd := &cobra.Command{
		Use: "slots", Short: "keep a market for energy open", Args: cobra.NoArgs,
		Long: `Opens the next slot whenever the gate of one has closed, and prints its number: the second since 1970 at which it begins. The ledger clears each slot by itself.
It runs until it is interrupted, and goes on after a restart. The account needs the role market_operator.`,
		Example: "  edgebft portal slots --key operator.key --market 1 --floor 5 --cap 40",
	}
	f := cmd.Flags()
	scheduleFlags(f, &s.Schedule)
	f.DurationVar(&s.Gate, "gate", 0, "how long before a slot its gate closes (a third of the slot, so 5m for a quarter of an hour)")
	f.Uint32Var(&s.Floor, "floor", 0, "least price of a kWh, which is also paid for energy that is left over")
	f.Uint32Var(&s.Cap, "cap", 0, "highest price of a kWh, which is also charged for energy that is missing")
	needs(cmd, "cap")
	return asUser(cmd, &s.User, func(ctx context.Context, _ []string) error {
		if !f.Changed("gate") {
			s.Gate = s.Length / 3
		}
		if err := s.Check(); err != nil {
			return usageError{err}
		}
		s.Logger = slog.New(slog.NewTextHandler(c.err, nil))
		s.Opened = func(slot uint64, gate time.Time) {
			fmt.Fprintf(c.out, "slot %d takes orders until %s\n", slot, gate.Format(time.TimeOnly))
		}
		return s.Run(ctx)
	})
}

func portalMeterCommand(c *common) *cobra.Command {
	var m portal.Meter
	cmd := &cobra.Command{
		Use: "meter KEY", Short: "be a simulated household that trades energy with its neighbours", Args: cobra.ExactArgs(1),
		Long: `Orders in each open slot, by a profile or by fixed numbers, and reports after the slot how much of what it traded has flowed. The secret in the file KEY has an
account with the role meter, which trades itself. With --owner the meter is a device, and its owner trades; with --maker, too, a new one is registered.
It runs until it is interrupted, and goes on after a restart without ordering twice.`,
		Example: `  edgebft portal meter meter.key --market 1 --profile solar
  edgebft portal meter meter.key --maker shop/keys/maker.key --owner shop/keys/alice.key --sell 1500 --price 20 --flowed 1000`,
	}
	f := cmd.Flags()
	portalURL(f, &m.Portal)
	hardware := hardwareFlags(f)
	scheduleFlags(f, &m.Schedule)
	profile := f.String("profile", "home", "home, or solar for one with panels on its roof")
	buy, sell := f.Uint32("buy", 0, "Wh to buy in each slot, instead of a profile"), f.Uint32("sell", 0, "Wh to sell in each slot")
	flowed := f.Uint32("flowed", 0, "Wh that flow in each slot, if not those of --buy or --sell")
	price := f.Uint32("price", 0, "most to pay for a kWh, or least to take (the middle between floor and cap)")
	cmd.MarkFlagsMutuallyExclusive("profile", "buy", "sell")
	return untilInterrupted(cmd, func(ctx context.Context, args []string) (err error) {
		if m.Profile, err = portal.Simulated(*profile); err != nil {
			return usageError{fmt.Errorf("--profile: %w", err)}
		}
		wh, sign := *sell, int32(1)
		if f.Changed("buy") {
			wh, sign = *buy, -1
		}
		fixed := f.Changed("buy") || f.Changed("sell")
		if !f.Changed("flowed") {
			*flowed = wh
		} else if !fixed {
			return usageError{errors.New("--flowed goes with --buy or --sell")}
		}
		if max(wh, *flowed) > math.MaxInt32 {
			return usageError{fmt.Errorf("a meter counts up to %d Wh in a slot", math.MaxInt32)}
		}
		if fixed {
			m.Profile = portal.Fixed(sign*int32(wh), sign*int32(*flowed))
		}
		if f.Changed("price") {
			m.Price = price
		}
		if err := m.Check(); err != nil {
			return usageError{err}
		}
		if m.Hardware, err = hardware(args[0]); err != nil {
			return err
		}
		m.Logger, m.Told = slog.New(slog.NewTextHandler(c.err, nil)), c.line
		return m.Run(ctx)
	})
}
