// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Replayed is the state recovered from the log of a stopped replica.
type Replayed struct {
	// Certificate is signed only by the stopped replica, which is a member of the last epoch in Links.
	Certificate *smr.Certificate
	Links       []epoch.Link
	State       []byte
}

// replayIdleTime is how long an isolated replica must be idle before the replay of its log counts as complete.
const replayIdleTime = time.Second

// Replay recovers the state of the stopped replica in dir. It copies the replica's data to the scratch directory, and
// runs the replica on that copy without a network.
func (c *Cluster) Replay(ctx context.Context, dir, scratch string) (*Replayed, error) {
	n, err := LoadNode(filepath.Join(dir, NodeFile))
	if err != nil {
		return nil, fmt.Errorf("%w; name a replica's directory, which has %s, %s and %s", err, NodeFile, SeedFile, DataDir)
	}
	storage := n.Storage()
	if storage == nil {
		return nil, fmt.Errorf("the node in %s keeps no log", dir)
	}
	if err := storage.CopyTo(scratch); err != nil {
		return nil, err
	}
	own := *c
	// Use the replica's own copy of the epochs instead of the cluster's copy, because the replica may have stopped before
	// its key was rotated.
	own.Replicas, own.links = slices.Clone(c.initialReplicas), nil
	if err := own.ReadEpochs(filepath.Join(scratch, EpochsFile)); err != nil {
		return nil, err
	}
	if int(n.Node) >= len(own.Replicas) || !bytes.Equal(own.Replicas[n.Node].TLS[:], n.publicKey()) {
		own = *c // the replica's copy lacks its last epoch, so fall back to the cluster's copy
	}
	x, err := NewSystem(&own, c.scenario)
	if err != nil {
		return nil, err
	}
	x.ignoresLaterEpochs = true
	storage.Dir, storage.Genesis = scratch, StorageGenesis(x)
	executor, err := x.runIsolated(ctx, n, storage)
	if err != nil {
		return nil, err
	}
	if executor == nil || executor.Executed() == 0 {
		return nil, fmt.Errorf("%s has no state: its log is empty or corrupt, or the replica has left the cluster; try another replica", dir)
	}
	r := new(Replayed)
	_, r.Links = x.Epoch()
	r.Certificate, r.State, err = executor.Export()
	return r, err
}

// publicKey returns the node's TLS key, or nil if its seed cannot be read.
func (n *Node) publicKey() ed25519.PublicKey {
	seed, err := n.readSeed()
	if err != nil {
		return nil
	}
	return nettcp.TLSKey(seed).Public().(ed25519.PublicKey)
}

// runIsolated runs a replica without a network until it has replayed its log, and then stops it. It returns the
// replica's executor, which may be nil.
func (x *System) runIsolated(ctx context.Context, n *Node, storage *nettcp.Storage) (*smr.Executor, error) {
	identity, err := n.Identity()
	if err != nil {
		return nil, err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var executes atomic.Bool
	cfg := nettcp.Config{
		Directory: x.Directory, Identity: identity, Table: x.Table, Storage: storage, Logger: slog.New(slog.DiscardHandler), Failed: fail,
		Listener: closedListener{}, Dial: func(context.Context, *nettcp.Member) (net.Conn, error) { return nil, net.ErrClosed },
		Observer: func(_ protocols.Time, _ protocols.NodeID, ev *protocols.Event) {
			if ev.Kind == protocols.EventExecuted {
				executes.Store(true)
			}
		},
	}
	s := x.cluster.scenario
	if cfg.Sums, err = AggregateKeys(x.cluster, s, identity.First, identity.Seed); err != nil {
		return nil, err
	}
	replicaConfig, journal, err := ReplicaConfig(x, identity.First, storage, func(err error) {
		slog.Warn("the replica's journal is incomplete; take this backup with the program that it ran", "error", err)
	})
	if err != nil {
		return nil, err
	}
	if journal != nil {
		defer journal.Close()
	}
	h, err := nettcp.New(cfg)
	if err != nil {
		return nil, err
	}
	lanes := x.Entry.NewReplica(replicaConfig)
	if err := h.AddReplica(nettcp.ReplicaSpec{New: func() []protocols.Node { return lanes }}); err != nil {
		return nil, err
	}
	if err := h.Start(); err != nil {
		return nil, err
	}
	for busy := true; busy && ctx.Err() == nil; busy = executes.Swap(false) {
		idle := make(chan struct{})
		h.Probe(func() { close(idle) }, nil)
		select {
		case <-idle:
			time.Sleep(replayIdleTime)
		case <-ctx.Done():
		}
	}
	if err := cmp.Or(context.Cause(ctx), h.Stop(context.Background())); err != nil {
		return nil, err
	}
	if replica, ok := lanes[0].(interface{ Executor() *smr.Executor }); ok {
		return replica.Executor(), nil
	}
	return nil, fmt.Errorf("%s does not support offline backups", s.Protocol)
}

// closedListener accepts no connection.
type closedListener struct{}

func (closedListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (closedListener) Close() error              { return nil }
func (closedListener) Addr() net.Addr            { return new(net.TCPAddr) }
