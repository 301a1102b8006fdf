// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// Upper bounds for the default number of client hosts. The bound is higher on a shared channel, where each host is a
// radio: if the clients shared only a few radios, those radios would aggregate packets in a way that separate devices
// cannot.
const maxDefaultClientHosts, maxDefaultRadios = 4, 64

// minClientsPerRadio is the default number of clients per radio in an open loop, where each new request needs an idle
// client on the host that generated the request.
const minClientsPerRadio = 16

// Resolve looks up every name, derives the values that were left out, and validates the whole scenario. It is
// idempotent.
func (s *Scenario) Resolve(c *Catalog) error {
	if s.resolved {
		return nil
	}
	resolve := s.resolveCluster
	if s.Federation != nil {
		resolve = s.resolveFederation
	}
	err := resolve(c)
	s.resolved = err == nil
	return err
}

func (s *Scenario) resolveCluster(c *Catalog) error {
	if err := s.resolveProtocol(c); err != nil {
		return err
	}
	entry := s.entry
	s.memberIDs = c.Members
	if err := s.checkProtocolSupportsMode(entry); err != nil {
		return err
	}
	if err := s.resolveSize(entry); err != nil {
		return err
	}
	s.resolvePortals()
	if err := s.resolveInterval(); err != nil {
		return err
	}
	if err := s.resolveFollowers(c); err != nil {
		return err
	}
	if err := s.checkEdgeOption(c, entry); err != nil {
		return err
	}
	if err := s.resolveOptions(entry.Options); err != nil {
		return err
	}
	if err := s.resolveTrace(c); err != nil {
		return err
	}
	s.Gossip.resolve()
	defaultClients := s.Clients == 0
	if defaultClients {
		s.Clients = 16
		if s.Gossip != nil && !s.Gossip.Blocks() { // the run measures only gossip, so the replicas need little load
			s.Clients = 1
		}
		if s.Workload.Kind == "open" {
			s.Clients = int(min(max(s.Workload.Rate.PerSecond(), 64), maxDefaultClients))
		}
		if t := s.Workload.trace; t != nil && t.Clients() > 0 {
			s.Clients = t.Clients()
		}
		for i, p := range s.Workload.Phases { // use the maximum over all phases
			if i == 0 {
				s.Clients = 1
			}
			s.Clients = max(s.Clients, p.Clients)
		}
	}
	app, err := s.resolveWorkload(c, entry)
	if err != nil {
		return err
	}
	if err := s.resolveNetwork(c); err != nil {
		return err
	}
	if err := s.resolveRadios(); err != nil {
		return err
	}
	if s.ClientHosts == 0 {
		hosts := maxDefaultClientHosts
		if n := len(s.Sites); n > 0 { // round up, so that all sites have the same number of hosts
			hosts = (hosts + n - 1) / n * n
		}
		if radios := s.model.hasChannels && s.Placement != "controller"; radios && s.Workload.Kind == "open" {
			hosts = min(max(s.Clients/minClientsPerRadio, hosts), maxDefaultRadios)
		} else if radios {
			hosts = maxDefaultRadios
		}
		// Use fewer hosts if the load is too small to be divided among all of them.
		for s.ClientHosts = min(hosts, s.Clients); s.ClientHosts > 1 && !s.loadIsDivisible(); {
			s.ClientHosts--
		}
	}
	if s.ClientHosts > s.Clients {
		return s.doc.Errorf("client_hosts", "%d hosts for %d clients; at most one host per client is allowed, so raise clients", s.ClientHosts, s.Clients)
	}
	if err := s.deriveTiming(c, app, defaultClients); err != nil {
		return err
	}
	s.resolveWindow(app)
	if err := s.checkReplicaHosts(app); err != nil {
		return err
	}
	if err := s.checkGateways(); err != nil {
		return err
	}
	if err := s.checkGossip(c); err != nil {
		return err
	}
	if err := s.checkMembership(c, entry); err != nil {
		return err
	}
	if err := s.checkSchedule(c); err != nil {
		return err
	}
	for i := range s.Faults {
		f, path := &s.Faults[i], fmt.Sprintf("faults[%d]", i)
		if err := f.check(s, path); err != nil {
			return err
		}
		if app != nil && app.Sessions && f.Kind == "crash" && f.affectsClient() {
			return s.doc.Errorf(path+".nodes", "clients of %s depend on the results of earlier requests and do not survive a crash; pause or isolate them, or take another workload", app.Name)
		}
	}
	if err := s.resolveAdversaries(c, entry); err != nil {
		return err
	}
	if err := s.checkExploration(c, entry); err != nil {
		return err
	}
	if err := s.checkFailpoints(c, entry); err != nil {
		return err
	}
	if s.Window.Precision > 0 {
		if err := s.checkAdaptiveWindow(c); err != nil {
			return err
		}
	} else if c.Check != nil {
		if err := c.Check(s, s.doc.Errorf); err != nil {
			return err
		}
	}
	return nil
}

func (s *Scenario) checkProtocolSupportsMode(e *protocols.Entry) error {
	need := protocols.OnTCP
	if s.Mode == Sim {
		need = protocols.OnSimulator
	}
	if e.Hosts != 0 && e.Hosts&need == 0 {
		return s.doc.Errorf("mode", "%s does not run in mode %s", e.Name, s.Mode)
	}
	return nil
}

