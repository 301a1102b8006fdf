// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"
	"golang.org/x/net/netutil"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cluster/registry"
	"github.com/edgebft/edgebft/internal/service/clusterclient"
	"github.com/edgebft/edgebft/internal/system/httpserver"
)

const (
	maxConnections = 4096
	maxStoreMiB    = 1 << 20
	drainTimeout   = 5 * time.Second
)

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
	case o.KeyStoreMiB < 1 || o.KeyStoreMiB > maxStoreMiB:
		return fmt.Errorf("--key-store-mib is %d; it must be 1 to %d", o.KeyStoreMiB, maxStoreMiB)
	}
	return nil
}

// Serve runs a gateway until ctx is done or its key store fails.
func Serve(ctx context.Context, o Options) (err error) {
	access, err := newAccess(&o)
	if err = errors.Join(err, o.checkLimits()); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	id, err := clusterclient.LoadIdentity(o.Identity, o.Own, o.Logger)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	cluster, first := id.Owner()
	keys, err := openStore(filepath.Join(id.Dir, storeFile), header{storeVersion, cluster, first},
		o.KeyRetention, uint64(o.KeyStoreMiB)<<20)
	if errors.Is(err, bbolt.ErrTimeout) {
		return id.InUse()
	} else if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, keys.db.Close()) }()
	listener, err := net.Listen("tcp", access.address)
	if err != nil {
		return fmt.Errorf("%w; choose another address with --listen", err)
	}
	defer listener.Close()
	if err := resumePending(ctx, id, keys, &o); err != nil {
		return err
	}
	dialing, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	conn, err := clusterclient.Dial(dialing, id)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	return serveHTTP(ctx, listener, &o, &handler{
		access: access, conn: conn, keyed: newDeduplicator(conn, keys),
		timeout: o.Timeout, requests: make(chan struct{}, o.MaxRequests),
	})
}

func serveHTTP(ctx context.Context, listener net.Listener, o *Options, h *handler) (err error) {
	scheme := "http"
	listener = netutil.LimitListener(listener, maxConnections)
	if h.access.tls != nil {
		scheme, listener = "https", tls.NewListener(listener, h.access.tls)
	}
	server := httpserver.New(h)
	server.ErrorLog = slog.NewLogLogger(o.Logger.Handler(), slog.LevelInfo)
	defer server.Close()
	stopped := make(chan error, 1)
	go func() { stopped <- server.Serve(listener) }()
	o.OnReady(scheme + "://" + listener.Addr().String())
	select {
	case <-ctx.Done():
	case err = <-stopped:
	case err = <-h.keyed.failed:
	}
	draining, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	_ = server.Shutdown(draining) // the next start resumes unfinished keys
	return err
}
