// SPDX-License-Identifier: Apache-2.0

package protocols

import "fmt"

// Turns is a helper for hosts that run a Load and its clients on one event loop. It counts each client's outstanding
// operations and queues the calls between the Load and the clients to prevent reentrancy.
type Turns struct {
	// Outstanding is the limit on concurrent operations per client. The field Open holds each client's current number of
	// operations.
	Outstanding int
	Open        []int32

	invocations []queuedCall
	completions []queuedCall
}

// queuedCall is an invocation or a completion that waits for Settle.
type queuedCall struct {
	client     int
	id         uint64
	op         []byte
	completion Completion
}

// Invoke queues an operation of the load.
func (t *Turns) Invoke(client int, id uint64, op []byte) error {
	if client < 0 || client >= len(t.Open) {
		return fmt.Errorf("the load invokes client %d; valid clients are 0 to %d", client, len(t.Open)-1)
	}
	if int(t.Open[client]) >= t.Outstanding {
		return fmt.Errorf("the load invokes client %d, which has %d operations open; at most %d are allowed", client, t.Open[client], t.Outstanding)
	}
	t.Open[client]++
	t.invocations = append(t.invocations, queuedCall{client: client, id: id, op: op})
	return nil
}

// Complete queues a completion.
func (t *Turns) Complete(client int, c Completion) error {
	if t.Open[client] == 0 {
		return fmt.Errorf("client %d completes operation %d but has none open", client, c.ID)
	}
	t.Open[client]--
	t.completions = append(t.completions, queuedCall{client: client, completion: c})
	return nil
}

// Settle delivers queued completions to the load and starts queued operations until both queues are empty. Hosts call
// it at the end of every step of the loop.
func (t *Turns) Settle(completed func(client int, c Completion), invoke func(client int, id uint64, op []byte)) {
	for len(t.completions) > 0 || len(t.invocations) > 0 {
		for k := 0; k < len(t.completions); k++ {
			completed(t.completions[k].client, t.completions[k].completion)
		}
		clear(t.completions)
		t.completions = t.completions[:0]
		for k := 0; k < len(t.invocations); k++ {
			x := &t.invocations[k]
			client, id, op := x.client, x.id, x.op
			invoke(client, id, op)
		}
		clear(t.invocations)
		t.invocations = t.invocations[:0]
	}
}

// Forget drops all operations after a crash of the clients' process.
func (t *Turns) Forget() {
	clear(t.Open)
	clear(t.invocations)
	clear(t.completions)
	t.invocations, t.completions = t.invocations[:0], t.completions[:0]
}
