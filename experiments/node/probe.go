// SPDX-License-Identifier: Apache-2.0

package node

import (
	"fmt"
	"io"
	"os"

	"github.com/edgebft/edgebft/experiments/exit"
)

// serveStdio runs the measurement probe, or one of the echo servers that the probe starts, and returns the exit code.
func serveStdio(serve func(io.Reader, io.Writer) error) int {
	if err := serve(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "edgebftd:", err)
		return exit.Infrastructure
	}
	return exit.OK
}
