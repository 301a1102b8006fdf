// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/internal/format/hostlist"
)

// checkFlagMistakes detects common mistakes in flag values. It rejects an empty --cluster (usually an unset shell
// variable), because that would select another mode. It also rejects a flag that has consumed the next flag as its
// value. It warns if --genesis is empty, or if a host name is also the name of a file, which the user probably meant.
func checkFlagMistakes(flags *pflag.FlagSet, stderr io.Writer) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		namesMachines := f.Name == "cluster" && flags.Lookup("machines") != nil
		if value == "" && namesMachines {
			err = fmt.Errorf("--%s is empty; pass a value, or omit the flag", f.Name)
		}
		if strings.Trim(value, "[]") == "--dry-run" && flags.Lookup("dry-run") != nil {
			err = fmt.Errorf("--%s has no value before --dry-run; pass a value, or omit the flag", f.Name)
		}
		if f.Name == "user" && flags.Lookup("ssh-config") != nil && strings.HasPrefix(value, "-") {
			err = fmt.Errorf("--user has no value before %s; pass the SSH user, or omit the flag", value)
		}
		if f.Name == "genesis" && value == "" {
			fmt.Fprintln(stderr, "warning: --genesis is empty; without a genesis file, anyone can derive the account keys")
		}
		if _, ok := f.Value.(*hostsFlag); ok && hostlist.ShadowsFile(value) {
			fmt.Fprintf(stderr, "warning: --%s %s names a host; to read the file, write ./%[2]s\n", f.Name, value)
		}
	})
	return err
}
