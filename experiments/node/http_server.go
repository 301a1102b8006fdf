// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
)

// closers holds the open files, listeners and hosts of one incarnation, in the order in which they were opened.
type closers []io.Closer

// Close closes all elements in reverse order.
func (c closers) Close() error {
	var err error
	for i := len(c) - 1; i >= 0; i-- {
		if e := c[i].Close(); !errors.Is(e, net.ErrClosed) { // a host closes its listener, too
			err = errors.Join(err, e)
		}
	}
	return err
}

// startHTTPServer starts an HTTP server. The parameter key is the key in node.yaml that sets the address. It is used in
// error messages.
func (n *localNode) startHTTPServer(key, address string, mux *http.ServeMux, logger *slog.Logger) (io.Closer, error) {
	ln, err := netaddr.Listen(context.Background(), net.ListenConfig{}, address, logger)
	if err != nil && enrol.IsLeaf(protocols.NodeID(n.Node)) {
		return nil, fmt.Errorf("--listen: %w", err)
	} else if err != nil {
		return nil, n.doc.Errorf(key, "%w", err)
	}
	if n.metricsListenerScope != nil {
		ln = &scopedListener{ln, n.metricsListenerScope}
	}
	srv := httpserver.New(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(FingerprintHeader, cluster.Fingerprint(n.config))
		mux.ServeHTTP(w, r)
	}))
	srv.ReadHeaderTimeout = 5 * time.Second
	go func() {
		if err := srv.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			logger.Error("the HTTP server failed", "key", key, "error", err)
		}
	}()
	// Close the listener explicitly: if the server is closed before its Serve method runs, the listener would otherwise
	// stay open for a moment.
	return closers{ln, srv}, nil
}

// FingerprintHeader identifies the node in all its responses, because another process may listen at the address of a
// node that is down.
const FingerprintHeader = "Edgebft-Node"
