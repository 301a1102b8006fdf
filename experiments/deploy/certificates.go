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
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// Lifetimes are the validity periods of new certificates.
type Lifetimes struct {
	// Zero means 5 years for Authority and 1 year for Node.
	Authority, Node time.Duration
}

const year = 365 * 24 * time.Hour

func (l Lifetimes) authorityLifetime() time.Duration { return cmp.Or(l.Authority, 5*year) }
func (l Lifetimes) nodeLifetime() time.Duration      { return cmp.Or(l.Node, year) }

// notBefore returns the start of validity for a cluster's certificates. It is based on the cluster's creation time
// rather than the time of issue, so that a machine whose clock is behind still accepts new certificates. The result is
// one hour before that creation time, to allow for programs that check certificates against their local clock without
// correcting it.
func notBefore(origin time.Time) time.Time { return origin.Add(-time.Hour) }

// earliestDate is a date before every release. checkClock uses it as the lower bound on the current date if the binary
// does not record its build date.
var earliestDate = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// maxClockLag is how far this machine's clock may be behind the cluster's creation time or the binary's build time.
const maxClockLag = 30 * 24 * time.Hour

// checkClock rejects a clock that is so far behind that a new certificate might have expired already.
func checkClock(origin, now time.Time) error {
	floor := slices.MaxFunc([]time.Time{earliestDate, origin, version.Built()}, time.Time.Compare)
	if floor.Sub(now) > maxClockLag {
		return exit.Errorf(exit.Usage, "cannot issue certificates: this machine's date is %s, but the real date is %s or later; set the clock or enable NTP", now.UTC().Format(time.DateOnly), floor.UTC().Format(time.DateOnly))
	}
	return nil
}

func newAuthority(origin, now time.Time, lifetimes Lifetimes) (*nettcp.Authority, error) {
	if err := checkClock(origin, now); err != nil {
		return nil, err
	}
	return nettcp.NewAuthorityBetween("edgebft cluster authority", notBefore(origin),
		now.Add(lifetimes.authorityLifetime()))
}

func issueCertificate(a *nettcp.Authority, first protocols.NodeID, key [32]byte, origin, now time.Time, lifetimes Lifetimes) (*nettcp.Identity, error) {
	if err := checkClock(origin, now); err != nil {
		return nil, err
	}
	return a.IssueBetween(first, key, notBefore(origin), now.Add(lifetimes.nodeLifetime()))
}

// isRenewalDue reports whether two thirds of a certificate's lifetime have passed. A certificate does not record its
// time of issue, so the test is whether less than a third of the lifetime remains. For a certificate that is valid for
// longer than the given lifetime, such as a certificate from an earlier release, the threshold is still a third of the
// given lifetime.
func isRenewalDue(x *x509.Certificate, now time.Time, lifetime time.Duration) bool {
	return x.NotAfter.Sub(now) < min(lifetime, x.NotAfter.Sub(x.NotBefore))/3
}

// AuthorityName is the Name of a CA certificate.
const AuthorityName = "authority"

// Certificate is one certificate of a cluster.
type Certificate struct {
	// Name is AuthorityName, or the name of the process's directory.
	Name string `json:"name"`
	File string `json:"file"`
	// Ends is the expiry of the certificate or of its CA, whichever is earlier.
	Ends time.Time `json:"ends"`
	// Due is the reason to renew the certificate, or "".
	Due string `json:"due,omitempty"`
	// Renewed reports that the certificate has just been renewed.
	Renewed bool `json:"renewed,omitempty"`
	// Machine is the host to which the file must be copied, or "" for this machine.
	Machine string `json:"machine,omitempty"`
	// Waits describes the certificate that the running process uses instead of File. It is "" if the process uses File or
	// does not respond.
	Waits string `json:"waits,omitempty"`
	// Moved reports that this client identity's directory has been moved out of the cluster directory. File is then the
	// last certificate issued for it, which the operator must copy to the new location.
	Moved bool `json:"moved,omitempty"`

	firstNodeID    protocols.NodeID
	publicKey      [32]byte
	node           *node.Node
	cert           *x509.Certificate
	report         *node.Certificates // nil if the process did not answer
	runsOldRelease bool               // the process responded, but does not serve /certificates

	unrenewable bool // the certificate belongs to a leaf follower whose file is not in the directory
}

