// SPDX-License-Identifier: Apache-2.0

package command

import (
	"encoding/json"
	"fmt"
)

// JSONFields is a JSON object for Env.PrintResult.
type JSONFields map[string]any

// PrintResult prints a command's result. With --json, it prints v as one line of JSON. Otherwise it prints the
// formatted text, which may be empty.
func (c *Env) PrintResult(v any, format string, args ...any) error {
	if c.JSON {
		return json.NewEncoder(c.Out).Encode(v)
	}
	_, err := fmt.Fprintf(c.Out, format, args...)
	return err
}

// PrintLine prints one line to standard output.
func (c *Env) PrintLine(text string) { fmt.Fprintln(c.Out, text) }
