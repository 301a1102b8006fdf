// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
)

func registerCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "register KEY", Short: "register a sensor and open its account", Args: cobra.ExactArgs(1),
		Long: `Enrols a device that appends readings over HTTP, and prints its ID. The device's private key is in the file
KEY, which is generated if it does not exist. Your account must be a registrar. It is also the device's maker and owner,
unless you name others. Rerun the command after an interruption.`,
		Example: "  edgebft portal register sensor.key --key edge/installer.key --portal http://pi1:7003",
	}
	hardware := addHardwareFlags(cmd.Flags())
	cmd.Flags().Lookup("title").Hidden = true
	var registrar portal.User
	return withUserFlags(cmd, &registrar, failIfInterrupted(func(ctx context.Context, args []string) error {
		if cmd.Flags().Changed("title") {
			return command.UsageError{Err: fmt.Errorf("--title is part of a description; set it with: edgebft portal device %s", args[0])}
		}
		if _, err := founders.DurableSeed(args[0]); err != nil {
			return err
		}
		// A model name can be resolved only together with its maker, so --maker defaults to --key.
		if f := cmd.Flags(); f.Changed("model") && !f.Changed("maker") {
			_ = f.Set("maker", f.Lookup("key").Value.String()) // a string flag accepts any value
		}
		h, err := hardware(ctx, args[0])
		if err != nil {
			return err
		}
		id, err := h.Enrol(ctx, registrar.Portal, registrar.Key, slog.New(slog.NewTextHandler(c.Err, nil)))
		if err != nil {
			return err
		}
		return c.PrintResult(command.JSONFields{"device": fmt.Sprintf("%x", id)}, "%x\n", id)
	}))
}
