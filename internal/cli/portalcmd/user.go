// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// action is the body of a command. It runs until it finishes or ctx is cancelled.
type action func(ctx context.Context, args []string) error

// withInterruptibleAction makes cmd run the given action with a context that SIGINT or SIGTERM cancels.
func withInterruptibleAction(cmd *cobra.Command, run action) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return ExitError(run(ctx, args))
	}
	return cmd
}

// withUserFlags adds the portal flags and --key to cmd. The command stores the portal URL and private key in u before
// it runs the given action.
func withUserFlags(cmd *cobra.Command, u *portal.User, run action) *cobra.Command {
	addPortalFlags(cmd.Flags(), &u.Portal)
	key := cmd.Flags().String("key", defaultKeyFile, "private key file of your account")
	return withInterruptibleAction(cmd, func(ctx context.Context, args []string) (err error) {
		if u.Key, err = ReadSeed(*key); err != nil {
			return err
		}
		return run(ctx, args)
	})
}

// failIfInterrupted makes an interrupted action exit with exit.Interrupted. By default, an interruption counts as
// success.
func failIfInterrupted(run action) action {
	return func(ctx context.Context, args []string) error {
		err := run(ctx, args)
		if errors.Is(err, context.Canceled) {
			return exit.Errorf(exit.Interrupted, "interrupted; rerun the command")
		}
		return err
	}
}

// withIDArg returns an action that parses its first argument as an ID and passes the ID to the given function.
func withIDArg(run func(context.Context, market.ID) error) action {
	return func(ctx context.Context, args []string) error {
		id, err := portal.ParseID(args[0])
		if err != nil {
			return command.UsageError{Err: err}
		}
		return run(ctx, id)
	}
}

// requireFlags makes cmd fail with a usage error unless all of the flags are set.
func requireFlags(cmd *cobra.Command, flags ...string) {
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		for _, name := range flags {
			if f := cmd.Flags().Lookup(name); !f.Changed {
				return command.UsageError{Err: fmt.Errorf("--%s is missing: %s", name, f.Usage)}
			}
		}
		return nil
	}
}
