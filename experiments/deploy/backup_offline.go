// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"bytes"
	"context"
	"errors"
	"os"

	"github.com/edgebft/edgebft/experiments/exit"
)

// readOfflineState is like copyState, but reads the state from the log of the stopped replica in BackupOptions.Offline.
func (c *Cluster) readOfflineState(ctx context.Context, v *verifier, dir string, o BackupOptions) (x *copiedState, err error) {
	scratch, err := os.MkdirTemp(dir, ".replay-")
	if err != nil {
		return nil, storageError(dir, err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	r, err := c.Replay(ctx, o.Offline, scratch)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	x = &copiedState{r.Links, r.Certificate, memoryState{bytes.NewReader(r.State)}}
	v.acceptSingleSigner = true
	_, err = v.verifyAndLoad(x.epochChain, x.cert, x.state)
	return x, err
}

// memoryState is a read-only protocols.State.
type memoryState struct{ *bytes.Reader }

func (memoryState) Write([]byte) (int, error) { return 0, errors.ErrUnsupported }
func (memoryState) Release()                  {}
