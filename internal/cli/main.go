// SPDX-License-Identifier: Apache-2.0

// Package cli is the entry point of edgebft. It assembles the root command from the command groups in its
// subdirectories: experimentcmd, clustercmd, portalcmd, demo and scaffold. Its tests run the built binary and the
// commands of the manual. Programs that extend edgebft use the root package instead.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/floor"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/mdns"
	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/internal/cli/command"
)

// Main runs the program and returns its exit code. The parameter "own" holds the program's additions to the built-in
// catalog. The executable's name selects the role: edgebftd is the replica daemon, edgebft-echo is an echo server, and
// any other name is the command-line tool.
func Main(own *catalog.Own, instanceSources fs.FS) int {
	name := filepath.Base(os.Args[0])
	if err := own.Check(); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		return exit.Usage
	}
	if len(os.Args) > 1 && (os.Args[1] == "--join" || strings.HasPrefix(os.Args[1], "--join=")) {
		name = node.DaemonName // --join runs a leaf follower, whatever the executable's name
	}
	switch name {
	case node.DaemonName:
		return node.DaemonOf(own, os.Args[1:])
	case floor.ServerName:
		if err := floor.Serve(os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, floor.ServerName+":", err)
			return exit.Infrastructure
		}
		return exit.OK
	}
	mdns.Install()
	c := command.NewEnv(own)
	c.InstanceSources = instanceSources
	return execute(c, os.Args[1:])
}

func execute(c *command.Env, args []string) int {
	root := rootCommand(c)
	root.SetOut(c.HelpOutput)
	root.InitDefaultHelpCmd()
	c.AddAllFlag(command.Subcommand(root, "help"))
	root.SetArgs(command.JoinHostLists(args))
	cmd, err := root.ExecuteContextC(warn.To(context.Background(), root.ErrOrStderr()))
	if err == nil {
		return exit.OK
	}
	fmt.Fprintln(c.Err, "edgebft:", command.ReplaceKeysWithFlagNames(cmd.Flags(), warn.WithoutControls(err.Error())))
	var usage command.UsageError
	if errors.As(err, &usage) || strings.HasPrefix(err.Error(), "unknown command") {
		return exit.Usage
	}
	return exit.Code(err)
}
