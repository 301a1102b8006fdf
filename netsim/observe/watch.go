// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Watch returns a client that tells the history what it invokes. It is for clients
// without a load, which nobody else reports.
func (h *History) Watch(inner protocols.Client, id protocols.NodeID) protocols.Client {
	return &watched{Client: inner, history: h, id: id}
}

type watched struct {
	protocols.Client
	env     protocols.Env
	history *History
	id      protocols.NodeID
}

// Start implements protocols.Node.
func (w *watched) Start(env protocols.Env, boot protocols.Boot) {
	w.env = env
	w.Client.Start(&watchedEnv{env, w}, boot)
}

// Invoke implements protocols.Client.
func (w *watched) Invoke(id uint64, op []byte) {
	w.history.Invoked(w.env.Now(), w.id, id, op)
	w.Client.Invoke(id, op)
}

// watchedEnv is the Env of a watched client.
type watchedEnv struct {
	protocols.Env
	w *watched
}

// Complete implements protocols.Env.
func (e *watchedEnv) Complete(c protocols.Completion) {
	e.w.history.Completed(e.Now(), e.w.id, c.ID, c.Result)
	e.Env.Complete(c)
}

// Sub implements protocols.Env.
func (e *watchedEnv) Sub(label string) protocols.Env { return &watchedEnv{e.Env.Sub(label), e.w} }

// QueueDelay implements protocols.QueueEnv.
func (e *watchedEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}
