// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Watch wraps a client so that its operations are recorded in the history. Use it for clients that no Load drives.
func (h *History) Watch(inner protocols.Client, id protocols.NodeID) protocols.Client {
	return &recordingClient{Client: inner, history: h, id: id}
}

type recordingClient struct {
	protocols.Client
	env     protocols.Env
	history *History
	id      protocols.NodeID
}

// Start implements protocols.Node.
func (w *recordingClient) Start(env protocols.Env, boot protocols.Boot) {
	w.env = env
	w.Client.Start(&recordingEnv{env, w}, boot)
}

// Invoke implements protocols.Client.
func (w *recordingClient) Invoke(id uint64, op []byte) {
	w.history.Invoked(w.env.Now(), w.id, id, op)
	w.Client.Invoke(id, op)
}

// recordingEnv is the Env of a recordingClient. It records completions.
type recordingEnv struct {
	protocols.Env
	client *recordingClient
}

// Complete implements protocols.Env.
func (e *recordingEnv) Complete(c protocols.Completion) {
	e.client.history.Completed(e.Now(), e.client.id, c.ID, c.Result)
	e.Env.Complete(c)
}

// Sub implements protocols.Env.
func (e *recordingEnv) Sub(label string) protocols.Env {
	return &recordingEnv{e.Env.Sub(label), e.client}
}

// QueueDelay implements protocols.QueueEnv.
func (e *recordingEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}
