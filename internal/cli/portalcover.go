// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

func portalCoverCommand(c *common) *cobra.Command {
	cmd := &cobra.Command{Use: "cover", Short: "cover by the minute, which a reading of a device pays out"}
	var u portal.Covers
	var terms market.CoverOpen
	open := &cobra.Command{
		Use: "open DEVICE", Short: "offer cover to an account, and lock its sum", Args: cobra.ExactArgs(1),
		Long: `A reading of the device at or above the threshold, within paid time, pays the whole sum. You trust the device, and whoever has its key.
Prints the id of the cover, and its terms.`,
		Example: "  edgebft portal cover open 00112233445566778899aabbccddeeff --key shop/keys/alice.key --insured 13 --threshold 100 --sum 5000 --minute-price 2",
	}
	f := open.Flags()
	f.Uint64Var(&terms.Insured, "insured", 0, "account that pays the minutes and gets the sum")
	f.Int64Var(&terms.Threshold, "threshold", 0, "least reading that pays")
	f.Uint16Var(&terms.Unit, "unit", 1, "number of its unit, as at /v1/vocabulary")
	f.Uint64Var(&terms.Sum, "sum", 0, "what is paid then")
	f.Uint64Var(&terms.MinutePrice, "minute-price", 0, "price of a minute")
	needs(open, "insured", "threshold", "sum", "minute-price")
	asUser(open, &u.User, onID(c, func(ctx context.Context, device market.ID) (string, error) {
		terms.Device = device
		x, err := u.Open(ctx, terms)
		return fmt.Sprintf("%x\n%v", x.ID, x), err
	}))

	show := &cobra.Command{Use: "show COVER", Short: "print its terms, and how long it is paid for", Args: cobra.ExactArgs(1)}
	portalURL(show.Flags(), &u.Portal)
	untilInterrupted(show, onID(c, u.Show))

	pay := &cobra.Command{Use: "pay COVER", Short: "pay minutes in advance, from now on or from where the paid ones end", Args: cobra.ExactArgs(1)}
	minutes := pay.Flags().Uint32("minutes", 0, "how many minutes")
	needs(pay, "minutes")
	asUser(pay, &u.User, onID(c, func(ctx context.Context, cover market.ID) (portal.Cover, error) { return u.Pay(ctx, cover, *minutes) }))

	end := &cobra.Command{Use: "close COVER", Short: "take no more minutes, and get the sum back after the last one", Args: cobra.ExactArgs(1)}
	asUser(end, &u.User, onID(c, u.Close))

	report := &cobra.Command{
		Use: "report", Short: "as a device, put a reading into the ledger", Args: cobra.NoArgs,
		Long:    `The key is that of the device, which needs an account of its own ("portal account open"). The reading pays all covers that it meets.`,
		Example: "  edgebft portal cover report --key sensor.key --value 120",
	}
	value, unit := report.Flags().Int64("value", 0, "what the device has measured"), report.Flags().Uint16("unit", 1, "number of its unit")
	needs(report, "value")
	asUser(report, &u.User, func(ctx context.Context, _ []string) error {
		number, err := u.Report(ctx, *value, *unit)
		if err == nil {
			fmt.Fprintf(c.out, "reading %d is in the ledger\n", number)
		}
		return err
	})
	cmd.AddCommand(open, show, pay, end, report)
	return cmd
}
