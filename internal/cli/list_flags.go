// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"io"

	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/internal/format/hostlist"
)

// checkListFlags rejects an empty value, usually an unset shell variable, where it would select another mode. It warns
// of a host that was probably meant as a file.
func checkListFlags(flags *pflag.FlagSet, stderr io.Writer) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		namesMachines := f.Name == "cluster" && flags.Lookup("machines") != nil
		if value == "" && namesMachines {
			err = fmt.Errorf("--%s is empty; pass a value, or omit the flag", f.Name)
		}
		if _, ok := f.Value.(*hostsFlag); ok && hostlist.ShadowsFile(value) {
			fmt.Fprintf(stderr, "warning: --%s %s names a host; to read the file, write ./%[2]s\n", f.Name, value)
		}
	})
	return err
}
