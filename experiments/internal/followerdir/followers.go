// SPDX-License-Identifier: Apache-2.0

// Package followerdir lists the followers in a cluster directory. Call Relays, Leaves or All to read them, and
// Revocation to plan their removal. The epoch record defines the relays; a leaf is known by its certificate in Dir.
package followerdir

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
)

// Dir is the subdirectory with the files of the leaves.
const Dir = "followers"

// Extensions of the files in Dir.
const (
	LeafExt        = ".leaf"    // the file with which a leaf joins; the operator may move it away
	CertificateExt = ".crt"     // records the leaf, so that it can be listed and revoked
	HostExt        = ".host"    // the SSH destination of a leaf or a relay
	pendingExt     = ".pending" // see Pending
)

// Prefixes of the followers' names.
const (
	RelayPrefix = "relay-"
	LeafPrefix  = "leaf-"
)

// Follower is an enrolled relay, or a leaf that was issued from the directory.
type Follower struct {
	Name string
	ID   protocols.NodeID
	// Host is the SSH destination, or "" if cluster deploy does not install the follower.
	Host string
	// Relay is nil for a leaf, and Certificate is nil for a relay.
	Relay       *enrol.Relay
	Certificate *x509.Certificate
	// Revoked is true for a leaf that the epoch record revokes. Retired is true for a leaf whose certificate authority
	// (CA) is no longer trusted.
	Revoked, Retired bool
}

// Valid reports whether the follower is neither revoked nor retired. Its certificate may still have expired.
func (f *Follower) Valid() bool { return !f.Revoked && !f.Retired }

// Path returns the path of one of a follower's files in Dir.
func Path(c *node.Cluster, name, ext string) string { return filepath.Join(c.Path(Dir), name+ext) }

// RelaySlot parses the name of a relay.
func RelaySlot(name string) (int, error) {
	slot, err := strconv.Atoi(strings.TrimPrefix(name, RelayPrefix))
	if err != nil || slot < 0 || slot >= enrol.MaxRelays || name != enrol.Name(enrol.RelayID(slot)) {
		return 0, exit.Errorf(exit.Usage, "%q is not a valid relay name; use relay-0 to relay-%d", name, enrol.MaxRelays-1)
	}
	return slot, nil
}

// CheckLeafName returns an error if a new leaf cannot have this name. Names are lowercase, because on some file
// systems leaf-A would overwrite the key of leaf-a.
func CheckLeafName(name string) error {
	if _, reserved := parseLeafID(name); reserved {
		return exit.Errorf(exit.Usage, "the name %s is reserved for the leaf with that id; add a letter to it", name)
	}
	rest, ok := strings.CutPrefix(name, LeafPrefix)
	if !ok || rest == "" || !enrol.PlainName(name) || strings.Contains(name, ".") || name != strings.ToLower(name) {
		return exit.Errorf(exit.Usage, "%.100q is not a valid follower name; use relay-N, or leaf-NAME with at most %d "+
			"lowercase letters, digits, - and _", name, enrol.MaxName)
	}
	return nil
}

// Relays lists the relays of the last known epoch.
func Relays(c *node.Cluster) (list []Follower) {
	for _, r := range c.Followers(c.Record()).Relays {
		id := enrol.RelayID(r.Slot)
		f := Follower{Name: enrol.Name(id), ID: id, Relay: &r}
		f.Host = RelayHost(c, f.Name, r.Address)
		list = append(list, f)
	}
	return list
}

// RelayHost returns the SSH destination of a relay with this address, or "" for a local relay.
func RelayHost(c *node.Cluster, name, address string) string {
	host, _, _ := net.SplitHostPort(address)
	if host == "localhost" || net.ParseIP(host).IsLoopback() {
		return ""
	}
	return cmp.Or(savedHost(c, name), host)
}

// SameMachine reports whether two SSH destinations differ at most in the user.
func SameMachine(a, b string) bool {
	return a[strings.LastIndex(a, "@")+1:] == b[strings.LastIndex(b, "@")+1:]
}

// Leaves lists all leaves, including the revoked leaves, sorted by name.
func Leaves(c *node.Cluster) (list []Follower, err error) {
	entries, err := os.ReadDir(c.Path(Dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	authorities, err := node.ReadCertificates(c.AuthorityFile())
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	revoked := c.Followers(c.Record()).RevokedLeaves
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), CertificateExt)
		if !ok || !strings.HasPrefix(name, LeafPrefix) || !enrol.PlainName(name) {
			continue
		}
		path := Path(c, name, CertificateExt)
		chain, err := node.ReadCertificates(path)
		if err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		f := Follower{Name: name, Host: savedHost(c, name), Certificate: chain[0]}
		if _, err := fmt.Sscanf(f.Certificate.Subject.CommonName, "node %d", &f.ID); err != nil || !enrol.IsLeaf(f.ID) {
			return nil, exit.Errorf(exit.Usage, "%s is not the certificate of a leaf; move it elsewhere", path)
		}
		f.Revoked, f.Retired = slices.Contains(revoked, f.ID), node.Issuer(f.Certificate, authorities) == nil
		list = append(list, f)
	}
	return list, nil
}

// All lists the relays, followed by the leaves.
func All(c *node.Cluster) ([]Follower, error) {
	leaves, err := Leaves(c)
	return append(Relays(c), leaves...), err
}

func savedHost(c *node.Cluster, name string) string {
	text, _ := os.ReadFile(Path(c, name, HostExt)) // most followers have no host file
	return strings.TrimSpace(strings.TrimPrefix(string(text), "\ufeff"))
}

// SetHost records the SSH destination of a follower, or removes it if host is "".
func SetHost(c *node.Cluster, name, host string) error {
	if host == "" {
		return errors.Join(os.RemoveAll(Path(c, name, HostExt)), SetPending(c, name, false))
	}
	if err := os.MkdirAll(c.Path(Dir), 0o755); err != nil {
		return err
	}
	return os.WriteFile(Path(c, name, HostExt), []byte(host+"\n"), 0o644)
}

// Pending reports whether a follower's key has yet to be copied to its machine. Until then, its address or host may be
// corrected.
func Pending(c *node.Cluster, name string) bool {
	_, err := os.Stat(Path(c, name, pendingExt))
	return err == nil
}

// SetPending creates or removes the marker file that Pending checks.
func SetPending(c *node.Cluster, name string, pending bool) error {
	if pending == Pending(c, name) {
		return nil
	} else if !pending {
		return os.Remove(Path(c, name, pendingExt))
	}
	return errors.Join(os.MkdirAll(c.Path(Dir), 0o755), os.WriteFile(Path(c, name, pendingExt), nil, 0o644))
}

// Option returns the value of a protocol option in the last known epoch.
func Option(c *node.Cluster, name string) int64 {
	if value, ok := c.Record().Setting(name); ok {
		return value
	}
	return int64(c.Resolved().Options.Resolved.Int(name))
}
