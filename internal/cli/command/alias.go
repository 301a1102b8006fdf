// SPDX-License-Identifier: Apache-2.0

package command

import "github.com/spf13/pflag"

// AddFlagAlias makes the former name of a renamed flag an alias, and mentions the alias in the flag's help. Both names
// resolve to the same flag, so FlagSet.Changed and flag groups treat them alike. The flag must already be defined in f.
func AddFlagAlias(f *pflag.FlagSet, name, former string) {
	f.Lookup(name).Usage += " (alias: --" + former + ")"
	next := f.GetNormalizeFunc()
	f.SetNormalizeFunc(func(set *pflag.FlagSet, given string) pflag.NormalizedName {
		if given == former {
			given = name
		}
		return next(set, given)
	})
}