// Certificates holds the certificates found in a cluster directory.
type Certificates struct {
	// Authorities lists the trusted CAs, oldest first. The last CA issues new certificates.
	Authorities []Certificate `json:"authorities"`
	Nodes       []Certificate `json:"nodes"`

	cluster   *Cluster
	now       time.Time
	lifetimes Lifetimes
	issuer    *nettcp.Authority
	issuerErr error // set if issuer is nil
}

// Certificates reads the certificates of a cluster, and asks each running process which certificates it uses.
func (c *Cluster) Certificates(ctx context.Context, now time.Time, lifetimes Lifetimes) (*Certificates, error) {
	list, err := node.ReadCertificates(c.AuthorityFile())
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	s := &Certificates{cluster: c, now: now, lifetimes: lifetimes}
	if key, err := os.ReadFile(c.Path(node.CAKeyFile)); err != nil {
		s.issuerErr = err
	} else if s.issuer, err = nettcp.LoadAuthority(key, list); err != nil {
		s.issuerErr = fmt.Errorf("%s: %w", c.Path(node.CAKeyFile), err)
	}
	for _, x := range list {
		s.Authorities = append(s.Authorities, Certificate{Name: AuthorityName, File: c.AuthorityFile(), Ends: x.NotAfter, cert: x})
	}
	newest := &s.Authorities[len(list)-1]
	if isRenewalDue(newest.cert, now, lifetimes.authorityLifetime()) {
		newest.Due = "a new CA is needed: edgebft cluster cert authority"
	}
	for _, i := range c.activeReplicas() {
		s.addNode(ReplicaName(i), protocols.NodeID(i), c.Replicas[i].TLS)
	}
	for i, r := range c.Members {
		s.addNode(MemberName(i), protocols.NodeID(i), r.TLS)
	}
	for i, g := range c.Gateways {
		s.addNode(GatewayName(i), c.Resolved().GatewayIDs(i)[0], g.TLS)
	}
	for _, x := range c.Identities() {
		if !x.Revoked {
			s.addNode(x.Name, protocols.NodeID(x.First), x.TLS)
		}
	}
	for _, f := range followerdir.Relays(c.Cluster) {
		s.Nodes = append(s.Nodes, Certificate{Name: f.Name, Machine: f.Host, firstNodeID: f.ID, publicKey: f.Relay.TLS})
	}
	for i, g := range c.Operators {
		s.addNode(OperatorName(i), protocols.NodeID(g.First), g.TLS)
	}
	for i := range s.Nodes {
		if err := s.readCertificate(&s.Nodes[i], list); err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
	}
	var all errgroup.Group
	all.SetLimit(16)
	for i := range s.Nodes {
		all.Go(func() error {
			s.Nodes[i].poll(ctx)
			return nil
		})
	}
	_ = all.Wait() // the goroutines return no errors
	s.Nodes = slices.DeleteFunc(s.Nodes, func(x Certificate) bool { return x.node == nil && !x.Moved })
	return s, s.addLeaves()
}

func (s *Certificates) addNode(name string, first protocols.NodeID, key [32]byte) {
	s.Nodes = append(s.Nodes, Certificate{Name: name, firstNodeID: first, publicKey: key})
}

