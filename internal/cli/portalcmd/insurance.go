// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

func insuranceCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "cover", Short: "offer and buy per-minute parametric insurance"}
	var u portal.Covers
	var terms market.CoverOpen
	open := &cobra.Command{
		Use: "open DEVICE", Short: "offer an insurance policy to an account and lock the payout", Args: cobra.ExactArgs(1),
		Long: `Offers a policy and prints its id and terms. A device reading at or above the threshold during the paid
period triggers the full payout. You must trust the device, anyone who holds its key, and the --gateway account.`,
		Example: "  edgebft portal cover open 00112233445566778899aabbccddeeff --key shop/keys/alice.key --insured 13 --threshold 100 --sum 5000 --minute-price 2",
	}
	f := open.Flags()
	f.Uint64Var(&terms.Insured, "insured", 0, "account that pays the premium and receives the payout")
	f.Int64Var(&terms.Threshold, "threshold", 0, "minimum reading that triggers the payout")
	f.Uint16Var(&terms.Unit, "unit", 1, "unit number of the reading, as listed at /v1/vocabulary")
	f.Uint64Var(&terms.Sum, "sum", 0, "payout amount")
	f.Uint64Var(&terms.MinutePrice, "minute-price", 0, "premium per minute")
	f.Uint64Var(&terms.Gateway, "gateway", 0, "the device's appointed gateway account, if its readings also count")
	requireFlags(open, "insured", "threshold", "sum", "minute-price")
	withUserFlags(open, &u.User, policyAction(c, func(ctx context.Context, device market.ID) (portal.Cover, error) {
		terms.Device = device
		x, err := u.Open(ctx, terms)
		if err == nil && !c.JSON {
			fmt.Fprintf(c.Out, "%x\n", x.ID)
		}
		return x, err
	}))

	show := &cobra.Command{Use: "show COVER", Short: "show a policy's terms and paid period", Args: cobra.ExactArgs(1)}
	addPortalFlags(show.Flags(), &u.Portal)
	withInterruptibleAction(show, policyAction(c, u.Show))

	pay := &cobra.Command{Use: "pay COVER", Short: "prepay the premium, starting now or extending the paid period", Args: cobra.ExactArgs(1)}
	pay.Long = `Prepays the premium. If the device has 128 or more paid policies, its owner is also paid
hold_price (1 token by default) per hour.`
	minutes := pay.Flags().Uint32("minutes", 0, "number of minutes to pay for")
	requireFlags(pay, "minutes")
	withUserFlags(pay, &u.User, policyAction(c, func(ctx context.Context, cover market.ID) (portal.Cover, error) { return u.Pay(ctx, cover, *minutes) }))

	end := &cobra.Command{Use: "close COVER", Short: "stop accepting premiums and reclaim the locked payout when the paid period ends", Args: cobra.ExactArgs(1)}
	withUserFlags(end, &u.User, policyAction(c, u.Close))

	report := &cobra.Command{
		Use: "report", Short: "submit a device reading to the ledger", Args: cobra.NoArgs,
		Long: `Submits a reading, which triggers the payout of every policy whose terms it meets. --key is the device's
key; the device needs its own account ("portal account open").`,
		Example: "  edgebft portal cover report --key sensor.key --value 120",
	}
	value, unit := report.Flags().Int64("value", 0, "measured value"), report.Flags().Uint16("unit", 1, "unit number of the reading, as listed at /v1/vocabulary")
	requireFlags(report, "value")
	withUserFlags(report, &u.User, func(ctx context.Context, _ []string) error {
		number, err := u.Report(ctx, *value, *unit)
		if err != nil {
			return err
		}
		return c.PrintResult(command.JSONFields{"reading": fmt.Sprint(number)}, "reading %d is in the ledger\n", number)
	})
	cmd.AddCommand(open, show, pay, end, report)
	return cmd
}

// policyAction returns an action that passes its ID argument to the given function, and prints the resulting insurance
// policy.
func policyAction(c *command.Env, run func(context.Context, market.ID) (portal.Cover, error)) action {
	return func(ctx context.Context, args []string) error {
		id, err := portal.ParseID(args[0])
		if err != nil {
			return command.UsageError{Err: err}
		}
		x, err := run(ctx, id)
		if err != nil {
			return err
		}
		return c.PrintResult(command.JSONFields{
			"cover": fmt.Sprintf("%x", x.ID), "state": x.State, "device": x.Device, "gateway": fmt.Sprint(x.Gateway),
			"insurer": fmt.Sprint(x.Insurer), "insured": fmt.Sprint(x.Insured), "unit": x.Unit,
			"threshold": fmt.Sprint(x.Threshold), "sum": fmt.Sprint(x.Sum), "minutePrice": fmt.Sprint(x.MinutePrice),
			"remainingMs": fmt.Sprint(x.Left.Milliseconds()),
		}, "%v\n", x)
	}
}
