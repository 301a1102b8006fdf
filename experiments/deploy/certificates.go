// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/version"
	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// Lifetimes are how long new certificates are good for.
type Lifetimes struct {
	// Authority is 5 years, Node 1 year if zero.
	Authority, Node time.Duration
}

const year = 365 * 24 * time.Hour

func (l Lifetimes) authority() time.Duration { return cmp.Or(l.Authority, 5*year) }
func (l Lifetimes) node() time.Duration      { return cmp.Or(l.Node, year) }

// start returns when the certificates of a cluster begin: with the cluster, not when they are issued, so that they are good on a machine
// whose clock is behind. Programs that take the clock as it is may be an hour behind even then.
func start(origin time.Time) time.Time { return origin.Add(-time.Hour) }

// earliestDate precedes every release. It applies to binaries without a build date.
var earliestDate = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// clockSlack is how far the clock may be behind the cluster's creation or the binary's build.
const clockSlack = 30 * 24 * time.Hour

// checkClock rejects a clock that is so far behind that a new certificate might have expired already.
func checkClock(origin, now time.Time) error {
	floor := slices.MaxFunc([]time.Time{earliestDate, origin, version.Built()}, time.Time.Compare)
	if floor.Sub(now) > clockSlack {
		return exit.Errorf(exit.Usage, "cannot issue certificates: this machine's date is %s, but the real date is %s or later; set the clock or enable NTP", now.UTC().Format(time.DateOnly), floor.UTC().Format(time.DateOnly))
	}
	return nil
}

func newAuthority(origin, now time.Time, good Lifetimes) (*nettcp.Authority, error) {
	if err := checkClock(origin, now); err != nil {
		return nil, err
	}
	return nettcp.NewAuthorityBetween("edgebft cluster authority", start(origin), now.Add(good.authority()))
}

func certify(a *nettcp.Authority, first protocols.NodeID, key [32]byte, origin, now time.Time, good Lifetimes) (*nettcp.Identity, error) {
	if err := checkClock(origin, now); err != nil {
		return nil, err
	}
	return a.IssueBetween(first, key, start(origin), now.Add(good.node()))
}

// due reports whether two thirds of the life of a certificate are over. That life began when it was issued, which does not stand in
// it; so a third of its lifetime before its end is what counts. Certificates that are good for longer, as those of earlier
// releases, are due no earlier.
func due(x *x509.Certificate, now time.Time, good time.Duration) bool {
	return x.NotAfter.Sub(now) < min(good, x.NotAfter.Sub(x.NotBefore))/3
}

// AuthorityName is the Name of the certificate of an authority.
const AuthorityName = "authority"

// Certificate is one certificate of a cluster.
type Certificate struct {
	// Name is authority, or the directory of the process.
	Name string `json:"name"`
	File string `json:"file"`
	// Ends is when it is of no use any more: at its own end, or at that of its authority.
	Ends time.Time `json:"ends"`
	// Due says why it should be renewed, "" if it should not.
	Due string `json:"due,omitempty"`
	// Renewed says that this was done now.
	Renewed bool `json:"renewed,omitempty"`
	// Machine is where the file has to be copied to; "" is this one.
	Machine string `json:"machine,omitempty"`
	// Waits says what a running process uses instead of the file, "" if it uses that or does not answer.
	Waits string `json:"waits,omitempty"`
	// Moved reports that the directory of this client identity is not in the cluster's. File is then the certificate
	// that was last issued for it, which the operator must copy there.
	Moved bool `json:"moved,omitempty"`

	first protocols.NodeID
	key   [32]byte
	node  *node.Node
	x     *x509.Certificate
	said  *node.Certificates // nil if the process did not answer
	older bool               // it answered, but does not know the question

	unrenewable bool // a leaf whose file is not in the directory
}

// Certificates are those of a cluster whose directories are in one place.
type Certificates struct {
	// Authorities are all that are trusted, in the order in which they were made; the last one issues.
	Authorities []Certificate `json:"authorities"`
	Nodes       []Certificate `json:"nodes"`

	c      *Cluster
	now    time.Time
	good   Lifetimes
	issuer *nettcp.Authority
	noKey  error // why there is no issuer
}

