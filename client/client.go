// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/cluster/registry"
	"github.com/edgebft/edgebft/protocols"
)

// Test for these errors with errors.Is.
var (
	// ErrClosed means that Close was called. Rarely, a Client closes itself and logs why: replicas that connected late
	// have shown that its request timestamps are too low. Dial again in that case.
	ErrClosed = clusterclient.ErrClosed
	// ErrIdentityInUse means that another Client, a gateway or "edgebft load" has locked the identity's directory.
	ErrIdentityInUse = clusterclient.ErrIdentityInUse
	// ErrTooLarge means that an operation exceeds protocols.MaxOperation (1 MiB).
	ErrTooLarge = clusterclient.ErrTooLarge
	// ErrOutcomeUnknown means that an operation was sent, but Invoke stopped waiting for the result. The operation may or
	// may not be executed, but never twice. The error also wraps the reason: the context's cause, or ErrClosed.
	ErrOutcomeUnknown = clusterclient.ErrOutcomeUnknown
)

// Option configures Dial and NewReader.
type Option func(*options)

type options struct {
	extensions registry.Own
	logger     *slog.Logger
}

// WithProtocols registers protocols that are not built in. Pass the entries that the replicas' program passes to
// edgebft.Main.
func WithProtocols(entries ...protocols.Entry) Option {
	return func(o *options) { o.extensions.Protocols = append(o.extensions.Protocols, entries...) }
}

// WithInstances registers Abstract instances that are not built in, for a cluster whose composition uses them.
func WithInstances(kinds ...abstract.Kind) Option {
	return func(o *options) { o.extensions.Instances = append(o.extensions.Instances, kinds...) }
}

// WithLogger logs connection failures and expiring certificates. By default nothing is logged.
func WithLogger(logger *slog.Logger) Option { return func(o *options) { o.logger = logger } }

// Client is a connection to a cluster. It is safe for concurrent use.
type Client struct{ conn *clusterclient.Conn }

// Dial connects with an identity: the path of a directory clients-N, or of the node.yaml in it. It waits for a quorum
// of replicas until ctx is done, or for 10 seconds if ctx has no deadline. ctx has no effect after Dial has returned.
func Dial(ctx context.Context, identity string, opts ...Option) (*Client, error) {
	var o options
	for _, apply := range opts {
		apply(&o)
	}
	id, err := clusterclient.LoadIdentity(identity, &o.extensions, cmp.Or(o.logger, slog.New(slog.DiscardHandler)))
	if err != nil {
		return nil, err
	}
	conn, err := clusterclient.Dial(ctx, id)
	if err != nil {
		return nil, err
	}
	return &Client{conn}, nil
}

// Invoke executes an operation and returns the application's result. It retries until ctx is done, and does not retain
// op. Each client id of the identity carries one operation at a time; further calls wait for a free id.
func (c *Client) Invoke(ctx context.Context, op []byte) ([]byte, error) {
	return c.conn.Invoke(ctx, op)
}

// Close ends all calls with ErrClosed, disconnects from the cluster, and unlocks the identity. It may be called more
// than once.
func (c *Client) Close() error { return c.conn.Close() }
