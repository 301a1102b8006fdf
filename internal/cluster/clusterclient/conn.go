// SPDX-License-Identifier: Apache-2.0

package clusterclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

const (
	maxSessions   = 1024
	maxEventLoops = 4
	// dialTimeout applies if the context has no deadline.
	dialTimeout = 10 * time.Second
	// dialGrace is how long Dial waits for the remaining replicas once a quorum is connected. The fast protocols Quorum
	// and Chain need all replicas, so without this wait the first request would fall back to the slower Backup.
	dialGrace    = 250 * time.Millisecond
	pollInterval = 10 * time.Millisecond
)

// Conn is a connection to a cluster. It is safe for concurrent use.
type Conn struct {
	system *cluster.System
	host   *nettcp.Host
	pool   *Pool
	close  func() error
}

// Dial connects to the cluster. It locks the client identity against use by other connections, and returns when a
// quorum of replicas is connected.
func Dial(ctx context.Context, id *Identity) (*Conn, error) {
	return dial(ctx, id, min(runtime.GOMAXPROCS(0), maxEventLoops), nil)
}

// DialOrdered is like [Dial], but uses a single event loop, so that all replicas receive the requests in the same
// order.
func DialOrdered(ctx context.Context, id *Identity) (*Conn, error) { return dial(ctx, id, 1, nil) }

// dial implements Dial. The last argument lists requests that will be resent. dial rewinds the timestamp of each such
// request's client, so that the client's next request reuses the original timestamp.
func dial(ctx context.Context, id *Identity, loops int, resend []Request) (_ *Conn, err error) {
	x, err := cluster.NewClientSystem(id.cluster, nil, id.node, id.logger, nil)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	running, stop := context.WithCancelCause(context.Background())
	defer func() {
		if err != nil {
			stop(nil)
		}
	}()
	cfg := nettcp.Config{Logger: id.logger, Epochs: x.EpochExchange(), Failed: stop}
	host, err := cluster.NewClientHost(id.cluster, x, id.node, cfg)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	first := protocols.NodeID(id.grant.First)
	var control io.Closer = io.NopCloser(nil)
	if first != cluster.FirstOperator { // injected network faults do not apply to the operator
		control, err = cluster.OpenControl(id.cluster, host, first, id.Dir, id.logger)
	}
	if errors.Is(err, cluster.ErrRunning) {
		return nil, id.InUse()
	} else if err != nil {
		return nil, fmt.Errorf("cannot use the identity %s, whose directory must be writable: %w", id.Dir, err)
	}
	c := &Conn{system: x, host: host, close: sync.OnceValue(func() error {
		stop(nil)
		ctx, cancel := context.WithTimeout(context.Background(), cluster.Stopping)
		defer cancel()
		return errors.Join(host.Stop(ctx), control.Close())
	})}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close())
		}
	}()
	if c.pool, err = AddPool(running, host, PoolConfig{
		First: first, Count: min(id.grant.Count, maxSessions), Loops: loops,
		New: func(self protocols.NodeID) protocols.Client {
			client := x.Entry.NewClient(x.Config(self, id.cluster.Resolved()))
			if self == first { // one client polls for epochs even when idle, since all known replicas might be replaced
				return epoch.Attend(client)
			}
			return client
		},
	}); err != nil {
		return nil, err
	}
	if err := c.pool.rewindTimestamps(resend); err != nil {
		return nil, err
	}
	if err := host.Start(); errors.Is(err, disk.ErrLocked) {
		return nil, id.InUse()
	} else if err != nil {
		return nil, err
	}
	go cluster.KeepCertificates(running, id.cluster, id.node, host, id.logger, nil)
	err = c.awaitReplicas(ctx)
	if running.Err() != nil { // replicas that connected late have shown that the clients' timestamps are too low
		if err := errors.Join(c.Close(), ctx.Err()); err != nil {
			return nil, err
		}
		return dial(ctx, id, loops, resend)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Done is closed by Close, or if the replicas turn out to ignore the clients' timestamps. A new connection then works.
func (c *Conn) Done() <-chan struct{} { return c.pool.stopCtx.Done() }

// Err returns why Done was closed.
func (c *Conn) Err() error { return context.Cause(c.pool.stopCtx) }

func (c *Conn) awaitReplicas(ctx context.Context) error {
	if _, set := ctx.Deadline(); !set {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, dialTimeout)
		defer cancel()
	}
	if err := c.AwaitQuorum(ctx); err != nil {
		return err
	}
	for end := time.Now().Add(dialGrace); ctx.Err() == nil && time.Now().Before(end); time.Sleep(pollInterval) {
		if connected, _, members := c.replicaCounts(); connected == members {
			break
		}
	}
	return nil
}

func (c *Conn) replicaCounts() (connected, quorum, members int) {
	r, _ := c.system.Epoch()
	return c.host.ConnectedOf(r.Group()), c.system.Entry.QuorumSize(len(r.Members), int(r.F)), len(r.Members)
}

// Instances returns the names of the sub-protocols between which the cluster's protocol switches; see
// protocols.Entry.BaseInstances.
func (c *Conn) Instances() []string { return c.system.Entry.BaseInstances }

// BundleInterval returns a function that gives the option "bundle_interval" in the latest known epoch; see
// cluster.BundleInterval.
func (c *Conn) BundleInterval() func() time.Duration {
	return cluster.BundleInterval(cluster.Of(c.system), func() *epoch.Record {
		r, _ := c.system.Epoch()
		return r
	})
}

// Authority returns the device.Authority of the latest known epoch, or ErrClusterVersion if that epoch does not support
// devices.
func (c *Conn) Authority() (*device.Authority, error) {
	r, _ := c.system.Epoch()
	if a := cluster.DeviceAuthority(cluster.Of(c.system), r); a != nil {
		return a, nil
	}
	return nil, ErrClusterVersion
}

// Ready reports whether a quorum of the current members is connected.
func (c *Conn) Ready() bool {
	connected, quorum, _ := c.replicaCounts()
	return connected >= quorum
}

// AwaitQuorum waits until a quorum of replicas is connected. It holds operations back during an outage, so that a
// caller that times out can be certain that its operation was not executed.
func (c *Conn) AwaitQuorum(ctx context.Context) error {
	for !c.Ready() {
		select {
		case <-time.After(pollInterval):
		case <-c.pool.stopCtx.Done():
			return ErrClosed
		case <-ctx.Done():
			connected, quorum, members := c.replicaCounts()
			return fmt.Errorf("%d of %d replicas are connected, but %d are needed: %w; check edgebft cluster status, "+
				"and that the identity is not revoked, expired or in use on another machine",
				connected, members, quorum, context.Cause(ctx))
		}
	}
	return nil
}

// Acquire waits for a quorum of replicas and a free client id.
func (c *Conn) Acquire(ctx context.Context) (*Session, error) {
	if err := c.AwaitQuorum(ctx); err != nil {
		return nil, err
	}
	return c.pool.Acquire(ctx)
}

// Invoke submits an operation and returns its result. Any error other than ErrOutcomeUnknown means that the operation
// was not sent.
func (c *Conn) Invoke(ctx context.Context, op []byte) ([]byte, error) {
	if len(op) > protocols.MaxOperation {
		return nil, fmt.Errorf("%w: it has %d bytes and the limit is %d; split it",
			ErrTooLarge, len(op), protocols.MaxOperation)
	}
	if err := c.AwaitQuorum(ctx); err != nil {
		return nil, err
	}
	return c.pool.Invoke(ctx, op)
}

// Close ends all calls and unlocks the identity. It is idempotent.
func (c *Conn) Close() error { return c.close() }
