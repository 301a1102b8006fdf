// SPDX-License-Identifier: Apache-2.0

package command

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/base/hostlist"
)

// hostsFlag is a repeatable flag whose value is a list of hosts.
type hostsFlag struct {
	list  *[]string
	parse func(value string) ([]string, error)
}

// NewAddressesFlag returns a flag for the addresses of nodes, as host or host:port.
func NewAddressesFlag(list *[]string) *hostsFlag { return &hostsFlag{list, hostlist.Addresses} }

// NewDestinationsFlag returns a flag for SSH destinations.
func NewDestinationsFlag(list *[]string) *hostsFlag { return &hostsFlag{list, hostlist.Destinations} }

func (*hostsFlag) Type() string     { return "stringSlice" }
func (h *hostsFlag) String() string { return strings.Join(*h.list, ",") }

func (h *hostsFlag) Set(text string) error {
	hosts, err := h.parse(text)
	*h.list = append(*h.list, hosts...)
	return err
}

// JoinHostLists rejoins a list that the shell has split at spaces, as in "--hosts a, b, c". In "--hosts a,b,c, x", the
// argument x stays separate, because that list has no spaces and merely ends with a comma.
func JoinHostLists(args []string) (joined []string) {
	isList := func(flag string) bool {
		return slices.Contains([]string{"--hosts", "--machines", "--portals", "--address"}, flag)
	}
	joined = make([]string, 0, len(args)) // not nil, because cobra would replace nil with os.Args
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
