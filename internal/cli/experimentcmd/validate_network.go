// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/measure/netref"
)

// validateNetwork runs edgebft validate --network. file is the value of --reference.
func validateNetwork(cmd *cobra.Command, c *command.Env, file string) error {
	var conflicts []string
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && f.Name != "network" && f.Name != "reference" {
			conflicts = append(conflicts, "--"+f.Name)
		}
	})
	if len(conflicts) > 0 {
		return exit.Errorf(exit.Usage, "--network simulates fixed traffic patterns and starts no processes; remove %s, "+
			"and use --reference FILE for other patterns", strings.Join(conflicts, ", "))
	}
	builtin := !cmd.Flags().Changed("reference")
	rows, err := loadReferenceRows(builtin, file)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if !c.Quiet {
		fmt.Fprintf(c.Err, "running %d simulations, %d per row\n", len(rows)*netref.Seeds, netref.Seeds)
	}
	report, err := netref.Compare(ctx, rows, netref.Seeds)
	if ctx.Err() != nil {
		return exit.Errorf(exit.Interrupted, "interrupted")
	}
	if err != nil {
		return err
	}
	if builtin {
		report.Note = netref.BuiltinNote
	}
	if err := c.PrintResult(report, "%s", report); err != nil {
		return err
	}
	return report.Err()
}

func loadReferenceRows(builtin bool, file string) ([]netref.Row, error) {
	if builtin {
		return netref.Builtin()
	}
	data, err := bounded.ReadFile(file, bounded.Large)
	if err != nil {
		return nil, fmt.Errorf("--reference needs a CSV file: %w", err)
	}
	return netref.Parse(file, data)
}
