// SPDX-License-Identifier: Apache-2.0

package command

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// ShortenHelp limits the help of a large command group to the given main subcommands. The short help appears only on a
// terminal, and only without --all and --json.
func (c *Env) ShortenHelp(group *cobra.Command, main ...string) {
	c.AddAllFlag(group)
	full := new(cobra.Command).HelpFunc()
	group.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd == group && c.wantsShortOutput() { // subcommands inherit this help function
			writeShortHelp(cmd.OutOrStdout(), group, main)
		} else {
			full(cmd, args)
		}
	})
}

// ListSwitchesPlainly makes the help of a command and its subcommands list a Boolean flag as "--json". Otherwise pflag
// would print "--json[=true|false]".
func ListSwitchesPlainly(root *cobra.Command) {
	usage := new(cobra.Command).UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		hideIsBoolFlag := func(f *pflag.Flag) {
			if f.Value.Type() == "bool" {
				f.Value = struct{ pflag.Value }{f.Value}
			}
		}
		cmd.LocalFlags().VisitAll(hideIsBoolFlag)
		cmd.InheritedFlags().VisitAll(hideIsBoolFlag)
		return usage(cmd)
	})
}

// wantsShortOutput reports whether help and lists show only their main entries.
func (c *Env) wantsShortOutput() bool { return c.StdoutIsTerminal && !c.showAll && !c.JSON }

// AddAllFlag adds the flag --all, which turns off the short form of help and lists.
func (c *Env) AddAllFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.showAll, "all", false, "on a terminal, show all entries instead of the main ones")
}

func writeShortHelp(w io.Writer, group *cobra.Command, main []string) {
	path := group.CommandPath()
	introduction, _, _ := strings.Cut(group.Long, "\n\n")
	fmt.Fprintf(w, "%s\n\nExamples:\n%s\n\nMain Commands:\n", introduction, group.Example)
	for _, name := range main {
		fmt.Fprintf(w, "  %-9s %s\n", name, Subcommand(group, name).Short)
	}
	fmt.Fprintf(w, "\nUse \"%s COMMAND --help\" for a command's flags and examples.\n", path)
	fmt.Fprintf(w, "Use \"%s --help --all\" for the full help, with all commands.\n", path)
}

// Subcommand returns the group's direct subcommand with the given name, which must exist.
func Subcommand(group *cobra.Command, name string) *cobra.Command {
	for _, cmd := range group.Commands() {
		if cmd.Name() == name {
			return cmd
		}
	}
	panic(group.CommandPath() + " lacks the command " + name)
}

// AddGroup adds commands that the help lists under one heading.
func AddGroup(parent *cobra.Command, name string, commands ...*cobra.Command) {
	parent.AddGroup(&cobra.Group{ID: name, Title: name + " Commands:"})
	for _, cmd := range commands {
		cmd.GroupID = name
	}
	parent.AddCommand(commands...)
}
