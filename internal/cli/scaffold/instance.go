// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"io/fs"
	"slices"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func instanceCommand(c *command.Env) *cobra.Command {
	var o moduleOptions
	cmd := &cobra.Command{
		Use: "instance NAME [DIR]", Short: "generate a Go module with an Abstract instance to start from",
		Long: `Generates a module with a speculative instance of the Abstract framework, composed with a PBFT Backup into
the protocol NAME. It has tests, and a suite that adds the protocol to the marketplace benchmark's figure.
DIR defaults to NAME. See docs/research/instance-tutorial.md.

With --from, the instance is a copy of the source of Chain, Quorum or ZLight, and has the original's simulated
results until you edit it. See docs/research/modifying-chain.md.`,
		Example: "  edgebft new instance mine\n  edgebft new instance mine --from chain",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(_ *cobra.Command, args []string) error {
			o.name, o.dir = args[0], args[len(args)-1]
			return writeInstanceModule(c, o)
		},
	}
	o.addSourceFlag(cmd)
	cmd.Flags().StringVar(&o.sourceInstance, "from", "", "copy a built-in instance: chain, quorum or zlight")
	return cmd
}

// writeInstanceModule writes a module with an Abstract instance and a protocol, both named o.name, and prints the next
// steps.
func writeInstanceModule(c *command.Env, o moduleOptions) error {
	if slices.Contains(composition.Kinds(), o.name) {
		return exit.Errorf(exit.Usage, "instance %q: the name is already registered; choose another", o.name)
	}
	if err := checkProtocolName(c, o.name); err != nil {
		return err
	}
	files, err := fs.Sub(templates, "templates/instance")
	if err != nil {
		return err
	}
	run, flag := "./"+o.name, " --protocol "+o.name
	t := moduleTemplate{
		kind: "instance", files: files, generatesCodecs: true, summary: "the instance " + o.name + " in instance.go",
		nextCommands: []string{run + " sim" + flag, run + " check" + flag + " --seeds 10000", run + " sweep suite.yaml"},
	}
	if o.sourceInstance != "" {
		if err := useCopiedInstance(&t, c.InstanceSources, o); err != nil {
			return err
		}
	}
	return writeModule(c, o, t)
}
