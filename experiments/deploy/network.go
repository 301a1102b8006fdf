// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/nettcp/wal"
)

// Kinds of network fault.
const (
	Partition = "partition"
	Heal      = "heal"
	Shape     = "shape"
	Stall     = "stall"
	Clear     = "clear"
)

// NetworkFaults lists the kinds of network fault.
func NetworkFaults() []string { return []string{Partition, Heal, Shape, Stall, Clear} }

// networkReloadTimeout is how long a process may take to apply a change to the network settings.
const networkReloadTimeout = 5 * time.Second

// ChangeNetwork applies f to the cluster's network settings, saves them, and waits until every running process has
// applied them. A paused process applies them when it resumes.
func (c *Cluster) ChangeNetwork(ctx context.Context, f func(n *node.Network) error) (n *node.Network, err error) {
	lock, err := c.openLockFile()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if err := disk.WaitLock(lock); err != nil {
		return nil, err
	}
	if n, err = c.Network(); err != nil {
		return nil, err
	}
	if err := f(n); err != nil {
		return nil, err
	}
	if err := c.CheckNetwork(n); err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	n.Revision++
	text, err := yaml.Marshal(strict.Text(*n, nil))
	if err != nil {
		return nil, err
	}
	if err := wal.ReplaceFile(c.Path(node.NetworkFile), string(text)); err != nil {
		return nil, err
	}
	names := []string{}
	for _, i := range c.activeReplicas() {
		names = append(names, ReplicaName(i))
	}
	for i := range c.Clients {
		names = append(names, ClientsName(i))
	}
	for i := range c.Gateways {
		names = append(names, GatewayName(i))
	}
	for i := range c.Portals {
		names = append(names, PortalName(i))
	}
	for _, f := range followerdir.Relays(c.Cluster) {
		names = append(names, f.Name)
	}
	for _, name := range names {
		if err := c.reloadNetwork(ctx, name, n.Revision); err != nil {
			return nil, fmt.Errorf("%s did not apply the network change: %w", name, err)
		}
	}
	return n, nil
}

// reloadNetwork makes a node's process, if it is running, apply the network file. It retries with short timeouts,
// because the process may be paused or exit during a request.
func (c *Cluster) reloadNetwork(ctx context.Context, name string, revision int64) error {
	dir, err := filepath.Abs(c.Path(name))
	if err != nil {
		return err
	}
	for end := time.Now().Add(networkReloadTimeout); ; {
		wait, cancel := context.WithTimeout(ctx, networkReloadTimeout/20)
		got, err := node.Tell(wait, dir)
		cancel()
		switch {
		// a stopped process reads the file at startup
		case err == nil && got >= revision, errors.Is(err, node.ErrNotRunning):
			return nil
		case err == nil:
			return fmt.Errorf("it applies revision %d of %s, not %d", got, node.NetworkFile, revision)
		case ctx.Err() != nil || !errors.As(err, new(*url.Error)): // cancelled, or the process returned an error
			return err
		}
		if p, e := findProcess(dir); e == nil && p.pid != 0 {
			if state, _ := p.inspect(); state == "paused" {
				return nil // it reads the file when it is resumed
			}
		}
		if time.Now().After(end) {
			return fmt.Errorf("it did not answer within %v: %w", networkReloadTimeout, err)
		}
	}
}

// NetworkFault applies a fault to the network: its kind and arguments, as on the command line.
func (c *Cluster) NetworkFault(ctx context.Context, kind string, args []string) (*node.Network, error) {
	change, err := c.parseNetworkFault(kind, args)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	return c.ChangeNetwork(ctx, change)
}

