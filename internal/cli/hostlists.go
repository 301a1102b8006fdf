// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/system/netaddr"
)

// hostsFlag is a repeatable flag whose value is a list of hosts.
type hostsFlag struct {
	list  *[]string
	noun  string
	parse func(entry string) (string, error)
}

// addressList returns a flag for the addresses of nodes, as host or host:port.
func addressList(list *[]string) *hostsFlag {
	return &hostsFlag{list, "host", func(entry string) (string, error) {
		_, _, err := netaddr.ParseHost(entry, 1) // the command chooses the default port
		return entry, err
	}}
}

// destinationList returns a flag for SSH destinations.
func destinationList(list *[]string) *hostsFlag {
	return &hostsFlag{list, "SSH destination", netaddr.ParseDestination}
}

func (*hostsFlag) Type() string     { return "stringSlice" }
func (h *hostsFlag) String() string { return strings.Join(*h.list, ",") }

func (h *hostsFlag) Set(text string) error {
	entries, err := netaddr.SplitList(text)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		host, err := h.parse(entry)
		if err != nil {
			return fmt.Errorf("%q is not a valid %s: %w", entry, h.noun, err)
		}
		*h.list = append(*h.list, host)
	}
	return nil
}

// joinHostLists rejoins a list that the shell has split, as in --hosts a, b, c. The argument after a,b,c, is not joined,
// because that list has no spaces and merely ends with a comma.
func joinHostLists(args []string) (joined []string) {
	isList := func(flag string) bool {
		return slices.Contains([]string{"--hosts", "--machines", "--portals", "--address"}, flag)
	}
	joined = make([]string, 0, len(args)) // cobra replaces nil with os.Args
	continued := false
	for i, arg := range args {
		if continued = continued && !strings.HasPrefix(arg, "-"); continued {
			joined[len(joined)-1] += arg
		} else {
			joined = append(joined, arg)
			flag, _, _ := strings.Cut(arg, "=")
			continued = (isList(flag) || i > 0 && isList(args[i-1])) && strings.Count(arg, ",") == 1
		}
		continued = continued && strings.HasSuffix(arg, ",")
	}
	return joined
}
