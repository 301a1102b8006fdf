// SPDX-License-Identifier: Apache-2.0

package command

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// ExtendDurationFlags makes the duration flags of a command and its subcommands accept every form that the program
// prints, such as "30 days".
func ExtendDurationFlags(cmd *cobra.Command) {
	VisitAllFlags(cmd, func(f *pflag.Flag) {
		if f.Value.Type() == "duration" {
			f.Value = durationFlag{f.Value}
			f.DefValue = f.Value.String()
		}
	})
}

type durationFlag struct{ pflag.Value }

func (f durationFlag) Set(text string) error {
	d, err := strict.ParseDuration(text)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}

// String returns zero without a unit, so that the help does not print zero as the flag's default.
func (f durationFlag) String() string {
	if text := f.Value.String(); text != "0s" {
		return text
	}
	return "0"
}

// VisitAllFlags calls visit for the flags of a command and of all its subcommands.
func VisitAllFlags(cmd *cobra.Command, visit func(*pflag.Flag)) {
	cmd.Flags().VisitAll(visit)
	cmd.PersistentFlags().VisitAll(visit)
	for _, sub := range cmd.Commands() {
		VisitAllFlags(sub, visit)
	}
}