// readCertificate reads a node's certificate. It leaves x.node nil if the node's directory is missing.
func (s *Certificates) readCertificate(x *Certificate, authorities []*x509.Certificate) error {
	n, err := node.LoadNode(filepath.Join(s.cluster.Path(x.Name), node.NodeFile))
	switch {
	case err == nil:
		x.node, x.File = n, n.CertificateFile()
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case !x.firstNodeID.IsClient() || strings.HasPrefix(x.Name, followerdir.RelayPrefix):
		return nil
	default:
		x.Moved, x.File = true, s.cluster.Path(x.Name+".crt")
	}
	if i := int(x.firstNodeID); strings.HasPrefix(x.Name, "replica-") && s.cluster.hasRemoteAddress(i) {
		x.Machine, _, _ = net.SplitHostPort(s.cluster.Replicas[i].Address)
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
	x.cert = list[0]
	s.setExpiryAndRenewalReason(x, authorities)
	return nil
}

// setExpiryAndRenewalReason sets x.Ends and, if the certificate should be renewed, x.Due.
func (s *Certificates) setExpiryAndRenewalReason(x *Certificate, authorities []*x509.Certificate) {
	issuer := node.Issuer(x.cert, authorities)
	x.Ends = node.Ends(x.cert, issuer)
	key, _ := x.cert.PublicKey.(ed25519.PublicKey)
	switch {
	case !bytes.Equal(key, x.publicKey[:]):
		x.Due = "it does not match the node's key"
	case issuer == nil:
		x.Due = "it is not signed by any CA of the cluster"
	case s.issuer != nil && !issuer.Equal(s.issuer.Certificate):
		x.Due = "it was issued by an older CA"
	case isRenewalDue(x.cert, s.now, s.lifetimes.nodeLifetime()):
		x.Due = "two thirds of its lifetime have passed"
	}
}

// poll asks a node's process which certificates it uses.
func (x *Certificate) poll(ctx context.Context) {
	if x.node == nil || x.node.Metrics == "" {
		return
	}
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	data, err := fetch(short, x.node, "/certificates", 1<<20)
	report := new(node.Certificates)
	x.report, x.Waits = nil, ""
	switch {
	case errors.Is(err, errUnknownPath):
		x.runsOldRelease = true
	case err == nil && json.Unmarshal(data, report) == nil:
		x.report = report
		if x.cert == nil || report.Own != node.Name(x.cert) {
			x.Waits = "the process still uses a certificate that expires on " + report.Ends.UTC().Format(time.DateOnly)
		}
	}
}

// certReloadTimeout is how long processes on this machine may take to reload their certificate files.
const certReloadTimeout = 5 * time.Second

// Tell signals the local processes to reload their certificate files, and waits until the processes use the new
// certificates. Remote processes check their files once a minute. Processes of older releases, which do not serve
// /certificates, are not signalled, because the signal would make them exit.
func (s *Certificates) Tell(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, certReloadTimeout)
	defer cancel()
	var signalled []*Certificate
	for i := range s.Nodes {
		x := &s.Nodes[i]
		if x.report == nil {
			continue
		}
		p, err := s.cluster.processByName(x.Name)
		if err != nil {
			return err
		}
		if p.pid == 0 || p.signal(syscall.SIGHUP) != nil { // it is remote, or has exited
			continue
		}
		signalled = append(signalled, x)
	}
	for _, x := range signalled {
		for x.poll(ctx); x.report != nil && (x.Waits != "" || s.Behind(x)); x.poll(ctx) {
			if ctxtime.Sleep(ctx, 20*time.Millisecond) != nil {
				return exit.Errorf(exit.Infrastructure, "%s did not load its new certificate files; see its log: %s", x.Name, s.cluster.Path(filepath.Join(x.Name, logFile)))
			}
		}
	}
	return nil
}

// All returns the CA certificates and the node certificates.
func (s *Certificates) All() []Certificate { return slices.Concat(s.Authorities, s.Nodes) }

// Used returns the expiry of the certificate that the node's process uses. If the process does not respond, it returns
// the expiry of the certificate in File.
func (x *Certificate) Used() time.Time {
	if x.report != nil {
		return x.report.Ends
	}
	return x.Ends
}

