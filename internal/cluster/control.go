// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Control is the socket through which a process is notified of changed network faults. The socket is in the process's
// directory, and only the owner can open it (mode 0600). Its only request, POST /network, rereads and applies
// network.yaml. The request carries no data, so only a user who can write that file can choose the faults.
type Control struct {
	cluster    *Cluster
	host       *nettcp.Host
	self       protocols.NodeID
	logger     *slog.Logger
	server     *http.Server
	socketPath string

	mu               sync.Mutex     // serializes reloads
	relays           *[]enrol.Relay // a pointer keeps Control comparable
	replicaCount     int            // number of replica ids in the epochs seen so far
	appliedEmulation atomic.Pointer[Going]
}

// Going describes the network emulation that a process currently applies.
type Going struct {
	// Revision is the applied revision of network.yaml.
	Revision int64
	// Topology is the name of the emulated topology, if any. Faults describes the injected faults.
	Topology string
	Faults   []string
}

// maxSocketPathBytes is the maximum length of a socket's path, in bytes, on macOS. Linux allows 107.
const maxSocketPathBytes = 103

// descriptorDir lists the open files of this process on Linux. Tests replace it.
var descriptorDir = "/proc/self/fd"

// OpenControl applies the emulated delays, rates and partitions to the links of a process, and opens the socket that
// notifies the process of changes to network.yaml. Call it before the host starts, so that no message bypasses the
// emulation. dir is the directory of the process, and self is the process's first node id.
func OpenControl(c *Cluster, h *nettcp.Host, self protocols.NodeID, dir string, logger *slog.Logger) (*Control, error) {
	relays := c.currentRelays
	x := &Control{cluster: c, relays: &relays, replicaCount: len(c.Replicas), host: h, self: self, logger: logger}
	ln, err := x.listen(dir)
	if err != nil {
		return nil, err
	}
	// Open the socket before reading network.yaml, so that no change is missed between the two steps.
	if _, err := x.reload(); err != nil {
		return nil, errors.Join(err, ln.Close(), os.Remove(x.socketPath))
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /network", x.serve)
	x.server = httpserver.New(mux)
	x.server.ReadHeaderTimeout, x.server.MaxHeaderBytes = 5*time.Second, 4<<10
	go func() {
		if err := x.server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			logger.Error("the control socket failed", "path", x.socketPath, "error", err)
		}
	}()
	return x, nil
}

// withShortSocketPath calls f with a path to the control socket that is at most maxSocketPathBytes bytes long. If the
// real path is too long, the short path leads through descriptorDir, which needs no writable /tmp. If descriptorDir is
// unavailable, the short path leads through a temporary symbolic link.
func withShortSocketPath(dir string, f func(name string) error) error {
	path, err := filepath.Abs(filepath.Join(dir, ControlFile))
	if err != nil {
		return err
	}
	if len(path) <= maxSocketPathBytes {
		return f(path)
	}
	if _, err := os.Stat(descriptorDir); err == nil {
		d, err := os.Open(filepath.Dir(path))
		if err != nil {
			return err
		}
		return errors.Join(f(fmt.Sprintf("%s/%d/%s", descriptorDir, d.Fd(), ControlFile)), d.Close())
	}
	link := "/tmp/edgebft-" + rand.Text() // TMPDIR is long on macOS
	if err := os.Symlink(filepath.Dir(path), link); err != nil {
		return fmt.Errorf("the socket path %s has %d bytes; the maximum on this system is %d: "+
			"move the cluster to a directory with a shorter path (%v)", path, len(path), maxSocketPathBytes, err)
	}
	return errors.Join(f(filepath.Join(link, ControlFile)), os.Remove(link))
}

