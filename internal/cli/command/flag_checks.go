// SPDX-License-Identifier: Apache-2.0

package command

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/internal/base/hostlist"
	"github.com/edgebft/edgebft/internal/base/netaddr"
)

// CheckFlagMistakes detects common mistakes in flag values. It rejects an empty --cluster (usually an unset shell
// variable), because that would select another mode. It also rejects a flag that has consumed the next flag as its
// value. It warns if --genesis is empty, if a host name is also the name of a file, which the user probably meant, or
// if a host has a privileged port.
func CheckFlagMistakes(flags *pflag.FlagSet, stderr io.Writer) (err error) {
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
		hosts, ok := f.Value.(*hostsFlag)
		if !ok {
			return
		}
		if hostlist.ShadowsFile(value) {
			fmt.Fprintf(stderr, "warning: --%s %s names a host; to read the file, write ./%[2]s\n", f.Name, value)
		}
		if i := slices.IndexFunc(*hosts.list, hasPrivilegedPort); i >= 0 {
			fmt.Fprintf(stderr, "warning: --%s %s names a port below 1024, which a deployed service cannot use; "+
				"if the number is a process count, as in MPI, or the SSH port, remove it\n", f.Name, (*hosts.list)[i])
		}
	})
	return err
}

// hasPrivilegedPort reports whether an entry of a host list is a node's address with a port below 1024.
func hasPrivilegedPort(entry string) bool {
	_, port, err := netaddr.ParseHost(entry, 1024)
	return err == nil && port < 1024
}
