// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func genesisCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "genesis", Short: "create a genesis file: initial validators, accounts, roles and balances",
		Long: `Creates the genesis file, which defines a marketplace's initial state. For testing, "new" generates
everything in one step.

Independent parties create the file without sharing keys: one party writes a description ("describe"), every party
signs an entry with its own key ("entry"), and one party combines the entries ("collect"). All parties then compare
the file's SHA-256 ("show").`,
	}
	validators := 4
	var rules RulesFlag
	var backing uint64
	create := &cobra.Command{
		Use: "new DIR", Short: "generate a test genesis with a key file for every party", Args: cobra.ExactArgs(1),
		Example: "  edgebft portal genesis new shop",
		RunE: func(_ *cobra.Command, args []string) error {
			return lab.GenesisNewWithBacking(c.LabIO(), args[0], validators, uint8(rules), backing)
		},
	}
	create.Flags().IntVar(&validators, "validators", validators, "number of validators")
	create.Flags().Var(&rules, "rules", "version of the ledger rules (default: the newest)")
	create.Flags().Uint64Var(&backing, "backing", 0, "further tokens for administrator-0, with which a hub backs its sites")
	describe := &cobra.Command{
		Use: "describe [FILE]", Short: "write a marketplace description template", Args: cobra.MaximumNArgs(1),
		Long: `Writes a marketplace description template with a new chain id. FILE defaults to founders.yaml.`,
		RunE: func(_ *cobra.Command, args []string) error {
			return lab.GenesisDescribe(c.LabIO(), append(args, "founders.yaml")[0])
		},
	}
	var e lab.EntryOptions
	entry := &cobra.Command{
		Use: "entry KEY FILE", Short: "write your own entry, signed with your key", Args: cobra.ExactArgs(2),
		Long: `Writes your entry to FILE and signs it with the private key in KEY, as proof of possession. The entry is
not secret.`,
		Example: "  edgebft portal genesis entry north.key north.yaml --chain 2971215073 --name north --validator",
		RunE: func(_ *cobra.Command, args []string) error {
			e.Key, e.Out = args[0], args[1]
			return lab.GenesisEntry(c.LabIO(), e)
		},
	}
	f := entry.Flags()
	f.Int64Var(&e.Chain, "chain", 0, "chain id from the description")
	f.StringVar(&e.Name, "name", "", "your name in the description")
	f.StringVar(&e.Organisation, "organisation", "", "your organisation (default: independent); an auditor cannot audit its own organisation")
	f.BoolVar(&e.Validator, "validator", false, "register this key as a validator that runs a replica")
	out := "genesis.yaml"
	collect := &cobra.Command{
		Use: "collect DESCRIPTION ENTRY...", Short: "build the genesis file from the description and all entries", Args: cobra.MinimumNArgs(2),
		Example: "  edgebft portal genesis collect founders.yaml entries/*.yaml",
		RunE: func(_ *cobra.Command, args []string) error {
			return lab.GenesisCollect(c.LabIO(), args[0], args[1:], out)
		},
	}
	collect.Flags().StringVar(&out, "out", out, "file to write")
	show := &cobra.Command{
		Use: "show FILE", Short: "validate a genesis file and print its SHA-256", Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return lab.GenesisShow(c.LabIO(), args[0]) },
	}
	cmd.AddCommand(create, describe, entry, collect, show)
	return cmd
}