// Certificates reads the certificates of a cluster, and asks the processes which ones they use.
func (c *Cluster) Certificates(ctx context.Context, now time.Time, good Lifetimes) (*Certificates, error) {
	list, err := node.ReadCertificates(c.AuthorityFile())
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	s := &Certificates{c: c, now: now, good: good}
	if key, err := os.ReadFile(c.Path(node.CAKeyFile)); err != nil {
		s.noKey = err
	} else if s.issuer, err = nettcp.LoadAuthority(key, list); err != nil {
		s.noKey = fmt.Errorf("%s: %w", c.Path(node.CAKeyFile), err)
	}
	for _, x := range list {
		s.Authorities = append(s.Authorities, Certificate{Name: AuthorityName, File: c.AuthorityFile(), Ends: x.NotAfter, x: x})
	}
	newest := &s.Authorities[len(list)-1]
	if due(newest.x, now, good.authority()) {
		newest.Due = "a new CA is needed: edgebft cluster cert authority"
	}
	for _, i := range c.present() {
		s.add(ReplicaName(i), protocols.NodeID(i), c.Replicas[i].TLS)
	}
	for i, r := range c.Members {
		s.add(MemberName(i), protocols.NodeID(i), r.TLS)
	}
	for i, g := range c.Gateways {
		s.add(GatewayName(i), c.Resolved().GatewayIDs(i)[0], g.TLS)
	}
	for _, x := range c.Identities() {
		if !x.Revoked {
			s.add(x.Name, protocols.NodeID(x.First), x.TLS)
		}
	}
	for _, f := range followerdir.Relays(c.Cluster) {
		s.Nodes = append(s.Nodes, Certificate{Name: f.Name, Machine: f.Host, first: f.ID, key: f.Relay.TLS})
	}
	for i, g := range c.Operators {
		s.add(OperatorName(i), protocols.NodeID(g.First), g.TLS)
	}
	for i := range s.Nodes {
		if err := s.look(&s.Nodes[i], list); err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
	}
	var all errgroup.Group
	all.SetLimit(16)
	for i := range s.Nodes {
		all.Go(func() error {
			s.Nodes[i].ask(ctx)
			return nil
		})
	}
	_ = all.Wait() // none fails
	s.Nodes = slices.DeleteFunc(s.Nodes, func(x Certificate) bool { return x.node == nil && !x.Moved })
	return s, s.addLeaves()
}

func (s *Certificates) add(name string, first protocols.NodeID, key [32]byte) {
	s.Nodes = append(s.Nodes, Certificate{Name: name, first: first, key: key})
}

// look reads the certificate of a node. It leaves x without a node if its directory is not here.
func (s *Certificates) look(x *Certificate, authorities []*x509.Certificate) error {
	n, err := node.LoadNode(filepath.Join(s.c.Path(x.Name), node.NodeFile))
	switch {
	case err == nil:
		x.node, x.File = n, n.CertificateFile()
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case !x.first.IsClient() || strings.HasPrefix(x.Name, followerdir.RelayPrefix):
		return nil
	default:
		x.Moved, x.File = true, s.c.Path(x.Name+".crt")
	}
	if i := int(x.first); strings.HasPrefix(x.Name, "replica-") && s.c.elsewhere(i) {
		x.Machine, _, _ = net.SplitHostPort(s.c.Replicas[i].Address)
	}
	list, err := node.ReadCertificates(x.File)
	switch {
	case errors.Is(err, fs.ErrNotExist) && x.Moved:
		x.Due = "its directory was moved, so its expiry is unknown"
		return nil
	case errors.Is(err, fs.ErrNotExist):
		x.Due = "it is missing"
		return nil
	case err != nil:
		return err
	}
	x.x = list[0]
	s.assess(x, authorities)
	return nil
}

