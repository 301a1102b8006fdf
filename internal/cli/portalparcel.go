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
		Use: "parcel", Short: "follow parcels by their EPCIS 2.0 events, and pay for them when they arrive",
		Long: "A parcel is known by the URI that its events have, such as urn:epc:id:sscc:0614141.1234567890. Events stay in their files; the ledger gets their hashes.",
	}
	var t portal.Trip
	t.Told = c.line
	anchor := &cobra.Command{
		Use: "anchor FILE...", Short: "put the events of EPCIS 2.0 documents into the ledger", Args: cobra.MinimumNArgs(1),
		Long: `Reads documents or single events in JSON or JSON-LD, and anchors commissioning, shipping, receiving and all temperatures in the order of their times. Nothing
is sent if an event is malformed or says that goods were repacked. What the ledger has already is passed over.`,
		Example: "  edgebft portal parcel anchor events.json --key shop/keys/alice.key",
	}
	simulate := &cobra.Command{
		Use: "simulate PARCEL", Short: "make up a trip: pack a parcel, ship it, and report temperatures", Args: cobra.ExactArgs(1),
		Example: "  edgebft portal parcel simulate urn:epc:id:sscc:0614141.1234567890 --key shop/keys/alice.key --celsius 4.5,9.1,9.4",
	}
	simulate.Flags().Float64SliceVar(&t.Celsius, "celsius", nil, "temperatures on the way")
	simulate.Flags().DurationVar(&t.Pause, "pause", time.Second, "time before each of them")
	receive := &cobra.Command{
		Use: "receive PARCEL", Short: "say that a parcel has arrived, which pays its shipper", Args: cobra.ExactArgs(1),
		Example: "  edgebft portal parcel receive urn:epc:id:sscc:0614141.1234567890 --key shop/keys/bob.key",
	}
	for _, x := range []*cobra.Command{anchor, simulate} {
		x.Flags().Uint64Var(&t.To, "to", 0, "account that shipped parcels go to, if not the one that the buyer has named")
		x.Flags().Uint64Var(&t.Sensor, "sensor", 0, "account that may report the temperatures of new parcels, too")
	}
	for x, run := range map[*cobra.Command]func(context.Context) error{simulate: t.Ship, receive: t.Receive} {
		x.Flags().StringVar(&t.Save, "save", "edgebft-events", "directory for the documents that are anchored")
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
		Use: "order PARCEL", Short: "lock the price of a parcel until it arrives", Args: cobra.ExactArgs(1),
		Long:    "Whoever ships the parcel gets the money when it is received in time, less the penalty if it got too warm. Prints the ledger's id of the parcel.",
		Example: "  edgebft portal parcel order urn:epc:id:sscc:0614141.1234567890 --key shop/keys/bob.key --price 10000 --max-celsius 8 --penalty 15",
	}
	f := cmd.Flags()
	f.Uint64Var(&e.Amount, "price", 0, "what the shipper gets")
	f.Uint64Var(&e.Consignee, "to", 0, "account that is to receive the parcel, if not yours")
	f.DurationVar(&e.Within, "within", 48*time.Hour, "how long it may take; then all the money comes back")
	f.Float64Var(&e.Celsius, "max-celsius", 0, "highest temperature that the parcel may have, to a tenth of a degree")
	f.Float64Var(&e.Penalty, "penalty", 0, "part of the price that you keep if it gets warmer, in percent")
	needs(cmd, "price")
	return asUser(cmd, &e.User, func(ctx context.Context, args []string) error {
		if f.Changed("max-celsius") != f.Changed("penalty") {
			return usageError{errors.New("--max-celsius and --penalty go together")}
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