func (x *Control) listen(dir string) (ln net.Listener, err error) {
	x.socketPath = filepath.Join(dir, ControlFile)
	err = withShortSocketPath(dir, func(name string) error {
		if c, err := net.Dial("unix", name); err == nil {
			return errors.Join(fmt.Errorf("%s is in use: %w", x.socketPath, ErrRunning), c.Close())
		}
		if err := os.Remove(x.socketPath); err != nil && !errors.Is(err, fs.ErrNotExist) { // left by a process that was killed
			return err
		}
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: name, Net: "unix"})
		if err != nil {
			return err
		}
		l.SetUnlinkOnClose(false) // the short path may not stay valid
		ln = l
		return os.Chmod(x.socketPath, 0o600)
	})
	if err != nil && ln != nil {
		err = errors.Join(err, ln.Close())
	}
	return ln, err
}

// reload reads network.yaml, applies it and returns its revision.
func (x *Control) reload() (int64, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := *x.cluster
	c.currentRelays, c.relaySlotCount = *x.relays, enrol.MaxRelays // network.yaml may name any relay slot
	// Reread JoinedFile, because an idle client may have missed the latest epoch.
	joined, err := c.readJoinedReplicas()
	if err != nil {
		return 0, err
	}
	// Link emulation needs only the number of replicas, so the entries can stay empty.
	c.Replicas = make([]Replica, max(len(c.Replicas), x.replicaCount, c.initialReplicaCount+len(joined)))
	n, err := c.Network()
	if err != nil {
		return 0, err
	}
	s, err := c.Shape(n, x.self)
	if err == nil {
		err = x.host.Shape(s)
	}
	if err != nil {
		return 0, err
	}
	g := &Going{Revision: n.Revision, Faults: n.Lines()}
	if t := x.cluster.topology; t != nil {
		g.Topology = t.Name
	}
	x.appliedEmulation.Store(g)
	x.logger.Info("network", "revision", g.Revision, "topology", g.Topology, "faults", strings.Join(g.Faults, "; "))
	return n.Revision, nil
}

// ShapeEpochPaths extends the network emulation to the replicas and relays of a new epoch. x may be nil.
func ShapeEpochPaths(x *Control, r *epoch.Record) (err error) {
	if x == nil {
		return nil
	}
	relays := x.cluster.Followers(r).Relays
	x.mu.Lock()
	changed := !slices.Equal(relays, *x.relays) || int(r.Next) > x.replicaCount
	x.relays, x.replicaCount = &relays, max(x.replicaCount, int(r.Next))
	x.mu.Unlock()
	if changed {
		_, err = x.reload()
	}
	return err
}

// Going returns the network emulation that the process currently applies.
func (x *Control) Going() Going { return *x.appliedEmulation.Load() }

func (x *Control) serve(w http.ResponseWriter, _ *http.Request) {
	revision, err := x.reload()
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	fmt.Fprintln(w, revision)
}

// Close closes the socket and removes it.
func (x *Control) Close() error {
	err := x.server.Close()
	if e := os.Remove(x.socketPath); !errors.Is(e, fs.ErrNotExist) {
		err = errors.Join(err, e)
	}
	return err
}

// ErrRunning means that another process is listening on a node's control socket.
var ErrRunning = errors.New("another process of this node is running")

// ErrNotRunning means that no process is listening on a node's control socket.
var ErrNotRunning = errors.New("no process is running")

// Tell notifies the process whose directory is dir that network.yaml has changed. It returns the file's revision that
// the process has applied, or ErrNotRunning if there is no such process.
func Tell(ctx context.Context, dir string) (int64, error) {
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (c net.Conn, err error) {
			err = withShortSocketPath(dir, func(name string) error {
				c, err = new(net.Dialer).DialContext(ctx, "unix", name)
				return err
			})
			return c, err
		},
	}}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node/network", nil)
	if err != nil {
		return 0, err
	}
	res, err := client.Do(req)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return 0, ErrNotRunning
	case err != nil:
		return 0, err
	}
	text, err := io.ReadAll(io.LimitReader(res.Body, 64<<10))
	if err = errors.Join(err, res.Body.Close()); err != nil {
		return 0, err
	}
	reply := strings.TrimSpace(string(text))
	if res.StatusCode != http.StatusOK {
		return 0, errors.New(reply)
	}
	return strconv.ParseInt(reply, 10, 64)
}
