// SPDX-License-Identifier: Apache-2.0

// Package command has the code that all command groups share: the environment of a command, its output, the layout of
// help, and common flags.
package command

import (
	"io"
	"io/fs"
	"os"

	"golang.org/x/term"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/lab"
)

// Env holds the flags and output streams that all commands share.
type Env struct {
	JSON, Quiet, showAll bool
	StdoutIsTerminal     bool
	Extensions           *catalog.Own
	Out, Err             io.Writer
	HelpOutput           io.Writer // receives the help texts; nil means standard output
	// InstanceSources has the packages that "new instance --from" copies, at their paths in the repository.
	InstanceSources fs.FS
	// CheckServiceFlags returns an error if a deployed portal or gateway would reject its flags. The root command sets
	// it, because it needs the commands of several groups.
	CheckServiceFlags func(service string, args []string) error
}

// NewEnv returns an Env that writes to standard output and standard error.
func NewEnv(own *catalog.Own) *Env {
	return &Env{
		Extensions: own, Out: withProgramName(os.Stdout, own.Program()), Err: withProgramName(os.Stderr, own.Program()),
		StdoutIsTerminal: term.IsTerminal(int(os.Stdout.Fd())),
	}
}

// LabIO returns the streams and output options for package lab.
func (c *Env) LabIO() lab.IO {
	return lab.IO{
		Out: c.Out, Err: c.Err, JSON: c.JSON, Quiet: c.Quiet, Brief: c.wantsShortOutput(), Terminal: IsInteractive(os.Stderr),
		Own: c.Extensions,
	}
}

// IsInteractive reports whether f is a terminal that can be redrawn, outside CI.
func IsInteractive(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0 && os.Getenv("TERM") != "dumb" && os.Getenv("CI") == ""
}
