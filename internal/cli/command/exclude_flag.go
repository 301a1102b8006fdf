// SPDX-License-Identifier: Apache-2.0

package command

import (
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/experiments/remote"
)

// excludeFlag is the value of --exclude: a list of replicas' numbers and of the names of other services.
type excludeFlag struct{ options *remote.Options }

// AddExcludeFlag adds the flag --exclude.
func AddExcludeFlag(f *pflag.FlagSet, o *remote.Options) {
	f.Var(excludeFlag{o}, "exclude", "replicas to skip because their hosts are lost, with the services on those hosts; "+
		"or services such as portal-0")
}

// Type returns the type that the flag had when it was released.
func (excludeFlag) Type() string { return "intSlice" }

func (f excludeFlag) String() string {
	var items []string
	for _, id := range f.options.Without {
		items = append(items, strconv.Itoa(id))
	}
	return strings.Join(append(items, f.options.WithoutServices...), ",")
}

func (f excludeFlag) Set(list string) error {
	for item := range strings.SplitSeq(list, ",") {
		if id, err := strconv.Atoi(item); err == nil {
			f.options.Without = append(f.options.Without, id)
		} else {
			f.options.WithoutServices = append(f.options.WithoutServices, item)
		}
	}
	return nil
}
