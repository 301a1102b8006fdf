// SPDX-License-Identifier: Apache-2.0

package command

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
)

// programNameWriter replaces "edgebft" with this program's name in the command lines written to it. A command line must
// not be split across calls to Write.
type programNameWriter struct {
	io.Writer
	program string
}

func (n programNameWriter) Write(b []byte) (int, error) {
	if _, err := io.WriteString(n.Writer, lab.Called(string(b), n.program)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// withProgramName wraps w in a programNameWriter, unless program is empty.
func withProgramName(w io.Writer, program string) io.Writer {
	if program == "" {
		return w
	}
	if os.Args[0] == "./"+program { // probably not in PATH, so printed commands need the prefix too
		program = os.Args[0]
	}
	return programNameWriter{w, program}
}

// RenameProgram replaces "edgebft" with this program's name in the help of cmd and its subcommands.
func RenameProgram(cmd *cobra.Command, program string) {
	if !cmd.HasParent() {
		cmd.Use = program
		cmd.SetVersionTemplate(program + " {{.Version}}\n")
	}
	for _, text := range []*string{&cmd.Short, &cmd.Long, &cmd.Example} {
		*text = lab.Called(*text, program)
	}
	for _, sub := range cmd.Commands() {
		RenameProgram(sub, program)
	}
}
