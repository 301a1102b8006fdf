// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/cli/command"
)

// nameLister returns the possible values of a flag or argument, for shell completion (edgebft completion).
type nameLister func(c *scenario.Catalog) []string

// flagCompletions covers the flags whose value is a name from the catalog. It maps each such flag to the function that
// lists the valid names.
var flagCompletions = map[string]nameLister{
	"protocol": func(c *scenario.Catalog) []string { return c.Registry.Names() },
	"topology": func(c *scenario.Catalog) []string { return c.Topologies },
	"costs":    func(c *scenario.Catalog) []string { return c.Profiles },
	"workload": func(c *scenario.Catalog) (all []string) {
		for i := range c.Apps {
			all = append(all, c.Apps[i].Name)
		}
		return all
	},
}

// registerCompletions registers shell completion of names for cmd and its subcommands. File names are offered as well,
// because a file can often take the place of a name.
func registerCompletions(c *command.Env, cmd *cobra.Command) {
	for flag, list := range flagCompletions {
		if cmd.Flags().Lookup(flag) != nil {
			// Registration fails only if the flag does not exist or already has a completion function.
			_ = cmd.RegisterFlagCompletionFunc(flag, completionFunc(c, list))
		}
	}
	switch cmd.Name() {
	case "list":
		cmd.ValidArgs = lab.Listable
	case "bench":
		cmd.ValidArgsFunction = completionFunc(c, func(*scenario.Catalog) []string { return lab.Contests() })
	case "sweep", "tune":
		cmd.ValidArgsFunction = completionFunc(c, func(*scenario.Catalog) []string { return suite.Names() })
	}
	for _, sub := range cmd.Commands() {
		registerCompletions(c, sub)
	}
}

func completionFunc(c *command.Env, list nameLister) cobra.CompletionFunc {
	return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		return list(run.CatalogOf(c.Extensions)), cobra.ShellCompDirectiveDefault
	}
}