// AddsVotes reports whether replicas vote with aggregate signatures, which require BLS12-381 keys.
func (s *Scenario) AddsVotes() bool { return s.Options.Set["votes"] == "bls" }

// resolveSize fills in n from f or f from n.
func (s *Scenario) resolveSize(e *protocols.Entry) error {
	switch {
	case s.F < 0 && s.N == 0:
		s.F = 1
		s.N = e.Replicas(1)
	case s.N == 0:
		s.N = e.Replicas(s.F)
	case s.F < 0:
		if minReplicas := e.Replicas(0); s.N < minReplicas {
			return s.doc.Errorf("n", "%s needs at least %d replicas, not %d", e.Name, minReplicas, s.N)
		}
		lo, hi := 0, s.N
		for lo < hi {
			if mid := (lo + hi + 1) / 2; e.Replicas(mid) <= s.N {
				lo = mid
			} else {
				hi = mid - 1
			}
		}
		s.F = lo
	}
	key := "n"
	if !s.doc.HasKey("n") {
		key = "f"
	}
	if err := e.Check(s.N, s.F); err != nil {
		return s.doc.Errorf(key, "%v", err)
	}
	return nil
}

// checkReplicaHosts validates the hosts of the replicas and their network cards.
func (s *Scenario) checkReplicaHosts(app *App) error {
	if len(s.Hosts) > 0 {
		if s.Placement == "shared" {
			return s.doc.Errorf("hosts", "placement: shared puts all nodes on one host; leave one of the two out")
		}
		if len(s.Hosts) != s.N {
			return s.doc.Errorf("hosts", "%d hosts are named for %d replicas; name one for each", len(s.Hosts), s.N)
		}
		next := 0
		for i, h := range s.Hosts {
			if h < 0 || h > next {
				return s.doc.Errorf(fmt.Sprintf("hosts[%d]", i), "host %d; hosts are numbered in the order in which they appear, so this is one of 0 to %d", h, next)
			}
			next = max(next, h+1)
		}
	}
	if s.NIC.Sched != "fair" {
		return nil
	}
	why := ""
	switch {
	case s.NIC.Forward == "store":
		why = "forward: store"
	case s.Placement == "shared" || s.Placement == "controller" || len(s.Hosts) > 0:
		why = "several nodes on a host"
	case app != nil && app.Sessions:
		why = "the agents that " + app.Name + " runs on the replicas' hosts"
	default:
		return nil
	}
	return s.doc.Errorf("nic.sched", "fair is modelled for one node per host, not together with %s; choose fifo", why)
}

func (s *Scenario) resolveNetwork(c *Catalog) error {
	if s.Topology == "" {
		s.Topology = orElse(c.DefaultTopology, "lan")
	}
	if err := s.resolveTopology(c); err != nil {
		return err
	}
	if err := s.resolveSites(c); err != nil {
		return err
	}
	if err := s.resolveModels(c); err != nil {
		return err
	}
	for _, l := range []struct {
		key string
		v   strict.PPM
	}{{"loss", s.Loss}, {"duplicate", s.Duplicate}, {"reorder", s.Reorder}} {
		if l.v == 0 {
			continue
		}
		if s.Transport == "stream" {
			return s.doc.Errorf(l.key, "transport stream has no %s; choose transport: datagram (the protocol sees it) or tcp (messages come late)", l.key)
		}
		if l.key != "loss" && s.Transport == "tcp" {
			return s.doc.Errorf(l.key, "transport tcp hides %s from the protocol; choose transport: datagram", l.key)
		}
	}
	return nil
}

func orElse(s, other string) string {
	if s == "" {
		return other
	}
	return s
}

func (s *Scenario) resolveAdversaries(c *Catalog, e *protocols.Entry) error {
	bad := map[Node]bool{}
	for i := range s.Adversaries {
		a := &s.Adversaries[i]
		path := fmt.Sprintf("adversaries[%d]", i)
		if len(a.Nodes) == 0 {
			return s.doc.Errorf(path, "an adversary needs nodes")
		}
		if err := s.checkNodes(a.Nodes, true, false); err != nil {
			return s.doc.Errorf(path+".nodes", "%v", err)
		}
		for _, n := range a.Nodes {
			for _, one := range n.expand() {
				if bad[one] {
					return s.doc.Errorf(path+".nodes", "node %s has two attacks; at most one is allowed", one)
				}
				bad[one] = true
			}
		}
		if a.Attack == "" {
			return s.doc.Errorf(path, "an adversary needs an attack")
		}
		attack, err := s.resolveGossipAttack(c, a, path)
		if err != nil {
			return err
		}
		if attack == nil {
			if attack, err = c.FindAttack(e, a.Attack); err != nil {
				return s.doc.Errorf(path+".attack", "%v", err)
			}
		}
		if err := a.Options.resolve(attack.Options, s.doc, path+".options"); err != nil {
			return err
		}
	}
	if replicas := len(s.Byzantine()); replicas > s.F && !s.BeyondF {
		return s.doc.Errorf("adversaries", "%d Byzantine replicas with f=%d; no guarantee holds beyond f: write beyond_f: true if that is intended", replicas, s.F)
	}
	return nil
}
