// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/portal"
)

func portalParcelCommand(c *common) *cobra.Command {
	cmd := &cobra.Command{
		Use: "parcel", Short: "track shipments with EPCIS 2.0 events and pay on delivery",
		Long: `A parcel is identified by the URI in its events, such as urn:epc:id:sscc:0614141.1234567890. The events
stay in their files; the ledger stores only their hashes.`,
	}
	var t portal.Trip
	t.Told = c.line
	anchor := &cobra.Command{
		Use: "anchor FILE...", Short: "anchor the events of EPCIS 2.0 documents in the ledger", Args: cobra.MinimumNArgs(1),
		Long: `Reads documents or single events in JSON or JSON-LD, and anchors the commissioning, shipping, receiving
and temperature events in time order. Nothing is submitted if any event is malformed or describes repacking. Events
already in the ledger are skipped.`,
		Example: "  edgebft portal parcel anchor events.json --key shop/keys/alice.key",
	}
	simulate := &cobra.Command{
		Use: "simulate PARCEL", Short: "simulate packing and shipping a parcel, with temperature reports", Args: cobra.ExactArgs(1),
		Example: "  edgebft portal parcel simulate urn:epc:id:sscc:0614141.1234567890 --key shop/keys/alice.key --celsius 4.5,9.1,9.4",
	}
	simulate.Flags().Float64SliceVar(&t.Celsius, "celsius", nil, "temperatures to report in transit")
	simulate.Flags().DurationVar(&t.Pause, "pause", time.Second, "delay before each temperature report")
	receive := &cobra.Command{
		Use: "receive PARCEL", Short: "confirm delivery of a parcel and release the payment", Args: cobra.ExactArgs(1),
		Example: "  edgebft portal parcel receive urn:epc:id:sscc:0614141.1234567890 --key shop/keys/bob.key",
	}
	for _, x := range []*cobra.Command{anchor, simulate} {
		x.Flags().Uint64Var(&t.To, "to", 0, "recipient account of shipped parcels (default: the account chosen by the buyer)")
		x.Flags().Uint64Var(&t.Sensor, "sensor", 0, "additional account allowed to report temperatures of new parcels")
	}
	for x, run := range map[*cobra.Command]func(context.Context) error{simulate: t.Ship, receive: t.Receive} {
		x.Flags().StringVar(&t.Save, "save", "edgebft-events", "directory for the anchored documents")
		asUser(x, &t.User, func(ctx context.Context, args []string) error {
			t.Parcel = args[0]
			if err := t.Check(); err != nil {
				return usageError{err}
			}
			return run(ctx)
		})
	}
	asUser(anchor, &t.User, func(ctx context.Context, files []string) error {
		events, err := portal.ReadEvents(files...)
		if err != nil {
			return usageError{err}
		}
		return t.Anchor(ctx, events)
	})
	cmd.AddCommand(portalParcelOrder(c), anchor, simulate, receive)
	return cmd
}

func portalParcelOrder(c *common) *cobra.Command {
	var e portal.Escrow
	cmd := &cobra.Command{
		Use: "order PARCEL", Short: "place the payment for a parcel in escrow until delivery", Args: cobra.ExactArgs(1),
		Long: `Locks the payment and prints the parcel's ledger id. The shipper is paid on timely delivery, less the
penalty if the parcel exceeded its temperature limit.`,
		Example: "  edgebft portal parcel order urn:epc:id:sscc:0614141.1234567890 --key shop/keys/bob.key --price 10000 --max-celsius 8 --penalty 15",
	}
	f := cmd.Flags()
	f.Uint64Var(&e.Amount, "price", 0, "payment to the shipper")
	f.Uint64Var(&e.Consignee, "to", 0, "recipient account (default: your account)")
	f.DurationVar(&e.Within, "within", 48*time.Hour, "delivery deadline, after which the payment is refunded in full")
	f.Float64Var(&e.Celsius, "max-celsius", 0, "temperature limit, to a tenth of a degree")
	f.Float64Var(&e.Penalty, "penalty", 0, "percentage of the price refunded if the temperature limit is exceeded")
	needs(cmd, "price")
	return asUser(cmd, &e.User, func(ctx context.Context, args []string) error {
		if f.Changed("max-celsius") != f.Changed("penalty") {
			return usageError{errors.New("--max-celsius and --penalty must be used together")}
		}
		if !f.Changed("max-celsius") {
			e.Celsius = noLimit
		}
		e.Parcel = args[0]
		if err := e.Check(); err != nil {
			return usageError{err}
		}
		id, err := e.Lock(ctx)
		if err == nil {
			fmt.Fprintf(c.out, "%x\n", id)
		}
		return err
	})
}

// noLimit is a temperature in °C that no parcel has.
const noLimit = 1000
