// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"errors"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/protocols"
)

// This file lets a portal complete long blocks with no-ops, as relays do. A portal answers only from certified blocks,
// and an idle marketplace would fill a block at one clock tick per second.

var errOnlyNoOps = errors.New("a portal orders no operations for its peers")

// paddingDelay returns how long a portal waits for a block before it completes the block itself. The first relay, or
// else the first portal, waits less, so that usually only one node does so. All other portals wait equally long,
// because any of them may be the only one that runs.
func paddingDelay(relays, portal int) time.Duration { return padding.Delay(min(relays+portal, 1)) }

// orderNoOp is the follower's follow.Config.Order. It calls done on the follower's event loop.
func (l *Link) orderNoOp(op []byte, done func(result []byte, err error)) {
	if string(op) != padding.NoOp {
		done(nil, errOnlyNoOps)
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(l.stopCtx, blockRequestTimeout)
		defer cancel()
		result, err := l.invoke(ctx, op)
		l.host.Do(l.readerID, func(protocols.LoadEnv) { done(result, err) })
	}()
}
