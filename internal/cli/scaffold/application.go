// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func applicationCommand(c *command.Env) *cobra.Command {
	var o moduleOptions
	cmd := &cobra.Command{
		Use: "application NAME [DIR]", Short: "generate a Go module with a replicated key-value store to start from",
		Long: `Generates a module with a key-value store in one method, its client, a test, and a main package that
adds the store to edgebft. The module is ready to simulate, check and deploy on any protocol. DIR defaults to NAME.`,
		Example: "  edgebft new application store",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(_ *cobra.Command, args []string) error {
			o.name, o.dir = args[0], args[len(args)-1]
			return writeApplicationModule(c, o)
		},
	}
	o.addSourceFlag(cmd)
	return cmd
}

// writeApplicationModule writes a module with an application named o.name, and prints the next steps.
func writeApplicationModule(c *command.Env, o moduleOptions) error {
	var program catalog.Own
	program.Applications = append(program.Applications, statemachine.App(o.name, nil, nil))
	if err := program.Check(); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	// "cmd" is a directory of the generated module, and a binary named edgebftd would run only as the daemon.
	if o.name == "cmd" || o.name == node.DaemonName {
		return exit.Errorf(exit.Usage, "application %q: the name is reserved; choose another", o.name)
	}
	files, err := fs.Sub(templates, "templates/application")
	if err != nil {
		return err
	}
	run, flags := "./"+o.name, " --protocol rbft --workload "+o.name
	return writeModule(c, o, moduleTemplate{
		kind: "application", files: files, summary: "the application " + o.name + " in store.go",
		nextCommands: []string{
			run + " sim" + flags, run + " check" + flags, run + " cluster up edge" + flags,
			"go run ./cmd/client edge/clients-0 put colour blue", run + " cluster down edge --purge",
		},
	})
}
