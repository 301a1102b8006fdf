// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
)

func parcelCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "parcel", Short: "track shipments with EPCIS 2.0 events and pay on delivery",
		Long: `A parcel is named by a URI, such as urn:epc:id:sscc:0614141.1234567890. The GS1 Digital Link and the
element string of the same key name the same parcel. The events stay in their files; the ledger stores only their
hashes. A new parcel ID costs hold_price (1 token by default).`,
	}
	var t portal.Trip
	var payees []uint
	anchor := &cobra.Command{
		Use: "anchor FILE...", Short: "anchor the events of EPCIS 2.0 documents in the ledger", Args: cobra.MinimumNArgs(1),
		Long: `Reads documents or single events in JSON or JSON-LD, and anchors the commissioning, shipping, receiving
and temperature events in time order. Events that do not concern the ledger are skipped and counted. All files are
checked against the ledger first, and nothing is submitted if an event is malformed or would be rejected. After an
interruption, rerun the command to submit the rest.`,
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
		Long: `Confirms the delivery and pays the shipper. If the order names no payee, any account can have shipped the
parcel. The command then pays only an account in --payee or, without that flag, the account named in the parcel's
shipping document, which you got from your seller and keep in the directory of --save.`,
		Example: "  edgebft portal parcel receive urn:epc:id:sscc:0614141.1234567890 --key shop/keys/bob.key",
	}
	for _, x := range []*cobra.Command{anchor, simulate} {
		x.Flags().Uint64Var(&t.To, "to", 0, "recipient account of shipped parcels (default: the account chosen by the buyer)")
		x.Flags().Uint64Var(&t.Sensor, "sensor", 0, "additional account allowed to report temperatures of new parcels")
	}
	for _, x := range []*cobra.Command{anchor, receive} {
		x.Flags().UintSliceVar(&payees, "payee", nil, "seller `accounts` that a receipt may pay, for orders that name no payee")
	}
	prepare := func(stream bool) *parcelReport {
		for _, number := range payees {
			t.Payees = append(t.Payees, uint64(number))
		}
		r := &parcelReport{c: c, streamsJSON: stream}
		t.OnEvent = r.add
		if !c.JSON {
			t.Told = c.PrintLine
		}
		return r
	}
	for x, run := range map[*cobra.Command]func(context.Context) error{simulate: t.Ship, receive: t.Receive} {
		x.Flags().StringVar(&t.Save, "save", "edgebft-events", "directory for the anchored documents")
		withUserFlags(x, &t.User, func(ctx context.Context, args []string) error {
			t.Parcel = args[0]
			if err := t.Check(); err != nil {
				return command.UsageError{Err: err}
			}
			defer prepare(true).printCost()
			return run(ctx)
		})
	}
	withUserFlags(anchor, &t.User, func(ctx context.Context, files []string) error {
		events, err := portal.ReadEvents(files...)
		if err != nil {
			return command.UsageError{Err: err}
		}
		r := prepare(false)
		defer r.printCost()
		// Report an interruption as a failure. Returning the cancellation error would give exit code 0.
		if err := t.Anchor(ctx, events); err != nil && ctx.Err() != nil {
			return fmt.Errorf("interrupted after %d events: rerun the command to anchor the rest", len(r.Events))
		} else if err != nil {
			return err
		}
		return r.printTotals()
	})
	cmd.AddCommand(parcelOrderCommand(c), anchor, simulate, receive)
	return cmd
}

// parcelReport collects the results of a command's events.
type parcelReport struct {
	Anchored  int                  `json:"anchored"`
	Duplicate int                  `json:"duplicate"`
	Skipped   int                  `json:"skipped"`
	Cost      uint64               `json:"cost,string"`
	Events    []portal.EventResult `json:"events"`

	c           *command.Env
	streamsJSON bool // --json prints one line per event
}

func (r *parcelReport) add(e portal.EventResult) {
	r.Events, r.Cost = append(r.Events, e), r.Cost+e.Cost
	switch e.Status {
	case "anchored":
		r.Anchored++
	case "duplicate":
		r.Duplicate++
	default:
		r.Skipped++
	}
	if r.streamsJSON && r.c.JSON {
		_ = json.NewEncoder(r.c.Out).Encode(e)
	}
	if e.Shipper != 0 && !r.c.Quiet {
		fmt.Fprintf(r.c.Err, "The shipper is account %d.\n", e.Shipper)
	}
}

