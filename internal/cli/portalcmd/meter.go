// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
)

// addScheduleFlags adds the flags that must be the same for an energy market's operator and its households.
func addScheduleFlags(f *pflag.FlagSet, s *portal.Schedule) {
	f.Uint32Var(&s.Market, "market", 1, "number of the local energy market")
	f.DurationVar(&s.Length, "slot", 15*time.Minute, "duration of a trading slot")
}

func slotsCommand(c *command.Env) *cobra.Command {
	var s portal.Slots
	cmd := &cobra.Command{
		Use: "slots", Short: "open the trading slots of an energy market", Args: cobra.NoArgs,
		Long: `Opens the next trading slot whenever the previous slot stops accepting orders (gate closure). Prints the
slot's number, which is its start time in Unix seconds. The ledger clears each slot automatically. Runs until
interrupted and resumes after a restart. The account needs the market_operator role.`,
		Example: "  edgebft portal slots --key operator.key --market 1 --floor 5 --cap 40",
	}
	f := cmd.Flags()
	addScheduleFlags(f, &s.Schedule)
	f.DurationVar(&s.Gate, "gate", 0, "time from gate closure to the start of the slot (default: a third of the slot)")
	f.Uint32Var(&s.Floor, "floor", 0, "minimum price per kWh, also paid for surplus energy")
	f.Uint32Var(&s.Cap, "cap", 0, "maximum price per kWh, also charged for a shortfall")
	requireFlags(cmd, "cap")
	return withUserFlags(cmd, &s.User, func(ctx context.Context, _ []string) error {
		if !f.Changed("gate") {
			s.Gate = s.Length / 3
		}
		if err := s.Check(); err != nil {
			return command.UsageError{Err: err}
		}
		s.Logger = slog.New(slog.NewTextHandler(c.Err, nil))
		s.Opened = func(slot uint64, gate time.Time) {
			_ = c.PrintResult(command.JSONFields{"market": s.Market, "slot": fmt.Sprint(slot), "gate": gate.UTC()},
				"slot %d takes orders until %s\n", slot, gate.Format(time.TimeOnly))
		}
		return s.Run(ctx)
	})
}

func meterCommand(c *command.Env) *cobra.Command {
	var m portal.Meter
	cmd := &cobra.Command{
		Use: "meter KEY", Short: "simulate a household that trades energy with its neighbours", Args: cobra.ExactArgs(1),
		Long: `Places an order in each open slot, from a load profile or fixed amounts, and reports the delivered
energy after the slot. Runs until interrupted and resumes after a restart without duplicating orders.

A seller locks the offer's value at the price cap as collateral. The collateral for energy sold is forfeited unless the
meter reports within a day of the slot's clearing (or within t_retain_ms, if that is shorter).

KEY is the private key file of an account with the meter role, which trades on its own behalf. With --owner, KEY
belongs to a device that trades on behalf of its owner's account; add --maker to register a new device.`,
		Example: `  edgebft portal meter meter.key --market 1 --profile solar
  edgebft portal meter meter.key --maker shop/keys/maker.key --owner shop/keys/alice.key --sell 1500 --price 20 --flowed 1000`,
	}
	f := cmd.Flags()
	addPortalFlags(f, &m.Portal)
	hardware := addHardwareFlags(f)
	addScheduleFlags(f, &m.Schedule)
	profile := f.String("profile", "home", "load profile: home, or solar for a home with solar panels")
	buy, sell := f.Uint32("buy", 0, "Wh to buy in each slot, instead of a profile"), f.Uint32("sell", 0, "Wh to sell in each slot")
	flowed := f.Uint32("flowed", 0, "Wh actually delivered in each slot (default: the amount of --buy or --sell)")
	price := f.Uint32("price", 0, "limit price per kWh (default: midway between the first slot's floor and cap)")
	cmd.MarkFlagsMutuallyExclusive("profile", "buy", "sell")
	return withInterruptibleAction(cmd, func(ctx context.Context, args []string) (err error) {
		if m.Profile, err = portal.Simulated(*profile); err != nil {
			return command.UsageError{Err: fmt.Errorf("--profile: %w", err)}
		}
		wh, sign := *sell, int32(1)
		if f.Changed("buy") {
			wh, sign = *buy, -1
		}
		fixed := f.Changed("buy") || f.Changed("sell")
		if !f.Changed("flowed") {
			*flowed = wh
		} else if !fixed {
			return command.UsageError{Err: errors.New("--flowed requires --buy or --sell")}
		}
		if max(wh, *flowed) > math.MaxInt32 {
			return command.UsageError{Err: fmt.Errorf("a meter can report at most %d Wh per slot", math.MaxInt32)}
		}
		if fixed {
			m.Profile = portal.Fixed(sign*int32(wh), sign*int32(*flowed))
		}
		if f.Changed("price") {
			m.Price = price
		}
		if err := m.Check(); err != nil {
			return command.UsageError{Err: err}
		}
		if m.Hardware, err = hardware(cmd.Context(), args[0]); err != nil {
			return err
		}
		m.Logger = slog.New(slog.NewTextHandler(c.Err, nil))
		if !c.JSON {
			m.Told = c.PrintLine
		} else {
			m.OnTrade = func(t portal.EnergyTrade) { _ = json.NewEncoder(c.Out).Encode(t) }
		}
		return m.Run(ctx)
	})
}
