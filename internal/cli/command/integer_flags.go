// SPDX-License-Identifier: Apache-2.0

package command

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var (
	// prefixAwareTypePattern matches the types of flags that accept Go's prefixes for the base of a number.
	prefixAwareTypePattern = regexp.MustCompile(`^(u?int\d*|int(32|64)Slice|uintSlice)$`)
	// paddedIntegerPattern matches an integer with leading zeros, which may be followed by the unit of a priceFlag.
	paddedIntegerPattern = regexp.MustCompile(`^(\s*[+-]?)(?:0_?)+(\d[\d_]*\s*(?:/.*)?)$`)
)

// MakeIntegerFlagsDecimal makes the flags of a command and its subcommands read 010 as ten. Otherwise pflag would read
// that number as octal, and the shorthand for a scenario key would reject it.
func MakeIntegerFlagsDecimal(cmd *cobra.Command) {
	VisitAllFlags(cmd, func(f *pflag.Flag) {
		isShorthand := f.Annotations[scenarioKeyAnnotation] != nil
		takesNames := f.Name == "sites" || f.Name == "topology" || f.Name == "costs"
		if prefixAwareTypePattern.MatchString(f.Value.Type()) || isShorthand && !takesNames {
			f.Value = decimalFlag{f.Value}
		}
	})
}

type decimalFlag struct{ pflag.Value }

func (f decimalFlag) Set(text string) error {
	numbers := strings.Split(text, ",")
	for i, number := range numbers {
		numbers[i] = paddedIntegerPattern.ReplaceAllString(number, "$1$2")
	}
	return f.Value.Set(strings.Join(numbers, ","))
}