func (c *Cluster) parseNetworkFault(kind string, args []string) (func(n *node.Network) error, error) {
	switch kind {
	case Partition:
		if len(args) != 1 {
			return nil, fmt.Errorf("partition takes its sides as one argument, for example '0,1|2,3' or 0,1/2,3")
		}
		groups, err := parsePartitionGroups(args[0])
		return func(n *node.Network) error {
			n.Groups = groups
			return nil
		}, err
	case Heal:
		return func(n *node.Network) error {
			n.Groups = nil
			return nil
		}, rejectArgs(kind, args)
	case Clear:
		if len(args) == 0 {
			return func(n *node.Network) error {
				n.Groups, n.Paths = nil, nil
				return nil
			}, nil
		}
		return c.changeOnPaths(args[:1], func(l *node.Link) { *l = node.Link{From: l.From, To: l.To} }, rejectArgs(kind, args[1:]))
	case Stall:
		if len(args) == 0 {
			return nil, fmt.Errorf("stall takes a path ('0->2', '0<->2'), or a process (1, c0) to stall all its paths")
		}
		return c.changeOnPaths(args[:1], func(l *node.Link) { l.Stall = true }, rejectArgs(kind, args[1:]))
	case Shape:
		if len(args) < 2 {
			return nil, fmt.Errorf("shape takes a path ('0->2', '0<->2') or a process (1, c0), and settings: delay=50ms jitter=5ms rate=10Mbit/s")
		}
		set, err := parseLinkSettings(args[1:])
		return c.changeOnPaths(args[:1], func(l *node.Link) { l.Delay, l.Jitter, l.Rate = set.Delay, set.Jitter, set.Rate }, err)
	}
	return nil, fmt.Errorf("unknown fault %q%s", kind, strict.Suggest(kind, NetworkFaults()))
}

func rejectArgs(kind string, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("%s does not take %q", kind, args[0])
	}
	return nil
}

// changeOnPaths returns a function that applies f to every network path named by word[0]. If the parameter err is not
// nil, changeOnPaths only returns that error.
func (c *Cluster) changeOnPaths(word []string, f func(l *node.Link), err error) (func(n *node.Network) error, error) {
	if err != nil {
		return nil, err
	}
	paths, err := c.parsePaths(word[0])
	return func(n *node.Network) error {
		for _, p := range paths {
			l := n.Path(p.From, p.To)
			f(&l)
			n.Change(l)
		}
		return nil
	}, err
}

// parsePartitionGroups reads the sides of a partition.
func parsePartitionGroups(text string) ([][]scenario.Node, error) {
	var out [][]scenario.Node
	for _, side := range strings.FieldsFunc(strings.ReplaceAll(text, "/", "|"), func(r rune) bool { return r == '|' }) {
		var g []scenario.Node
		for _, name := range strings.Split(side, ",") {
			x, err := parseNode(name)
			if err != nil {
				return nil, fmt.Errorf("partition %q: %w", text, err)
			}
			g = append(g, x)
		}
		out = append(out, g)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("partition %q has no sides; write for example '0,1|2,3'", text)
	}
	return out, nil
}

// allProcesses is the word that selects every process in the arguments of a fault.
const allProcesses = "all"

func parseNode(text string) (scenario.Node, error) {
	var x scenario.Node
	if err := x.ParseScalar(strings.TrimSpace(text)); err != nil || x == scenario.Primary {
		return "", fmt.Errorf("%q is not a valid process; give a replica (0), or a client (c0) to select its process", text)
	}
	return x, nil
}

// IsPath reports whether an argument names network paths rather than, for example, a directory.
func IsPath(word string) bool {
	if strings.Contains(word, "->") || word == allProcesses {
		return true
	}
	_, err := parseNode(word)
	return err == nil
}

