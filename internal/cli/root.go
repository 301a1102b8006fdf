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
)

func rootCommand(c *common) *cobra.Command {
	root := &cobra.Command{
		Use: "edgebft", Short: "simulate, test and deploy BFT consensus protocols for edge clusters",
		Long: "BFT consensus research framework and simulator for the edge.\n\nExit codes:\n" + exitCodesHelp(), SilenceUsage: true, SilenceErrors: true,
		Example: "  edgebft sim --protocol chain --topology site-2.4ghz --workload auctions\n" +
			"  edgebft sweep quickstart\n  edgebft cluster up --protocol rbft\n  edgebft portal demo",
		Version: lab.Program().String(),
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			cmd.SetContext(c.labIO().WithProgress(cmd.Context()))
			return exit.Wrap(exit.Usage, cmp.Or(checkFlagMistakes(cmd.Flags(), c.err), checkPlatform(runtime.GOOS, cmd)))
		},
	}
	root.SetVersionTemplate("edgebft {{.Version}}\n")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if args := cmd.Flags().Args(); cmd.HasSubCommands() && cmd.ValidateArgs(args) != nil { // a mistyped subcommand
			return usageError{cmd.ValidateArgs(args)}
		}
		if name, ok := strings.CutPrefix(err.Error(), "unknown flag: --"); ok {
			var known []string
			cmd.Flags().VisitAll(func(f *pflag.Flag) { known = append(known, f.Name) })
			err = lab.UnknownFlag(err, name, known)
		}
		return usageError{explainFlagError(err)}
	})
	root.PersistentFlags().BoolVar(&c.json, "json", false, "print results as JSON on stdout")
	root.PersistentFlags().BoolVarP(&c.quiet, "quiet", "q", false, "suppress progress output on stderr")
	addGroup(root, "Research", simCommand(c), capacityCommand(c), sweepCommand(c), tuneCommand(c), plotCommand(c), reportCommand(c),
		compareCommand(c), replayCommand(c), traceCommand(c), checkCommand(c), calibrateCommand(c), validateCommand(c),
		benchCommand(c), ninesCommand(c), reproduceCommand(c), evidenceCommand(c), newCommand(c))
	addGroup(root, "Cluster", chooseCommand(c), clusterCommand(c), loadCommand(c), gatewayCommand(c))
	addGroup(root, "Marketplace", portalCommand(c))
	root.AddCommand(listCommand(c), schemaCommand(c), versionCommand(c))
	c.shortenHelp(root, "sim", "sweep", "plot", "check", "new", "choose", "cluster", "portal", "list", "version")
	c.shortenHelp(subcommand(root, "cluster"), "up", "status", "fault", "down", "init", "deploy", "member", "backup",
		"upgrade")
	c.shortenHelp(subcommand(root, "portal"), "demo", "key", "account", "device", "buy", "call", "service", "genesis",
		"serve")
	for _, sub := range root.Commands() {
		wrapArgErrors(sub)
	}
	extendDurationFlags(root)
	makeIntegerFlagsDecimal(root)
	c.registerCompletions(root)
	if name := c.extensions.Program(); name != "" {
		renameProgram(root, name)
	}
	return root
}

// visitAllFlags calls visit for the flags of a command and of all its subcommands.
func visitAllFlags(cmd *cobra.Command, visit func(*pflag.Flag)) {
	cmd.Flags().VisitAll(visit)
	cmd.PersistentFlags().VisitAll(visit)
	for _, sub := range cmd.Commands() {
		visitAllFlags(sub, visit)
	}
}

// addGroup adds commands that the help lists under one heading.
func addGroup(parent *cobra.Command, name string, commands ...*cobra.Command) {
	parent.AddGroup(&cobra.Group{ID: name, Title: name + " Commands:"})
	for _, cmd := range commands {
		cmd.GroupID = name
	}
	parent.AddCommand(commands...)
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
			return usageError{err}
		}
		return nil
	}
	for _, sub := range cmd.Commands() {
		wrapArgErrors(sub)
	}
}
