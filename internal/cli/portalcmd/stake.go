// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
)

func stakeCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "stake", Short: "show, deposit and withdraw the stake of a provider or voter"}
	var s portal.Staker
	add := func(sub *cobra.Command, change func(context.Context, uint64) error) {
		sub.Long = `Offers and votes lock free stake. An offer's stake becomes free once the offer has ended and its epochs
are settled. An amount equal to its losses stays locked for t_unbond_ms (by default a day); before rules version 7, the
whole stake does. Withdrawn stake returns to the balance after the same time.

Prints the stake and when it unlocks.`
		cmd.AddCommand(withUserFlags(sub, &s.User, func(ctx context.Context, args []string) (err error) {
			var amount uint64
			if len(args) > 0 {
				if amount, err = strconv.ParseUint(args[0], 10, 64); err != nil || amount == 0 {
					return command.UsageError{Err: fmt.Errorf("%q is not a valid amount; give a whole number above 0", args[0])}
				}
			}
			if change != nil {
				if err := change(ctx, amount); err != nil {
					return err
				}
			}
			x, err := s.Status(ctx)
			if err != nil {
				return err
			}
			return printStake(c, x)
		}))
	}
	add(&cobra.Command{
		Use: "show", Short: "show your stake and when it unlocks", Args: cobra.NoArgs,
		Example: "  edgebft portal stake show --key provider.key",
	}, nil)
	add(&cobra.Command{
		Use: "deposit TOKENS", Short: "move tokens from your balance to your free stake", Args: cobra.ExactArgs(1),
		Example: "  edgebft portal stake deposit 500 --key voter.key",
	}, s.Deposit)
	add(&cobra.Command{
		Use: "withdraw [TOKENS]", Short: "return free stake, by default all, to your balance", Args: cobra.MaximumNArgs(1),
		Example: "  edgebft portal stake withdraw --key provider.key",
	}, s.Withdraw)
	return cmd
}

func printStake(c *command.Env, x portal.StakeStatus) error {
	const layout = time.DateTime + " MST"
	text := fmt.Sprintf("balance %d, free stake %d\n", x.Balance, x.Free)
	offered, unbonding := []command.JSONFields{}, []command.JSONFields{}
	for _, l := range x.Offered {
		row, when := command.JSONFields{"service": fmt.Sprintf("%x", l.Service), "amount": fmt.Sprint(l.Amount)}, "by a standing offer"
		if !l.Until.IsZero() {
			row["until"], when = l.Until, "until "+l.Until.Format(layout)
		}
		offered = append(offered, row)
		text += fmt.Sprintf("%d locked for service %x %s\n", l.Amount, l.Service, when)
	}
	for _, l := range x.Unbonding {
		unbonding = append(unbonding, command.JSONFields{"amount": fmt.Sprint(l.Amount), "until": l.Until})
		text += fmt.Sprintf("%d return to the balance at %s\n", l.Amount, l.Until.Format(layout))
	}
	return c.PrintResult(command.JSONFields{
		"balance": fmt.Sprint(x.Balance), "free": fmt.Sprint(x.Free), "offered": offered, "unbonding": unbonding,
	}, "%s", text)
}
