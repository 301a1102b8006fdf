// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/bits"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
	"github.com/edgebft/edgebft/internal/cluster/registry"
	"github.com/edgebft/edgebft/internal/server/keystore"
)

const (
	maxConnections = 4096
	maxKeyStoreMiB = 1 << 20
	drainTimeout   = 5 * time.Second
)

// DefaultKeyStoreMiB returns the default of --key-store-mib. It is lower on 32-bit machines, which have less memory for
// the key store's index.
func DefaultKeyStoreMiB() int {
	if bits.UintSize == 32 {
		return 256
	}
	return keystore.DefaultMiB
}

// Options holds the argument and the flags of "edgebft gateway".
type Options struct {
	Identity, Listen                    string
	CertificateFile, KeyFile, TokenFile string
	Timeout, KeyRetention               time.Duration
	MaxRequests, KeyStoreMiB            int

	Own    *registry.Own
	Logger *slog.Logger
	// OnReady is called when the gateway accepts requests.
	OnReady func(url string)
}

func (o *Options) checkLimits() error {
	switch {
	case o.Timeout <= 0:
		return fmt.Errorf("--timeout is %v; it must be positive", o.Timeout)
	case o.KeyRetention <= 0:
		return fmt.Errorf("--key-retention is %v; it must be positive", o.KeyRetention)
	case o.MaxRequests < 1 || o.MaxRequests > maxConnections:
		return fmt.Errorf("--max-requests is %d; it must be 1 to %d", o.MaxRequests, maxConnections)
	case o.KeyStoreMiB < 1 || o.KeyStoreMiB > maxKeyStoreMiB:
		return fmt.Errorf("--key-store-mib is %d; it must be 1 to %d", o.KeyStoreMiB, maxKeyStoreMiB)
	}
	return nil
}

// Serve runs a gateway until ctx is done or its key store fails.
func Serve(ctx context.Context, o Options) (err error) {
	access, err := newAccessPolicy(&o)
	if err = errors.Join(err, o.checkLimits()); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	id, err := clusterclient.LoadIdentity(o.Identity, o.Own, o.Logger)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	keys, err := openKeyStore(id, &o)
	if errors.Is(err, keystore.ErrLocked) {
		return id.InUse()
	} else if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, keys.Close()) }()
	listener, err := netaddr.Listen(ctx, net.ListenConfig{}, access.address, o.Logger)
	if err != nil {
		return fmt.Errorf("%w; choose another address with --listen", err)
	}
	defer listener.Close()
	l := newLink(keys, &o)
	linking, unlink := context.WithCancel(context.WithoutCancel(ctx)) // the link stays open while requests drain
	ctx, stop := context.WithCancel(ctx)
	closed := make(chan error, 1)
	go func() {
		defer stop()
		closed <- l.run(linking, id)
	}()
	defer func() {
		unlink()
		if cause := <-closed; !errors.Is(cause, context.Canceled) {
			err = errors.Join(err, cause)
		}
	}()
	select {
	case <-l.opened:
	case <-l.recoveryStalled:
	case <-ctx.Done():
		return nil
	}
	if access.devicesOnly {
		o.Logger.Info("without --token-file, this gateway accepts only signed requests")
	}
	clusterID, _ := id.Owner()
	h := newHandler(access, l, uint64(clusterID))
	h.identity = id
	if err := frontend.RecordURL(id.Dir, listener.Addr().String(), "127.0.0.1", access.tls != nil); err != nil {
		o.Logger.Warn("cannot record the address for cluster status", "error", err)
	}
	return serveHTTP(ctx, listener, &o, h)
}

func openKeyStore(id *clusterclient.Identity, o *Options) (*keystore.Store, error) {
	from, err := cluster.ReadPredecessor(id.Dir)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	path := filepath.Join(id.Dir, cluster.KeyStoreFile)
	if _, err := os.Stat(path); err != nil && from != nil && len(from.Executed) > 0 {
		o.Logger.Warn("this identity was restored from a backup and has no key store; idempotency keys from before "+
			"the restore execute again unless you copy the old gateway's file here", "file", path)
	}
	clusterID, first := id.Owner()
	return keystore.Open(keystore.Config{
		Path: path, Cluster: clusterID, Client: first, From: from,
		Retention: o.KeyRetention, MaxBytes: uint64(o.KeyStoreMiB) << 20,
	})
}

func serveHTTP(ctx context.Context, listener net.Listener, o *Options, h *handler) (err error) {
	scheme := "http"
	if h.access.tls != nil {
		scheme, listener = "https", tls.NewListener(listener, h.access.tls)
	}
	server := httpserver.New(h)
	h.connectionLimiter.attachTo(server)
	server.ErrorLog = slog.NewLogLogger(o.Logger.Handler(), slog.LevelInfo)
	defer server.Close()
	stopped := make(chan error, 1)
	go func() { stopped <- server.Serve(listener) }()
	o.OnReady(netaddr.URL(scheme, listener.Addr().String()))
	select {
	case <-ctx.Done():
	case err = <-stopped:
	case err = <-h.link.keyStoreFailure:
	}
	draining, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	_ = server.Shutdown(draining) // unfinished requests with an idempotency key are resumed at the next start
	return err
}
