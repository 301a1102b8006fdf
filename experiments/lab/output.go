// SPDX-License-Identifier: Apache-2.0

package lab

import "io"

// text returns the stream for prose: Out, or Err if Out is reserved for JSON.
func (w IO) text() io.Writer {
	if w.JSON {
		return w.Err
	}
	return w.Out
}

// summary prints v if JSON output was requested. It is for commands that write their prose to w.text().
func (w IO) summary(v map[string]any) error {
	if w.JSON {
		return w.json(v)
	}
	return nil
}