// parsePaths parses a one-way path ("0->2"), both directions of a path ("0<->2"), or all paths from and to a process
// ("1"). Either end may be the word "all".
func (c *Cluster) parsePaths(text string) ([]node.Link, error) {
	from, to, arrow := strings.Cut(text, "->")
	both := false
	switch {
	case !arrow:
		from, to, both = text, allProcesses, true
	case strings.HasSuffix(from, "<"):
		from, both = strings.TrimSuffix(from, "<"), true
	}
	ends := func(word string) ([]scenario.Node, error) {
		if word = strings.TrimSpace(word); word == allProcesses {
			return c.Processes(), nil
		}
		x, err := parseNode(word)
		if err != nil {
			return nil, err
		}
		x, err = c.Process(x)
		return []scenario.Node{x}, err
	}
	a, err := ends(from)
	if err != nil {
		return nil, fmt.Errorf("path %q: %w", text, err)
	}
	b, err := ends(to)
	if err != nil {
		return nil, fmt.Errorf("path %q: %w", text, err)
	}
	var out []node.Link
	add := func(x, y scenario.Node) {
		l := node.Link{From: x, To: y}
		if x != y && !slices.Contains(out, l) {
			out = append(out, l)
		}
	}
	for _, x := range a {
		for _, y := range b {
			add(x, y)
			if both {
				add(y, x)
			}
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("path %q needs two different processes", text)
	}
	return out, nil
}

// parseLinkSettings parses the link settings of a fault of the kind "shape".
func parseLinkSettings(words []string) (node.Link, error) {
	var l node.Link
	settings := []struct {
		key string
		to  strict.Scalar
	}{{"delay", &l.Delay}, {"jitter", &l.Jitter}, {"rate", &l.Rate}}
	var keys []string
	for _, s := range settings {
		keys = append(keys, s.key)
	}
	seen := make(map[string]bool)
	for _, w := range words {
		key, value, ok := strings.Cut(w, "=")
		if !ok {
			return l, fmt.Errorf("%q is not a valid setting; example: delay=50ms jitter=5ms rate=10Mbit/s", w)
		}
		i := slices.Index(keys, key)
		if i < 0 {
			return l, fmt.Errorf("unknown setting %q%s", key, strict.Suggest(key, keys))
		}
		if seen[key] {
			return l, fmt.Errorf("%s is set twice; give it once", key)
		}
		seen[key] = true
		if key == "rate" && strings.HasSuffix(value, "bit") {
			value += "/s"
		}
		if err := settings[i].to.ParseScalar(value); err != nil {
			return l, fmt.Errorf("%s: %w", key, err)
		}
	}
	switch limit := strict.Duration(10 * time.Minute); {
	case l.Delay < 0 || l.Delay > limit:
		return l, fmt.Errorf("delay is %s; the allowed range is 0ns to %s", l.Delay, limit)
	case l.Jitter < 0 || l.Jitter > limit:
		return l, fmt.Errorf("jitter is %s; the allowed range is 0ns to %s", l.Jitter, limit)
	case seen["rate"] && l.Rate < 1:
		return l, fmt.Errorf("rate is %s; give at least 1bit/s, or use stall", l.Rate)
	case l.Same():
		return l, fmt.Errorf("shape needs a delay or a rate; to remove earlier shaping, use: clear")
	}
	return l, nil
}

// shapedScenario returns the cluster's scenario with the topology that its links emulate, and the overrides that select
// this topology.
func (c *Cluster) shapedScenario(catalog *scenario.Catalog) (*scenario.Scenario, []string, error) {
	set := []string{"mode=" + scenario.Local}
	if t := c.Topology(); t != nil { // the topology is part of a result's identity
		name := t.Name
		if x, err := assembly.LoadTopology(name, catalog.TopologyFiles[name]); err != nil || x.Hash != t.Hash {
			name = c.Path(c.TopologyFile)
		}
		set = append(set, "topology="+name)
	}
	// results must name the protocol variant that is running
	if value, changed := c.Record().Setting(edge.Name); changed {
		set = append(set, fmt.Sprintf("%s=%t", scenario.EdgeKey, value != 0))
	}
	s, err := c.Resolved().Clone(set...)
	if err == nil {
		err = s.Resolve(catalog)
	}
	return s, set, err
}