// assess sets Ends and Due.
func (s *Certificates) assess(x *Certificate, authorities []*x509.Certificate) {
	issuer := node.Issuer(x.x, authorities)
	x.Ends = node.Ends(x.x, issuer)
	key, _ := x.x.PublicKey.(ed25519.PublicKey)
	switch {
	case !bytes.Equal(key, x.key[:]):
		x.Due = "it does not match the node's key"
	case issuer == nil:
		x.Due = "it is not signed by any CA of the cluster"
	case s.issuer != nil && !issuer.Equal(s.issuer.Certificate):
		x.Due = "it was issued by an older CA"
	case due(x.x, s.now, s.good.node()):
		x.Due = "two thirds of its lifetime have passed"
	}
}

// ask asks the process of a node what it uses.
func (x *Certificate) ask(ctx context.Context) {
	if x.node == nil || x.node.Metrics == "" {
		return
	}
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	data, err := fetch(short, x.node, "/certificates", 1<<20)
	said := new(node.Certificates)
	x.said, x.Waits = nil, ""
	switch {
	case errors.Is(err, errUnknown):
		x.older = true
	case err == nil && json.Unmarshal(data, said) == nil:
		x.said = said
		if x.x == nil || said.Own != node.Name(x.x) {
			x.Waits = "the process still uses a certificate that expires on " + said.Ends.UTC().Format(time.DateOnly)
		}
	}
}

// takeTimeout is how long processes on this machine may take to read their files.
const takeTimeout = 5 * time.Second

// Tell has the processes on this machine read their files now, and waits until they use them. Those on other machines look once a
// minute. Processes that do not know the question would end at the signal, and get none.
func (s *Certificates) Tell(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, takeTimeout)
	defer cancel()
	var told []*Certificate
	for i := range s.Nodes {
		x := &s.Nodes[i]
		if x.said == nil {
			continue
		}
		p, err := s.c.named(x.Name)
		if err != nil {
			return err
		}
		if p.pid == 0 || p.signal(syscall.SIGHUP) != nil { // elsewhere, or gone meanwhile
			continue
		}
		told = append(told, x)
	}
	for _, x := range told {
		for x.ask(ctx); x.said != nil && (x.Waits != "" || s.Behind(x)); x.ask(ctx) {
			select {
			case <-ctx.Done():
				return exit.Errorf(exit.Infrastructure, "%s did not load its new certificate files; see its log: %s", x.Name, s.c.Path(filepath.Join(x.Name, logFile)))
			case <-time.After(20 * time.Millisecond):
			}
		}
	}
	return nil
}

// All returns the authorities and the certificates of the nodes.
func (s *Certificates) All() []Certificate { return slices.Concat(s.Authorities, s.Nodes) }

// Used is when the certificate ends that the process of a node uses, or that of its file if it does not answer.
func (x *Certificate) Used() time.Time {
	if x.said != nil {
		return x.said.Ends
	}
	return x.Ends
}

// Behind reports whether the running process of a node trusts other authorities than the file of the cluster says.
func (s *Certificates) Behind(x *Certificate) bool {
	if x.said == nil {
		return false
	}
	var names []string
	for _, a := range s.Authorities {
		names = append(names, node.Name(a.x))
	}
	return !slices.Equal(names, x.said.Trusts)
}

// Due returns how many certificates should be renewed.
func (s *Certificates) Due() int {
	n := 0
	for _, x := range s.All() {
		if x.Due != "" {
			n++
		}
	}
	return n
}

// early says that a process has not taken the last step yet.
const early = "%s %s; copy %s there if it runs on another machine, and wait a minute"