// Behind reports whether the CAs that a running node trusts differ from the cluster's CA file.
func (s *Certificates) Behind(x *Certificate) bool {
	if x.report == nil {
		return false
	}
	var names []string
	for _, a := range s.Authorities {
		names = append(names, node.Name(a.cert))
	}
	return !slices.Equal(names, x.report.Trusts)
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

// notReloadedFormat is the error for a process that has not yet applied the previous step of a CA rotation.
const notReloadedFormat = "%s %s; copy %s there if it runs on another machine, and wait a minute"

// Renew reissues the certificates that are due, or all certificates, for the nodes' existing keys. Each file is
// replaced atomically. Renew changes nothing if a running process would not trust the issuing CA.
func (s *Certificates) Renew(all bool) error {
	if s.issuer == nil {
		return exit.Errorf(exit.Usage, "issuing certificates requires the CA's private key: %w", s.issuerErr)
	}
	todo := slices.ContainsFunc(s.Nodes, func(x Certificate) bool { return all || x.Due != "" })
	for i := range s.Nodes {
		x, name := &s.Nodes[i], node.Name(s.issuer.Certificate)
		switch {
		case !todo:
		case x.runsOldRelease && !s.issuer.Certificate.Equal(s.Authorities[0].cert):
			return exit.Errorf(exit.Infrastructure, "%s runs a release that trusts only one CA; install this release there first", x.Name)
		case x.report != nil && !slices.Contains(x.report.Trusts, name):
			return exit.Errorf(exit.Infrastructure, notReloadedFormat, x.Name, "does not trust the newest CA yet", s.cluster.AuthorityFile())
		}
	}
	for i := range s.Nodes {
		x := &s.Nodes[i]
		if !all && x.Due == "" || x.unrenewable {
			continue
		}
		id, err := issueCertificate(s.issuer, x.firstNodeID, x.publicKey, time.Unix(0, s.cluster.Origin), s.now, s.lifetimes)
		if err != nil {
			return err
		}
		if err := disk.ReplacePublic(x.File, id.CertificatePEM()); err != nil {
			return err
		}
		if x.cert, err = x509.ParseCertificate(id.Certificate.Certificate[0]); err != nil {
			return err
		}
		x.Ends, x.Due, x.Renewed = node.Ends(x.cert, s.issuer.Certificate), "", true
	}
	return s.cluster.refreshLeaves()
}

// AddAuthority creates a CA that is trusted alongside the current CA and issues all future certificates. It does
// nothing and returns false if the previous CA rotation has not yet been completed with Retire.
func (s *Certificates) AddAuthority() (bool, error) {
	if s.issuer == nil {
		return false, exit.Errorf(exit.Usage, "creating a new CA requires the current CA's private key: %w", s.issuerErr)
	}
	list := s.authorities()
	at := slices.IndexFunc(list, s.issuer.Certificate.Equal)
	if at > 0 {
		return false, nil
	}
	a, err := newAuthority(time.Unix(0, s.cluster.Origin), s.now, s.lifetimes)
	if err != nil {
		return false, err
	}
	// Drop any CA listed after the current issuer. Such a CA is left over from a call that was interrupted before it
	// wrote the CA's key.
	list = append(list[:at+1:at+1], a.Certificate)
	// Write the new CA's certificate before its private key. The current CA remains the issuer until the key file is
	// replaced.
	if err := s.writeAuthorities(list); err != nil {
		return false, err
	}
	if err := wal.ReplaceFile(s.cluster.Path(node.CAKeyFile), string(a.KeyPEM())); err != nil {
		return false, err
	}
	s.issuer = a
	s.Authorities = append(s.Authorities[:at+1], Certificate{Name: AuthorityName, File: s.cluster.AuthorityFile(), Ends: a.Certificate.NotAfter, Renewed: true, cert: a.Certificate})
	s.Authorities[at].Due = ""
	return true, s.cluster.refreshLeaves()
}

func (s *Certificates) authorities() []*x509.Certificate {
	var list []*x509.Certificate
	for _, x := range s.Authorities {
		list = append(list, x.cert)
	}
	return list
}

func (s *Certificates) writeAuthorities(list []*x509.Certificate) error {
	var text []byte
	for _, x := range list {
		text = append(text, nettcp.CertificatePEM(x)...)
	}
	return disk.ReplacePublic(s.cluster.AuthorityFile(), text)
}

// Retire removes all CAs but the newest, and returns how many it removed. It fails if a certificate still depends on an
// older CA.
func (s *Certificates) Retire() (int, error) {
	if s.issuer == nil {
		return 0, exit.Errorf(exit.Usage, "retiring old CAs requires the newest CA's private key: %w", s.issuerErr)
	}
	for _, x := range s.Nodes {
		if x.cert == nil || node.Issuer(x.cert, []*x509.Certificate{s.issuer.Certificate}) == nil {
			return 0, exit.Errorf(exit.Usage, "the certificate of %s depends on an old CA; renew it first: edgebft cluster cert renew %s", x.Name, s.cluster.Dir)
		}
		if x.report != nil && x.report.Authority != node.Name(s.issuer.Certificate) {
			return 0, exit.Errorf(exit.Infrastructure, notReloadedFormat, x.Name, "still uses a certificate from an old CA", x.File)
		}
	}
	retired := len(s.Authorities) - 1
	if retired == 0 {
		return 0, nil
	}
	if err := s.writeAuthorities([]*x509.Certificate{s.issuer.Certificate}); err != nil {
		return 0, err
	}
	s.Authorities = slices.DeleteFunc(s.Authorities, func(x Certificate) bool { return !x.cert.Equal(s.issuer.Certificate) })
	return retired, nil
}
