// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// shortenHelp limits the help of a large command group to the given main subcommands. The short help appears only on a
// terminal, and only without --all and --json.
func (c *common) shortenHelp(group *cobra.Command, main ...string) {
	c.addAllFlag(group)
	full := new(cobra.Command).HelpFunc()
	group.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd == group && c.wantsShortOutput() { // subcommands inherit this help function
			writeShortHelp(cmd.OutOrStdout(), group, main)
		} else {
			full(cmd, args)
		}
	})
}

// wantsShortOutput reports whether help and lists show only their main entries.
func (c *common) wantsShortOutput() bool { return c.stdoutIsTerminal && !c.showAll && !c.json }

func (c *common) addAllFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.showAll, "all", false, "on a terminal, show all entries instead of the main ones")
}

func writeShortHelp(w io.Writer, group *cobra.Command, main []string) {
	path := group.CommandPath()
	introduction, _, _ := strings.Cut(group.Long, "\n\n")
	fmt.Fprintf(w, "%s\n\nExamples:\n%s\n\nMain Commands:\n", introduction, group.Example)
	for _, name := range main {
		fmt.Fprintf(w, "  %-9s %s\n", name, subcommand(group, name).Short)
	}
	fmt.Fprintf(w, "\nUse \"%s COMMAND --help\" for a command's flags and examples.\n", path)
	fmt.Fprintf(w, "Use \"%s --help --all\" for the full help, with all commands.\n", path)
}

// subcommand returns the group's direct subcommand with the given name, which must exist.
func subcommand(group *cobra.Command, name string) *cobra.Command {
	for _, cmd := range group.Commands() {
		if cmd.Name() == name {
			return cmd
		}
	}
	panic(group.CommandPath() + " lacks the command " + name)
}
