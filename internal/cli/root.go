// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"fmt"
	"runtime"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/clustercmd"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/demo"
	"github.com/edgebft/edgebft/internal/cli/experimentcmd"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/internal/cli/scaffold"
)

func rootCommand(c *command.Env) *cobra.Command {
	c.CheckServiceFlags = checkServiceFlags
	root := &cobra.Command{
		Use: "edgebft", Short: "simulate, test and deploy BFT consensus protocols for edge clusters",
		Long: "BFT consensus research framework and simulator for the edge.\n\nExit codes:\n" + exitCodesHelp(), SilenceUsage: true, SilenceErrors: true,
		Example: "  edgebft sim --protocol chain --topology site-2.4ghz --workload auctions\n" +
			"  edgebft sweep quickstart\n  edgebft cluster up --protocol rbft\n  edgebft portal demo",
		Version: lab.Program().String(),
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			cmd.SetContext(c.LabIO().WithProgress(cmd.Context()))
			return exit.Wrap(exit.Usage, cmp.Or(command.CheckFlagMistakes(cmd.Flags(), c.Err), checkPlatform(runtime.GOOS, cmd)))
		},
	}
	root.SetVersionTemplate("edgebft {{.Version}}\n")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if args := cmd.Flags().Args(); cmd.HasSubCommands() && cmd.ValidateArgs(args) != nil { // a mistyped subcommand
			return command.UsageError{Err: cmd.ValidateArgs(args)}
		}
		if name, ok := strings.CutPrefix(err.Error(), "unknown flag: --"); ok {
			var known []string
			cmd.Flags().VisitAll(func(f *pflag.Flag) { known = append(known, f.Name) })
			err = lab.UnknownFlag(err, name, known)
		}
		return command.UsageError{Err: command.ExplainFlagError(err)}
	})
	root.PersistentFlags().BoolVar(&c.JSON, "json", false, "print results as JSON on stdout")
	root.PersistentFlags().BoolVarP(&c.Quiet, "quiet", "q", false, "suppress progress output on stderr")
	command.AddGroup(root, "Research", append(experimentcmd.Commands(c), scaffold.Command(c))...)
	command.AddGroup(root, "Cluster", clustercmd.Commands(c)...)
	command.AddGroup(root, "Marketplace", portalcmd.Command(c, demo.Command(c)))
	root.AddCommand(listCommand(c), schemaCommand(c), versionCommand(c))
	c.ShortenHelp(root, "sim", "sweep", "plot", "check", "new", "choose", "cluster", "portal", "list", "version")
	c.ShortenHelp(command.Subcommand(root, "cluster"), "up", "status", "fault", "down", "init", "deploy", "member", "backup",
		"upgrade")
	c.ShortenHelp(command.Subcommand(root, "portal"), "demo", "key", "account", "device", "buy", "call", "service", "genesis",
		"serve")
	for _, sub := range root.Commands() {
		wrapArgErrors(sub)
	}
	command.ExtendDurationFlags(root)
	command.ListSwitchesPlainly(root)
	command.MakeIntegerFlagsDecimal(root)
	registerCompletions(c, root)
	if name := c.Extensions.Program(); name != "" {
		command.RenameProgram(root, name)
	}
	return root
}

// exitCodesHelp describes the exit codes of the program.
func exitCodesHelp() string {
	var b strings.Builder
	for _, m := range exit.Meanings() {
		fmt.Fprintf(&b, "  %3d  %s\n", m.Code, m.Text)
	}
	return b.String()
}

// rejectUnknownCommand returns an error for an unknown subcommand, so that a script does not continue as if the command
// had run.
func rejectUnknownCommand(group *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	hint := ""
	group.SuggestionsMinimumDistance = 2
	if near := group.SuggestionsFor(args[0]); len(near) > 0 {
		hint = fmt.Sprintf("; did you mean %q?", near[0])
	}
	return fmt.Errorf("unknown command %q for %q%s", args[0], group.CommandPath(), hint)
}

// wrapArgErrors turns cobra's errors about arguments and mutually exclusive flags into usage errors.
func wrapArgErrors(cmd *cobra.Command) {
	if !cmd.Runnable() { // by default, a command group would print its help and accept any arguments
		cmd.DisableFlagsInUseLine = true
		cmd.Args = rejectUnknownCommand
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}
	check := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		err := cmd.ValidateFlagGroups()
		if err == nil && check != nil {
			if err = check(cmd, args); err != nil && strings.Contains(err.Error(), " arg(s)") { // wrong argument count
				err = fmt.Errorf("%w; usage: %s", err, cmd.UseLine())
			}
		}
		if err != nil {
			return command.UsageError{Err: err}
		}
		return nil
	}
	for _, sub := range cmd.Commands() {
		wrapArgErrors(sub)
	}
}
