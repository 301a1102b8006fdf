// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"encoding/json"
	"fmt"
)

// jsonFields is a JSON object for common.printResult.
type jsonFields map[string]any

// printResult prints a command's result. With --json, it prints v as one line of JSON. Otherwise it prints the
// formatted text, which may be empty.
func (c *common) printResult(v any, format string, args ...any) error {
	if c.json {
		return json.NewEncoder(c.out).Encode(v)
	}
	_, err := fmt.Fprintf(c.out, format, args...)
	return err
}
