// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/edgebft/edgebft/protocols"
)

// typeCounts counts sent messages by type name, once per receiver, as the simulator does. The map is immutable. It is
// nil unless debug logging is enabled.
type typeCounts map[string]*atomic.Uint64

func newTypeCounts(table *protocols.MessageTable, logger *slog.Logger) typeCounts {
	if !logger.Enabled(context.Background(), slog.LevelDebug) {
		return nil
	}
	c := make(typeCounts)
	for _, mt := range table.Types() {
		c[mt.Name] = new(atomic.Uint64)
	}
	return c
}

func (c typeCounts) add(mt *protocols.MessageType) {
	if c != nil {
		c[mt.Name].Add(1)
	}
}

// flush logs the counts and resets them.
func (c typeCounts) flush(logger *slog.Logger) {
	sent := make(map[string]uint64)
	for name, counter := range c {
		if n := counter.Swap(0); n > 0 {
			sent[name] = n
		}
	}
	if len(sent) > 0 {
		logger.Debug("messages sent", "types", sent)
	}
}
