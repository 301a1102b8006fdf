// SPDX-License-Identifier: Apache-2.0

// Package cli defines the commands and flags of edgebft, with one file per command. Packages experiments/lab and
// portal implement the commands. Programs that extend edgebft use the root package instead.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/term"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/floor"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/mdns"
	"github.com/edgebft/edgebft/internal/base/warn"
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
	c := newCommon(own)
	c.instanceSources = instanceSources
	return execute(c, os.Args[1:])
}

// usageError marks an error in the arguments or flags. The program exits with exit.Usage.
type usageError struct{ err error }

func (e usageError) Error() string { return e.err.Error() }

func execute(c *common, args []string) int {
	root := rootCommand(c)
	root.SetOut(c.helpOutput)
	root.InitDefaultHelpCmd()
	c.addAllFlag(subcommand(root, "help"))
	root.SetArgs(joinHostLists(args))
	cmd, err := root.ExecuteContextC(warn.To(context.Background(), root.ErrOrStderr()))
	if err == nil {
		return exit.OK
	}
	fmt.Fprintln(c.err, "edgebft:", replaceKeysWithFlagNames(cmd.Flags(), warn.WithoutControls(err.Error())))
	var usage usageError
	if errors.As(err, &usage) || strings.HasPrefix(err.Error(), "unknown command") {
		return exit.Usage
	}
	return exit.Code(err)
}

// common holds the flags and output streams that all commands share.
type common struct {
	json, quiet, showAll bool
	stdoutIsTerminal     bool
	extensions           *catalog.Own
	out, err             io.Writer
	helpOutput           io.Writer // receives the help texts; nil means standard output
	// instanceSources has the packages that "new instance --from" copies, at their paths in the repository.
	instanceSources fs.FS
}

func newCommon(own *catalog.Own) *common {
	return &common{
		extensions: own, out: withProgramName(os.Stdout, own.Program()), err: withProgramName(os.Stderr, own.Program()),
		stdoutIsTerminal: term.IsTerminal(int(os.Stdout.Fd())),
	}
}

func (c *common) labIO() lab.IO {
	return lab.IO{
		Out: c.out, Err: c.err, JSON: c.json, Quiet: c.quiet, Brief: c.wantsShortOutput(), Terminal: isInteractive(os.Stderr),
		Own: c.extensions,
	}
}

func isInteractive(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0 && os.Getenv("TERM") != "dumb" && os.Getenv("CI") == ""
}
