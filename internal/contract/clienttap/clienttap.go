// SPDX-License-Identifier: Apache-2.0

// Package clienttap passes the requests and results of the clients of one process to a listener, such as a history
// checker or a meter. It does not affect the load generator or the host that runs the generator.
package clienttap

import "github.com/edgebft/edgebft/protocols"

// Listener holds functions that are called on the event loop of the clients, before the load generator or its host gets
// the same event. Each may be nil.
type Listener struct {
	// Started is called when the load starts.
	Started func(at protocols.Time, clients int)
	// Invoked is called when a client is given an operation.
	Invoked func(at protocols.Time, client protocols.NodeID, id uint64, op []byte)
	// Completed is called when a client has the result of an operation.
	Completed func(at protocols.Time, client protocols.NodeID, c protocols.Completion)
	// Restarted is called when a client has restarted and lost its outstanding operations.
	Restarted func(at protocols.Time, client protocols.NodeID)
}

// Load wraps a load generator so that its events also reach the listener. The second argument is the id of the
// process's first client.
func Load(inner protocols.Load, first protocols.NodeID, l Listener) protocols.Load {
	t := &tappedLoad{Load: inner, listener: l, firstClient: first}
	if _, ok := inner.(protocols.Restarter); ok {
		return restartableLoad{t}
	}
	return t
}

type tappedLoad struct {
	protocols.Load
	listener    Listener
	firstClient protocols.NodeID
	env         protocols.LoadEnv
	clientCount int
}

// Start implements protocols.Load.
func (t *tappedLoad) Start(env protocols.LoadEnv, clients int) {
	t.env, t.clientCount = env, clients
	if t.listener.Started != nil {
		t.listener.Started(env.Now(), clients)
	}
	t.Load.Start(&tappedEnv{env, t}, clients)
}

// Completed implements protocols.Load.
func (t *tappedLoad) Completed(client int, c protocols.Completion) {
	if t.listener.Completed != nil {
		t.listener.Completed(t.env.Now(), t.firstClient+protocols.NodeID(client), c)
	}
	t.Load.Completed(client, c)
}

// restartableLoad wraps a load that continues after a crash of its clients.
type restartableLoad struct{ *tappedLoad }

// Restarted implements protocols.Restarter.
func (t restartableLoad) Restarted() error {
	if t.listener.Restarted != nil {
		for i := range t.clientCount {
			t.listener.Restarted(t.env.Now(), t.firstClient+protocols.NodeID(i))
		}
	}
	return t.Load.(protocols.Restarter).Restarted()
}

// tappedEnv wraps the load's LoadEnv to report invocations to the listener.
type tappedEnv struct {
	protocols.LoadEnv
	t *tappedLoad
}

// Invoke implements protocols.LoadEnv.
func (e *tappedEnv) Invoke(client int, id uint64, op []byte) {
	if e.t.listener.Invoked != nil {
		e.t.listener.Invoked(e.Now(), e.t.firstClient+protocols.NodeID(client), id, op)
	}
	e.LoadEnv.Invoke(client, id, op)
}
