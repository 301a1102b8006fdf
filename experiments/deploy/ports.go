// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// portReleaseTimeout is how long a process that is ending may still hold its addresses.
const portReleaseTimeout = time.Second

// checkPortsFree returns an error if any of the named processes is down and its address is in use. The error names the
// process that holds the address. The daemon itself reports other failures to listen.
func (c *Cluster) checkPortsFree(names ...string) error {
	var taken []error
	for end := time.Now().Add(portReleaseTimeout); ; time.Sleep(10 * time.Millisecond) {
		last := time.Now().After(end)
		taken = taken[:0]
		for _, name := range names {
			p, err := c.processByName(name)
			if err != nil {
				return err
			}
			if p.pid != 0 {
				continue
			}
			n, err := node.LoadNode(filepath.Join(p.dir, node.NodeFile))
			if err != nil {
				return err
			}
			for _, address := range c.listenAddresses(n) {
				ln, err := net.Listen("tcp", address)
				switch {
				case err == nil:
					err = ln.Close()
				case !errors.Is(err, syscall.EADDRINUSE):
					err = nil
				case last:
					err = fmt.Errorf("%s: %w%s", name, err, describeListener(address))
				}
				if err != nil {
					taken = append(taken, err)
				}
			}
		}
		if len(taken) == 0 {
			return nil
		}
		if last {
			return fmt.Errorf("%w\nstop that process, or create this cluster with other ports (--port)", errors.Join(taken...))
		}
	}
}

// checkOwnAddress returns an error if the named process has the address of another machine. Without this check, the
// daemon would assume that it is behind NAT, and would run as a second copy of the remote process.
func (c *Cluster) checkOwnAddress(name string) error {
	n, err := node.LoadNode(filepath.Join(c.Path(name), node.NodeFile))
	if err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(c.listenAddresses(n)[0])
	ln, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return fmt.Errorf("%s belongs to another machine (%w); start it with edgebft cluster deploy", name, err)
	}
	return ln.Close()
}

// listenAddresses returns the addresses at which a process listens.
func (c *Cluster) listenAddresses(n *node.Node) []string {
	all := []string{n.Listen, n.Metrics, n.Pprof}
	if n.Listen == "" {
		list := c.Replicas
		if n.Gossip {
			list = c.Members
		}
		if int(n.Node) < len(list) {
			all[0] = list[n.Node].Address
		} else if i, _ := gateway.Locate(protocols.NodeID(n.Node)); i >= 0 && i < len(c.Gateways) {
			all[0] = c.Gateways[i].Address
		}
		for _, f := range followerdir.Relays(c.Cluster) {
			if int64(f.ID) == n.Node {
				all[0] = f.Relay.Address
			}
		}
	}
	return slices.DeleteFunc(all, func(a string) bool { return a == "" })
}

// describeListener names the process that listens on a local port. It returns "" if the operating system does not
// reveal the process, as for processes of other users.
func describeListener(address string) string {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return ""
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return ""
	}
	var sockets []string
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		data, err := os.ReadFile(table)
		if err != nil {
			continue
		}
		for line := range strings.Lines(string(data)) {
			// Fields: slot, local address, remote address, state (0A: listening), ..., inode.
			f := strings.Fields(line)
			if len(f) > 9 && f[3] == "0A" && strings.HasSuffix(f[1], fmt.Sprintf(":%04X", number)) {
				sockets = append(sockets, "socket:["+f[9]+"]")
			}
		}
	}
	open, err := filepath.Glob("/proc/[0-9]*/fd/*")
	if err != nil || len(sockets) == 0 {
		return ""
	}
	for _, path := range open {
		if to, err := os.Readlink(path); err != nil || !slices.Contains(sockets, to) {
			continue
		}
		pid := strings.Split(path, "/")[2]
		line, err := os.ReadFile("/proc/" + pid + "/cmdline")
		if err != nil {
			continue
		}
		return fmt.Sprintf(", by process %s (%s)", pid, strings.TrimSpace(strings.ReplaceAll(string(line), "\x00", " ")))
	}
	return ""
}