// Renew issues the certificates that are due, or all, for the keys that the nodes have. Each file is replaced at once. Where a running
// process would not trust the authority it changes nothing.
func (s *Certificates) Renew(all bool) error {
	if s.issuer == nil {
		return exit.Errorf(exit.Usage, "issuing certificates requires the CA's private key: %w", s.noKey)
	}
	todo := slices.ContainsFunc(s.Nodes, func(x Certificate) bool { return all || x.Due != "" })
	for i := range s.Nodes {
		x, name := &s.Nodes[i], node.Name(s.issuer.Certificate)
		switch {
		case !todo:
		case x.older && !s.issuer.Certificate.Equal(s.Authorities[0].x):
			return exit.Errorf(exit.Infrastructure, "%s runs a release that trusts only one CA; install this release there first", x.Name)
		case x.said != nil && !slices.Contains(x.said.Trusts, name):
			return exit.Errorf(exit.Infrastructure, early, x.Name, "does not trust the newest CA yet", s.c.AuthorityFile())
		}
	}
	for i := range s.Nodes {
		x := &s.Nodes[i]
		if !all && x.Due == "" || x.unrenewable {
			continue
		}
		id, err := certify(s.issuer, x.first, x.key, time.Unix(0, s.c.Origin), s.now, s.good)
		if err != nil {
			return err
		}
		if err := disk.ReplacePublic(x.File, id.CertificatePEM()); err != nil {
			return err
		}
		if x.x, err = x509.ParseCertificate(id.Certificate.Certificate[0]); err != nil {
			return err
		}
		x.Ends, x.Due, x.Renewed = node.Ends(x.x, s.issuer.Certificate), "", true
	}
	return s.c.refreshLeaves()
}

// AddAuthority makes a new authority that is trusted beside the present one, and issues from now on. It reports whether it did: if
// the last one is not retired yet, there is nothing to do.
func (s *Certificates) AddAuthority() (bool, error) {
	if s.issuer == nil {
		return false, exit.Errorf(exit.Usage, "creating a new CA requires the current CA's private key: %w", s.noKey)
	}
	list := s.authorities()
	at := slices.IndexFunc(list, s.issuer.Certificate.Equal)
	if at > 0 {
		return false, nil
	}
	a, err := newAuthority(time.Unix(0, s.c.Origin), s.now, s.good)
	if err != nil {
		return false, err
	}
	// What comes behind the issuer was made by a call that ended before it had written the key.
	list = append(list[:at+1:at+1], a.Certificate)
	// The certificate comes first: until the key is there, the present authority issues.
	if err := s.write(list); err != nil {
		return false, err
	}
	if err := wal.ReplaceFile(s.c.Path(node.CAKeyFile), string(a.KeyPEM())); err != nil {
		return false, err
	}
	s.issuer = a
	s.Authorities = append(s.Authorities[:at+1], Certificate{Name: AuthorityName, File: s.c.AuthorityFile(), Ends: a.Certificate.NotAfter, Renewed: true, x: a.Certificate})
	s.Authorities[at].Due = ""
	return true, s.c.refreshLeaves()
}

func (s *Certificates) authorities() []*x509.Certificate {
	var list []*x509.Certificate
	for _, x := range s.Authorities {
		list = append(list, x.x)
	}
	return list
}

func (s *Certificates) write(list []*x509.Certificate) error {
	var text []byte
	for _, x := range list {
		text = append(text, nettcp.CertificatePEM(x)...)
	}
	return disk.ReplacePublic(s.c.AuthorityFile(), text)
}

// Retire removes all authorities but the newest, and returns how many. It refuses while a certificate depends on one of them.
func (s *Certificates) Retire() (int, error) {
	if s.issuer == nil {
		return 0, exit.Errorf(exit.Usage, "retiring old CAs requires the newest CA's private key: %w", s.noKey)
	}
	for _, x := range s.Nodes {
		if x.x == nil || node.Issuer(x.x, []*x509.Certificate{s.issuer.Certificate}) == nil {
			return 0, exit.Errorf(exit.Usage, "the certificate of %s depends on an old CA; renew it first: edgebft cluster cert renew %s", x.Name, s.c.Dir)
		}
		if x.said != nil && x.said.Authority != node.Name(s.issuer.Certificate) {
			return 0, exit.Errorf(exit.Infrastructure, early, x.Name, "still uses a certificate from an old CA", x.File)
		}
	}
	gone := len(s.Authorities) - 1
	if gone == 0 {
		return 0, nil
	}
	if err := s.write([]*x509.Certificate{s.issuer.Certificate}); err != nil {
		return 0, err
	}
	s.Authorities = slices.DeleteFunc(s.Authorities, func(x Certificate) bool { return !x.x.Equal(s.issuer.Certificate) })
	return gone, nil
}
