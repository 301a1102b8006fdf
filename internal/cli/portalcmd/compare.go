// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
)

func compareCommand(c *command.Env) *cobra.Command {
	return &cobra.Command{
		Use: "compare URL URL [LIST]...", Short: "compare two portals to detect omitted records", Args: cobra.MinimumNArgs(2),
		Long: `Fetches the same lists from two portals and reports the differences. Records carry proofs, so a portal
cannot forge one, but it can omit a record from a list.

LIST is one of ` + strings.Join(portal.Lists, ", ") + `, with optional filters.
All lists are compared by default. The ledger need not be idle during the comparison. Exits with code 4 if the
portals differ.`,
		Example: "  edgebft portal compare http://127.0.0.1:8080 https://portal.example 'devices?class=1&maxPrice=500'",
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			all, err := portal.Compare(ctx, args[0], args[1], args[2:]...)
			if errors.Is(err, portal.ErrNoList) {
				return command.UsageError{Err: err}
			}
			if err != nil {
				return err
			}
			if c.JSON {
				if err := json.NewEncoder(c.Out).Encode(all); err != nil {
					return err
				}
			} else {
				for _, d := range all {
					fmt.Fprintln(c.Out, d)
				}
			}
			if len(all) > 0 {
				return exit.Wrap(exit.Liveness, fmt.Errorf("the portals disagree about %d records; request each record's proof from the portal that lists it", len(all)))
			}
			if !c.JSON && !c.Quiet {
				fmt.Fprintln(c.Err, "no difference")
			}
			return nil
		},
	}
}
