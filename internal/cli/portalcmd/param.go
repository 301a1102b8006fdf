// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

func paramCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "param NAME VALUE", Short: "propose or co-sign a change to a ledger parameter", Args: cobra.ExactArgs(2),
		Long: `Signs a parameter change that takes effect at --height. /v1/params lists the parameters, and shows the
current height as "position", which counts transactions.`,
		Example: "  edgebft portal param tier 2 --height 500000 --key shop/keys/administrator-0.key",
	}
	from := cmd.Flags().Uint64("height", 0, "height (position of a transaction) at which the value takes effect; all signatures must be collected before then")
	var change market.ParamSet
	cmd.PreRunE = func(_ *cobra.Command, args []string) (err error) {
		if change, err = parseParamChange(args[0], args[1], *from); err != nil {
			return command.UsageError{Err: err}
		}
		return nil
	}
	a := &approval{Env: c}
	return withAdministratorLogin(cmd, a, func(ctx context.Context, _ []string) error {
		position, err := checkParamChange(ctx, a.portal, change)
		if err != nil {
			return err
		}
		a.note = describeHeight(change.EffectiveAt, position)
		out := command.JSONFields{"param": change.Key.String(), "value": fmt.Sprint(change.Value), "height": fmt.Sprint(change.EffectiveAt)}
		return a.submit(ctx, &change, out, describeParamChange(change))
	})
}

func describeParamChange(p market.ParamSet) string {
	value := fmt.Sprint(p.Value)
	if p.Key == market.StateBudget && p.Value <= math.MaxInt64 {
		value = strict.Bytes(p.Value).String()
	}
	return fmt.Sprintf("%s is %s from operation %d on", p.Key, value, p.EffectiveAt)
}

// describeHeight returns a line with the distance to a future height. Its estimate is for an idle ledger, whose only
// operations are clock ticks.
func describeHeight(height, position uint64) string {
	const minute, hour, day = 60, 60 * 60, 24 * 60 * 60
	distance := height - position
	unit, seconds := "seconds", uint64(1)
	switch {
	case distance >= 2*day:
		unit, seconds = "days", day
	case distance >= 2*hour:
		unit, seconds = "hours", hour
	case distance >= 2*minute:
		unit, seconds = "minutes", minute
	}
	return fmt.Sprintf("the height is %d operations away: about %.0f %s at one operation a second\n",
		distance, float64(distance)/float64(seconds), unit)
}

func parseParamChange(name, value string, from uint64) (p market.ParamSet, err error) {
	p.EffectiveAt = from
	if p.Key, err = market.ParamNamed(name); err != nil {
		return p, err
	}
	if p.Value, err = parseParamValue(p.Key, value); err != nil {
		return p, fmt.Errorf("%s: %w", name, err)
	}
	switch {
	case p.Key == market.RulesVersion:
		return p, errors.New("to raise the rules version, use edgebft cluster upgrade --rules")
	case p.Key == market.Tier && p.Value < 2:
		return p, errors.New("tier can only be set to 2, because funds may be locked in the tier 2 markets")
	case p.Key == market.StateBudget && p.Value == 0:
		return p, errors.New("a state budget cannot be removed; set a larger one instead")
	}
	return p, p.Key.Check(p.Value)
}

// parseParamValue parses a whole number. The state budget may also have a unit, such as MiB.
func parseParamValue(key market.Param, text string) (uint64, error) {
	value, err := strconv.ParseUint(text, 10, 64)
	switch {
	case err == nil:
		return value, nil
	case key == market.StateBudget:
		var size strict.Bytes
		if err := size.ParseScalar(text); err != nil || size >= 0 {
			return uint64(size), err
		}
		return 0, fmt.Errorf("the size %q is negative", text)
	}
	return 0, fmt.Errorf("%q is not a whole number", text)
}

// checkParamChange detects a change that the ledger would reject, before any administrator signs it. It returns the
// ledger's current position.
func checkParamChange(ctx context.Context, portal *client.Client, change market.ParamSet) (uint64, error) {
	var known struct {
		Applied, Position uint64 `json:",string"`
		Params            map[string]string
	}
	if err := portal.Get(ctx, "/v1/params", &known); err != nil {
		return 0, err
	}
	rules, _ := strconv.ParseUint(known.Params[market.RulesVersion.String()], 10, 64)
	position := max(known.Position, known.Applied) // portals of earlier releases report only Applied
	switch {
	case rules < change.Key.Since():
		return 0, command.UsageError{Err: fmt.Errorf("this ledger's rules do not support %s; raise them with edgebft cluster upgrade --rules %d", change.Key, market.MaxRules())}
	case change.EffectiveAt <= position+1:
		return 0, command.UsageError{Err: fmt.Errorf("--height: the ledger is at position %d; choose a later height that leaves time to collect all signatures", position)}
	}
	return position, nil
}
