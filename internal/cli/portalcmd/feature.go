// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/base/symlink"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/software"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
)

func featureCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "feature", Short: "sell, buy and check paid features of devices",
		Long: "Unlocks device features that an owner buys from the maker. See docs/marketplace/firmware.md.",
	}
	cmd.AddCommand(featureOfferCommand(c), featureBuyCommand(c), featureCheckCommand(c))
	return cmd
}

func parseFeatureNumber(text string) (uint16, error) {
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0, command.UsageError{Err: fmt.Errorf("%q is not a valid feature: expected a number from 0 to 65535", text)}
	}
	return uint16(n), nil
}

// parseFeatureDuration parses the value of --for. It returns 0 for "forever".
func parseFeatureDuration(text string) (time.Duration, error) {
	d, err := strict.ParseDuration(text)
	if text != "forever" && (err != nil || d < time.Second) {
		return 0, command.UsageError{Err: fmt.Errorf("--for: %q is not a valid period: use 1s or more, such as 30d, or forever", text)}
	}
	return d, nil
}

func featureOfferCommand(c *command.Env) *cobra.Command {
	var maker portal.User
	var terms software.Terms
	cmd := &cobra.Command{
		Use: "offer DEVICE FEATURE FILE", Short: "write an offer to a device's owner, as its maker",
		Args: cobra.ExactArgs(3),
		Long: `Writes a signed offer for feature number FEATURE of DEVICE, an ID or a key file, to FILE. It contains no
secret and costs no fee. The owner can accept it within a week, and you cannot withdraw it. The period starts now, or
when the period that the owner already has ends.`,
		Example: "  edgebft portal feature offer plug.key 7 plug.offer --price 300 --for 30d --key maker.key",
	}
	cmd.Flags().Uint64Var(&terms.Price, "price", 0, "tokens that the owner pays you")
	period := cmd.Flags().String("for", "", "period for which the feature is unlocked, such as 30d, or forever")
	requireFlags(cmd, "price", "for")
	return withUserFlags(cmd, &maker, failIfInterrupted(func(ctx context.Context, args []string) (err error) {
		if terms.Feature, err = parseFeatureNumber(args[1]); err != nil {
			return err
		}
		if terms.Duration, err = parseFeatureDuration(*period); err != nil {
			return err
		}
		if terms.Price == 0 {
			return command.UsageError{Err: errors.New("--price must be at least 1")}
		}
		d, err := lookUpDevice(ctx, maker.Portal, args[0])
		if err != nil {
			return err
		}
		offer, err := d.Offer(ctx, maker.Key, terms)
		if err != nil {
			return err
		}
		if err := writeFeatureOffer(args[2], offer); err != nil {
			return err
		}
		return c.PrintResult(command.JSONFields{"file": args[2], "owner": fmt.Sprint(d.Owner), "until": fmt.Sprint(offer.Until)},
			"send %s to the owner, account %d, who accepts it with portal feature buy\n", args[2], d.Owner)
	}))
}

func writeFeatureOffer(file string, offer *software.Offer) error {
	if _, err := software.ReadOffer(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return command.UsageError{Err: fmt.Errorf("%s exists and is not an offer: choose another name", file)}
	}
	text, err := json.MarshalIndent(offer, "", "  ")
	if err != nil {
		return err
	}
	if file, err = symlink.Target(file); err != nil {
		return err
	}
	return disk.ReplacePublic(file, append(text, '\n'))
}

func featureBuyCommand(c *command.Env) *cobra.Command {
	var owner portal.User
	cmd := &cobra.Command{
		Use: "buy FILE", Short: "accept a maker's offer, as the device's owner", Args: cobra.ExactArgs(1),
		Long: `Pays the maker and unlocks the feature in one transaction. Without --max, it only reports the terms of the
offer in FILE. Rerunning the command never pays twice.`,
		Example: "  edgebft portal feature buy plug.offer --max 300 --key alice.key",
	}
	maxPrice := cmd.Flags().Uint64("max", 0, "maximum price")
	return withUserFlags(cmd, &owner, failIfInterrupted(func(ctx context.Context, args []string) error {
		offer, err := software.ReadOffer(args[0])
		if err != nil {
			return err
		}
		paid, err := offer.Buy(ctx, client.New(owner.Portal), owner.Key, *maxPrice)
		if err != nil {
			return err
		}
		out := command.JSONFields{
			"device": offer.Device, "feature": offer.Feature, "paid": fmt.Sprint(paid), "until": fmt.Sprint(offer.Until),
		}
		if paid == 0 {
			return c.PrintResult(out, "feature %d of device %x is already bought; paid nothing\n", offer.Feature, offer.Device)
		}
		return c.PrintResult(out, "bought feature %d of device %x for %d tokens\n", offer.Feature, offer.Device, paid)
	}))
}

func featureCheckCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "check DEVICE FEATURE", Short: "check whether a feature is unlocked", Args: cobra.ExactArgs(2),
		Long: `Exits with code 0 if feature number FEATURE of DEVICE, an ID or a key file, is unlocked, and with code 4 if
it is locked. After any other code, the state is unknown.`,
		Example: "  edgebft portal feature check plug.key 7",
	}
	return withRegisteredDevice(cmd, func(ctx context.Context, d *software.Device, args []string) error {
		number, err := parseFeatureNumber(args[1])
		if err != nil {
			return err
		}
		f, err := d.Feature(ctx, number)
		if err != nil {
			return err
		}
		out := command.JSONFields{"unlocked": f.Unlocked(), "until": fmt.Sprint(f.Expiry()), "time": fmt.Sprint(f.Now)}
		if !f.Unlocked() {
			return reportNegativeResult(c, out, "feature %d is %v", number, f)
		}
		return c.PrintResult(out, "feature %d is %v\n", number, f)
	})
}
