// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
)

// namer replaces the name edgebft by that of this program in command lines that are written through it. Each
// call of Write has to hold whole command lines.
type namer struct {
	io.Writer
	program string
}

func (n namer) Write(b []byte) (int, error) {
	if _, err := io.WriteString(n.Writer, lab.Called(string(b), n.program)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// naming returns a writer that replaces the name edgebft by that of this program.
func naming(w io.Writer, program string) io.Writer {
	if program == "" {
		return w
	}
	if os.Args[0] == "./"+program { // probably not in PATH, so printed commands need the prefix too
		program = os.Args[0]
	}
	return namer{w, program}
}

// rename replaces the name edgebft by that of this program in the help of all commands.
func rename(cmd *cobra.Command, program string) {
	if !cmd.HasParent() {
		cmd.Use = program
		cmd.SetVersionTemplate(program + " {{.Version}}\n")
	}
	for _, text := range []*string{&cmd.Short, &cmd.Long, &cmd.Example} {
		*text = lab.Called(*text, program)
	}
	for _, sub := range cmd.Commands() {
		rename(sub, program)
	}
}
