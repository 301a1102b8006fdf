// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"

	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/version"
)

// Program returns the version and revision of this program, as recorded in result manifests.
func Program() version.Info {
	i := version.Read()
	if store.LinkedVersion != "" {
		i.Version = store.LinkedVersion
	}
	if i.Revision == "" {
		i.Revision = store.LinkedRevision
	}
	return i
}

// Version prints version, revision and Go version of this program.
func Version(w IO) error {
	if w.JSON {
		return w.printJSON(Program())
	}
	_, err := fmt.Fprintln(w.Out, "edgebft", Program())
	return err
}