func (r *parcelReport) printCost() {
	if r.Cost != 0 && !r.c.Quiet {
		fmt.Fprintf(r.c.Err, "Tokens paid for new parcel IDs: %d\n", r.Cost)
	}
}

func (r *parcelReport) printTotals() error {
	if r.c.JSON {
		return json.NewEncoder(r.c.Out).Encode(r)
	}
	if !r.c.Quiet {
		fmt.Fprintf(r.c.Err, "%d anchored, %d already in the ledger, %d skipped\n", r.Anchored, r.Duplicate, r.Skipped)
	}
	return nil
}

func parcelOrderCommand(c *command.Env) *cobra.Command {
	var e portal.Escrow
	cmd := &cobra.Command{
		Use: "order PARCEL", Short: "place the payment for a parcel in escrow until delivery", Args: cobra.ExactArgs(1),
		Long: `Locks the payment and prints the parcel's ledger id. The shipper is paid on timely delivery, less the
penalty if the parcel exceeded its temperature limit. Name the seller with --payee; otherwise the receipt for a parcel
that does not exist yet must name the seller. A deposit of hold_price (1 token by default) per hour of --within is
also locked, and is forfeited without delivery.`,
		Example: "  edgebft portal parcel order urn:epc:id:sscc:0614141.1234567890 --key shop/keys/bob.key --payee 12 --price 10000 --max-celsius 8 --penalty 15",
	}
	f := cmd.Flags()
	f.Uint64Var(&e.Amount, "price", 0, "payment to the shipper")
	f.Uint64Var(&e.Payee, "payee", 0, "seller account to pay (default: the custodian, if the parcel exists)")
	f.Uint64Var(&e.Consignee, "to", 0, "recipient account (default: your account)")
	f.DurationVar(&e.Within, "within", 48*time.Hour, "delivery deadline, after which the payment is refunded in full")
	f.Float64Var(&e.Celsius, "max-celsius", 0, "temperature limit, to a tenth of a degree")
	f.Float64Var(&e.Penalty, "penalty", 0, "percentage of the price refunded if the temperature limit is exceeded")
	requireFlags(cmd, "price")
	return withUserFlags(cmd, &e.User, func(ctx context.Context, args []string) error {
		if f.Changed("max-celsius") != f.Changed("penalty") {
			return command.UsageError{Err: errors.New("--max-celsius and --penalty must be used together")}
		}
		if !f.Changed("max-celsius") {
			e.Celsius = noTemperatureLimit
		}
		e.Parcel = args[0]
		if err := e.Check(); err != nil {
			return command.UsageError{Err: err}
		}
		o, err := e.Place(ctx)
		if err != nil {
			return err
		}
		return printParcelOrder(c, &e, &o)
	})
}

func printParcelOrder(c *command.Env, e *portal.Escrow, o *portal.ParcelOrder) error {
	err := c.PrintResult(command.JSONFields{
		"parcel": fmt.Sprintf("%x", o.Parcel), "name": e.Parcel, "price": fmt.Sprint(e.Amount),
		"payee": fmt.Sprint(o.Payee), "deposit": fmt.Sprint(o.Deposit), "deadline": o.Deadline.UTC(),
	}, "%x\n", o.Parcel)
	if o.Warning != "" {
		fmt.Fprintln(c.Err, "warning:", o.Warning)
	}
	if e.Payee == 0 && o.Payee != 0 {
		fmt.Fprintf(c.Err, "The payee is account %d, which has the parcel.\n", o.Payee)
	}
	if o.Deposit != 0 && !c.Quiet {
		fmt.Fprintf(c.Err, "A deposit of %d is also locked. Delivery refunds it, up to the amount paid.\n", o.Deposit)
	}
	return err
}

// noTemperatureLimit is a temperature in °C that no parcel reaches.
const noTemperatureLimit = 1000
