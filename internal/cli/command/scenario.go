// SPDX-License-Identifier: Apache-2.0

package command

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// SitesUsage is the help of the flag --sites.
const SitesUsage = "sites of the topology or latency table to use, for example 'Paris,New York,Tokyo'"

// ShorthandFlag is a flag that sets a scenario key.
type ShorthandFlag struct{ Flag, Key, Usage string }

// AddScenarioFlags adds --set and the shorthand flags for scenario keys. The returned function lists the overrides in
// ascending precedence: shorthands, then --set.
func AddScenarioFlags(cmd *cobra.Command, extra ...ShorthandFlag) func() []string {
	f := cmd.Flags()
	keys := []ShorthandFlag{
		{"protocol", "protocol", "protocol name"},
		{"f", "f", "number of faults to tolerate"},
		{"n", "n", "number of replicas"},
		{"clients", "clients", "number of clients"},
		{"workload", "workload.app", "application: micro, kv, market, ..."},
		{"rate", "workload.rate", "open-loop request rate, for example 10k/s"},
		{"topology", "topology", "topology name or file"},
		{"sites", "sites", SitesUsage},
		{"costs", "costs", "CPU profile name or file, or none"},
		{"transport", "transport", "stream, datagram or tcp"},
		{"duration", "duration", "measurement duration, for example 5s"},
		{"seed", "seed", "random seed"},
	}
	keys = append(keys, extra...)
	values := make([]*string, len(keys))
	for i, k := range keys {
		values[i] = f.String(k.Flag, "", k.Usage)
		MarkShorthand(f, k.Flag, k.Key)
	}
	more := f.StringArray("set", nil, "override a scenario key: path=value (repeatable)")
	return func() []string {
		var out []string
		if f.Changed("rate") {
			out = append(out, "workload.kind=open")
		}
		for i, k := range keys {
			if f.Changed(k.Flag) {
				out = append(out, k.Key+"="+*values[i])
			}
		}
		return append(out, *more...)
	}
}

// scenarioKeyAnnotation is the name of the flag annotation that holds the scenario key set by that flag.
const scenarioKeyAnnotation = "scenario-key"

// MarkShorthand records that a flag stands for --set key=VALUE.
func MarkShorthand(f *pflag.FlagSet, name, key string) {
	f.Lookup(name).Annotations = map[string][]string{scenarioKeyAnnotation: {key}}
}

// ReplaceKeysWithFlagNames rewrites an error message about an override, so that it mentions the shorthand flag that the
// user typed instead of the scenario key.
func ReplaceKeysWithFlagNames(f *pflag.FlagSet, message string) string {
	overrides, _ := f.GetStringArray("set") // not every command has --set
	f.Visit(func(flag *pflag.Flag) {
		for _, key := range flag.Annotations[scenarioKeyAnnotation] {
			if !slices.ContainsFunc(overrides, func(o string) bool { return strings.HasPrefix(o, key+"=") }) {
				message = strings.ReplaceAll(message, "--set "+key+"=", "--"+flag.Name+" ")
			}
		}
	})
	return message
}
