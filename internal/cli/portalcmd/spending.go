// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal/payer"
)

func spendingCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "spending", Short: "limit and list what a key spends on calls",
		Long: `Reads and changes the directory NAME.spending next to NAME.key, which "portal call" and the Go and Python
clients share. For a read-only key, they use a directory below $XDG_STATE_HOME. Needs no portal.
See docs/marketplace/paid-calls.md.`,
	}
	cmd.AddCommand(spendingLimitCommand(c), spendingListCommand(c))
	return cmd
}

func withPayerTransport(cmd *cobra.Command, run func(context.Context, *payer.Transport) error) *cobra.Command {
	key := cmd.Flags().String("key", defaultKeyFile, "private key file of the paying account")
	return withInterruptibleAction(cmd, failIfInterrupted(func(ctx context.Context, _ []string) error {
		t, err := payer.Open("", *key)
		if err != nil {
			return err
		}
		return run(ctx, t)
	}))
}

func spendingLimitCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "limit", Short: "show or change the limits per call and per day", Args: cobra.NoArgs,
		Long:    "Prints the limits, after changing those whose flags are given. Running programs apply them at once.",
		Example: "  edgebft portal spending limit --key controller.key --per-call 5 --per-day 200",
	}
	f := cmd.Flags()
	f.Uint64("per-call", 0, "highest price of a call (initially 10)")
	f.Uint64("per-day", 0, "tokens per UTC day, including fees (initially 1000)")
	f.Uint64("deposit", 0, "tokens to keep in each channel; 0 starts with ten calls' price and grows with use")
	return withPayerTransport(cmd, func(ctx context.Context, t *payer.Transport) error {
		l, used, err := t.Limits(ctx)
		set := false
		for name, limit := range map[string]*uint64{"per-call": &l.PerCall, "per-day": &l.PerDay, "deposit": &l.Deposit} {
			if f.Changed(name) {
				*limit, _ = f.GetUint64(name)
				set = true
			}
		}
		if err == nil && set || f.Changed("per-call") && f.Changed("per-day") { // both replace corrupt limits
			err = t.SetLimits(ctx, l)
		}
		if err != nil {
			return err
		}
		deposit := fmt.Sprint(l.Deposit)
		if l.Deposit == 0 {
			deposit = "grows with use, up to the daily limit or a tenth of the tokens"
		}
		return c.PrintResult(struct {
			payer.Limits
			Used uint64 `json:"usedToday,string"`
		}{l, used}, "per call: %d\nper day:  %d (%d used today)\ndeposit:  %s\n", l.PerCall, l.PerDay, used, deposit)
	})
}

func spendingListCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "list the payments by day, device and route", Args: cobra.NoArgs,
		Long: `Prints the totals by UTC day, device and route. With --json, prints a line per payment, with its time and
path. A call is unconfirmed while it runs or after an interruption, until the next paid call to that device.`,
		Example: "  edgebft portal spending list --key controller.key --days 7",
	}
	days := cmd.Flags().Uint16("days", 30, "days to list, including today")
	return withPayerTransport(cmd, func(_ context.Context, t *payer.Transport) error {
		if *days == 0 {
			return command.UsageError{Err: errors.New("--days must be at least 1")}
		}
		since := time.Now().UTC().AddDate(0, 0, 1-int(*days))
		if !c.JSON {
			return printSpending(c, t, since)
		}
		var writeErr error
		err := t.Payments(since, func(p payer.Payment) { writeErr = cmp.Or(writeErr, json.NewEncoder(c.Out).Encode(p)) })
		return cmp.Or(err, writeErr)
	})
}

func printSpending(c *command.Env, t *payer.Transport, since time.Time) error {
	counts, tokens, total := map[string]uint64{}, map[string]uint64{}, uint64(0)
	err := t.Payments(since, func(p payer.Payment) {
		row := p.Time.UTC().Format(time.DateOnly) + "\t" + p.Device + "\t" + p.Route
		if p.Unconfirmed {
			row += " (unconfirmed)"
		} else {
			total += p.Amount
		}
		counts[row]++
		tokens[row] += p.Amount
	})
	table := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "day\tdevice\troute\tpayments\ttokens")
	for _, row := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(table, "%s\t%d\t%d\n", row, counts[row], tokens[row])
	}
	fmt.Fprintf(table, "total\t\t\t\t%d\n", total)
	return cmp.Or(err, table.Flush())
}
