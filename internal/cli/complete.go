// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
)

// names lists the possible values of a word of the command line, for shell completion (edgebft completion).
type names func(c *scenario.Catalog) []string

// named maps flags whose values are names to the lists of these names.
var named = map[string]names{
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

// complete registers completion of names for all commands. Files are offered as well where a file can take the
// place of a name.
func (c *common) complete(cmd *cobra.Command) {
	for flag, list := range named {
		if cmd.Flags().Lookup(flag) != nil {
			// registration fails only for flags that do not exist, or that have a function already
			_ = cmd.RegisterFlagCompletionFunc(flag, c.offer(list))
		}
	}
	switch cmd.Name() {
	case "list":
		cmd.ValidArgs = lab.Listable
	case "bench":
		cmd.ValidArgsFunction = c.offer(func(*scenario.Catalog) []string { return lab.Contests() })
	case "sweep", "tune":
		cmd.ValidArgsFunction = c.offer(func(*scenario.Catalog) []string { return suite.Names() })
	}
	for _, sub := range cmd.Commands() {
		c.complete(sub)
	}
}

func (c *common) offer(list names) cobra.CompletionFunc {
	return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		return list(run.CatalogOf(c.own)), cobra.ShellCompDirectiveDefault
	}
}
