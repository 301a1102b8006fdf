// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
)

const replacedChannelsHelp = `

A payment channel accepts the promises of the key that opened it, so that a new key voids no debt. The command starts
settling the old key's channels, for one fee each, and prints what that key can spend until they close.`

// finishRekey settles the payment channels that were opened with the replaced key, and then prints the command's result
// and a list of those channels.
func finishRekey(ctx context.Context, c *command.Env, next portal.User, result command.JSONFields, text string) error {
	h := portal.AccountHolder{User: next}
	channels, err := h.SettleReplacedChannels(ctx)
	for _, ch := range channels {
		state, end := "settling", ch.Until.Format(time.RFC1123)
		if ch.Until.IsZero() {
			state, end = "still open", "it is settled"
		}
		text += fmt.Sprintf("\nChannel %s of account %d is %s.\n"+
			"The old key can pay up to %d tokens from it to account %d until %s.\n",
			ch.Channel, ch.Payer, state, ch.Deposit, ch.Recipient, end)
	}
	if len(channels) > 0 {
		result["channels"] = channels
		text += "\nUnclaimed deposits are then refunded. To keep paying, run \"portal channel open\" with the new key.\n"
	}
	if err != nil {
		err = fmt.Errorf("the key is replaced, but you must rerun the command to settle its channels: %w", err)
	}
	return cmp.Or(c.PrintResult(result, "%s", text), err)
}
