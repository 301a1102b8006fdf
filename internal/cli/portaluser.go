// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// action is what a command does, until it is done or interrupted.
type action func(ctx context.Context, args []string) error

// untilInterrupted makes a command run an action.
func untilInterrupted(cmd *cobra.Command, run action) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return served(run(ctx, args))
	}
	return cmd
}

// asUser gives a command the flags for a portal and the key of an account, which are in u when it runs.
func asUser(cmd *cobra.Command, u *portal.User, run action) *cobra.Command {
	portalURL(cmd.Flags(), &u.Portal)
	key := cmd.Flags().String("key", keyFile, "private key file of your account")
	return untilInterrupted(cmd, func(ctx context.Context, args []string) (err error) {
		if u.Key, err = seedIn(*key); err != nil {
			return err
		}
		return run(ctx, args)
	})
}

// mustFinish makes an interruption a failure. Otherwise it is the normal end of an action.
func mustFinish(run action) action {
	return func(ctx context.Context, args []string) error {
		err := run(ctx, args)
		if errors.Is(err, context.Canceled) {
			return exit.Errorf(exit.Interrupted, "interrupted; rerun the command")
		}
		return err
	}
}

// onID is the action of a command whose argument is an id.
func onID(run func(context.Context, market.ID) error) action {
	return func(ctx context.Context, args []string) error {
		id, err := portal.ParseID(args[0])
		if err != nil {
			return usageError{err}
		}
		return run(ctx, id)
	}
}

// needs refuses a command that lacks one of some flags.
func needs(cmd *cobra.Command, flags ...string) {
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		for _, name := range flags {
			if f := cmd.Flags().Lookup(name); !f.Changed {
				return usageError{fmt.Errorf("--%s is missing: %s", name, f.Usage)}
			}
		}
		return nil
	}
}

// line prints what a program tells.
func (c *common) line(text string) { fmt.Fprintln(c.out, text) }
