// SPDX-License-Identifier: Apache-2.0

package native

import (
	"fmt"
	"log"
	"os"
)

// raft-wal depends on capnslog, which redirects the standard logger when it is initialized. That would reformat the log
// and slog output of every program that imports edgebft, so init restores the defaults. If the program has already set
// its own output writer, init keeps that writer.
func init() {
	if fmt.Sprintf("%T", log.Writer()) == "capnslog.packageWriter" {
		log.SetOutput(os.Stderr)
		log.SetFlags(log.LstdFlags)
	}
}
