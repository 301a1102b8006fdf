// SPDX-License-Identifier: Apache-2.0

// Package frontend monitors a cluster's front ends: its portals and HTTP gateways. A front end reports its [Health] at
// /metrics and /readyz. The cluster directory records its URL, from which "cluster status" and the Prometheus targets
// find it.
package frontend

import (
	"errors"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/internal/cluster"
)

// Kind is the type of a front end, as it appears in the names of metrics.
type Kind string

// The values of Kind.
const (
	Portal  Kind = "portal"
	Gateway Kind = "gateway"
)

// Files in the directory of a front end's identity.
const (
	// URLFile holds the base URL. The front end writes it at startup, and a deployment on the operator's machine.
	URLFile = "url"
	// MachineFile holds the SSH destination of a deployed front end.
	MachineFile = "machine"
)

// Endpoint says where a front end runs.
type Endpoint struct {
	Kind Kind
	// Name is the name of the identity's directory.
	Name string
	// URL is nil if the address is unknown. Machine is "" unless the front end is deployed.
	URL     *url.URL
	Machine string

	identity string // see Identity
}

// NeedsTunnel reports whether the front end listens only on the loopback interface of another machine.
func (e *Endpoint) NeedsTunnel() bool {
	return e.Machine != "" && e.URL != nil && httpserver.IsLoopback(e.URL.Host)
}

// List returns the portals of a cluster, and the client identities that have run as gateways. It omits revoked
// identities.
func List(c *cluster.Cluster) (list []Endpoint) {
	if cluster.HasScenarioPortals(c) {
		for i, g := range cluster.PortalGrants(c) {
			e := Endpoint{Kind: Portal, Name: "gateway-" + strconv.Itoa(i), identity: Identity(c.ID, g.First)}
			if n, err := cluster.LoadNode(filepath.Join(c.Path(e.Name), cluster.NodeFile)); err == nil && n.Metrics != "" {
				e.URL = parseURL(netaddr.URL("http", n.Metrics))
			}
			list = append(list, e)
		}
	}
	for _, x := range c.Identities() {
		e := Endpoint{Kind: Gateway, Name: x.Name, identity: Identity(c.ID, x.First)}
		if strings.HasPrefix(x.Name, "portal-") {
			e.Kind = Portal
		}
		e.URL, e.Machine = parseURL(readLine(c.Path(x.Name), URLFile)), readLine(c.Path(x.Name), MachineFile)
		if !x.Revoked && (e.Kind == Portal || e.URL != nil || e.Machine != "") {
			list = append(list, e)
		}
	}
	return list
}

// readLine returns the content of a file without surrounding space, or "" if the file cannot be read.
func readLine(dir, name string) string {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	return strings.TrimSpace(string(text))
}

func parseURL(text string) *url.URL {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil
	}
	return u
}

// RecordURL writes the URL of a front end into its identity's directory. If the listen address stands for all
// interfaces, the URL names machineHost.
func RecordURL(dir, listenAddress, machineHost string, usesTLS bool) error {
	host, port, err := net.SplitHostPort(listenAddress)
	if err != nil {
		return err
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = machineHost
	}
	scheme := "http"
	if usesTLS {
		scheme = "https"
	}
	text := netaddr.URL(scheme, net.JoinHostPort(host, port))
	if text == readLine(dir, URLFile) {
		return nil
	}
	return disk.ReplacePublic(filepath.Join(dir, URLFile), []byte(text+"\n"))
}

// RemoveRecord deletes the machine and the URL of a front end that was uninstalled.
func RemoveRecord(dir string) error {
	return errors.Join(os.RemoveAll(filepath.Join(dir, URLFile)), os.RemoveAll(filepath.Join(dir, MachineFile)))
}
