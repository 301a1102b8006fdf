// SPDX-License-Identifier: Apache-2.0

package lab

import "io"

// textWriter returns the stream for prose: Out, or Err if Out is reserved for JSON.
func (w IO) textWriter() io.Writer {
	if w.JSON {
		return w.Err
	}
	return w.Out
}

// printJSONSummary prints v if JSON output was requested. It is for commands that write their prose to w.textWriter().
func (w IO) printJSONSummary(v map[string]any) error {
	if w.JSON {
		return w.printJSON(v)
	}
	return nil
}
