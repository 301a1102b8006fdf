// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"cmp"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"sort"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// serverName is the DNS name in every node certificate. Nodes are identified by their keys, not by host names.
const serverName = "edgebft"

// Member is a process of a cluster. It runs either one replica, or the clients in a range of ids.
type Member struct {
	// First and Count define the process's range of node ids. Count is 1 for a replica.
	First protocols.NodeID
	Count int
	// Address is the host:port at which the process listens. A client process has no address, unless other clients
	// connect to it (Host.Reach).
	Address string
	// TLS is the Ed25519 public key in the process's certificates.
	TLS [32]byte
	// Public holds the public keys that authenticate the process's messages.
	Public auth.Public
}

// Home returns the replica whose process runs the agent. The agent uses that replica's keys, bound to its own id.
func Home(agent protocols.NodeID) protocols.NodeID {
	return (agent - protocols.FirstAgent) % protocols.MaxReplicas
}

// Has reports whether a node belongs to the process.
func (m *Member) Has(id protocols.NodeID) bool {
	if id >= protocols.FirstAgent {
		return m.First == Home(id)
	}
	return id >= m.First && int64(id) < int64(m.First)+int64(m.Count)
}

// String names the process.
func (m *Member) String() string {
	if m.First.IsReplica() {
		return fmt.Sprintf("replica %d", m.First)
	}
	name := fmt.Sprintf("clients %d to %d", m.First, int64(m.First)+int64(m.Count)-1)
	if m.Address != "" { // operators know a relay or a gateway by its address
		name += " at " + m.Address
	}
	return name
}

// Directory is the public configuration that all processes of a cluster share. It must not be changed once in use.
type Directory struct {
	// Cluster is the cluster id, which every MAC and signature covers.
	Cluster uint64
	// MAC is the algorithm of all MACs; "" means auth.CMAC.
	MAC auth.MAC
	// Signatures is the verification rule for signatures on protocol messages; "" means auth.Single.
	Signatures auth.Signatures
	// Authority is the certificate of the CA that signs the node certificates.
	Authority *x509.Certificate
	// Authorities are additional trusted CAs, used during a CA rotation.
	Authorities []*x509.Certificate
	// Replicas lists the replicas in the order of their ids, from 0 to n-1.
	Replicas []Member
	// Current lists the replicas that are members in the latest known epoch; nil means all of Replicas.
	Current protocols.Group
	// Clients lists the client processes, each with the range of ids granted to it, in ascending order.
	Clients []Member
}

// Member returns the process that a node belongs to, or nil.
func (d *Directory) Member(id protocols.NodeID) *Member {
	if id >= protocols.FirstAgent {
		id = Home(id)
	}
	if id.IsReplica() {
		if int(id) < len(d.Replicas) {
			return &d.Replicas[id]
		}
		return nil
	}
	i := sort.Search(len(d.Clients), func(i int) bool { return d.Clients[i].First > id }) - 1
	if i < 0 || !d.Clients[i].Has(id) {
		return nil
	}
	return &d.Clients[i]
}

func (d *Directory) authorities() []*x509.Certificate {
	return append([]*x509.Certificate{d.Authority}, d.Authorities...)
}

func (d *Directory) algorithms() auth.Algorithms {
	return auth.Algorithms{MAC: cmp.Or(d.MAC, auth.CMAC), Signatures: cmp.Or(d.Signatures, auth.Single)}
}

// Public implements auth.Directory.
func (d *Directory) Public(id protocols.NodeID) (auth.Public, bool) {
	if m := d.Member(id); m != nil {
		return m.Public, true
	}
	return auth.Public{}, false
}

// Range implements auth.Directory.
func (d *Directory) Range(id protocols.NodeID) (first protocols.NodeID, count int) {
	if m := d.Member(id); m != nil && id < protocols.FirstAgent {
		return m.First, m.Count
	}
	return id, 1
}

// memberByKey returns the process with the given TLS key, or nil.
func (d *Directory) memberByKey(key ed25519.PublicKey) *Member {
	for _, list := range [][]Member{d.Replicas, d.Clients} {
		for i := range list {
			if string(list[i].TLS[:]) == string(key) {
				return &list[i]
			}
		}
	}
	return nil
}

// Check validates the directory.
func (d *Directory) Check() error {
	if d.Authority == nil {
		return errors.New("the directory has no authority; set it to the CA certificate that signed the node certificates")
	}
	seen := map[[32]byte]string{}
	last := protocols.FirstClient
	for i := range d.Replicas {
		if m := &d.Replicas[i]; m.First != protocols.NodeID(i) || m.Count != 1 {
			return fmt.Errorf("replica number %d of the directory is %s; replicas are listed in order from 0", i, m)
		}
	}
	for i := range d.Clients {
		m := &d.Clients[i]
		end := int64(m.First) + int64(m.Count)
		if m.Count < 1 || m.First < last || end > int64(protocols.FirstAgent) {
			return fmt.Errorf("invalid range of %s: client ids are %d to %d, and ranges must ascend without overlap", m, protocols.FirstClient, protocols.FirstAgent-1)
		}
		last = protocols.NodeID(end)
	}
	for _, list := range [][]Member{d.Replicas, d.Clients} {
		for i := range list {
			m := &list[i]
			if m.TLS == [32]byte{} {
				return fmt.Errorf("%s has no TLS key", m)
			}
			if other := seen[m.TLS]; other != "" {
				return fmt.Errorf("%s and %s have the same TLS key; every process needs its own", other, m)
			}
			seen[m.TLS] = m.String()
		}
	}
	return nil
}

// Identity holds the private credentials of one process.
type Identity struct {
	// First is the process's first node id, which identifies its Member in the directory.
	First protocols.NodeID
	// Seed is the secret from which the process's keys are derived.
	Seed [32]byte
	// Certificate certifies the TLS key that is derived from Seed.
	Certificate tls.Certificate
	// Dir stores the incarnation counter of a client process, which keeps a restarted process from reusing request
	// timestamps. Only one process can use Dir at a time. If Dir is empty, the incarnation comes from the wall clock; the
	// clock must then never be set back, and two processes must not use the identity at the same time.
	Dir string
}

// check returns an error if the identity does not match member m.
func (id *Identity) check(m *Member) error {
	if [32]byte(TLSKey(id.Seed).Public().(ed25519.PublicKey)) != m.TLS {
		return fmt.Errorf("the seed does not belong to %s: its key differs from the key in the directory", m)
	}
	if len(id.Certificate.Certificate) == 0 {
		return fmt.Errorf("the identity of %s has no certificate", m)
	}
	c, err := x509.ParseCertificate(id.Certificate.Certificate[0])
	if err != nil {
		return fmt.Errorf("the certificate of %s: %w", m, err)
	}
	if key, _ := c.PublicKey.(ed25519.PublicKey); string(key) != string(m.TLS[:]) {
		return fmt.Errorf("the certificate does not match the key of %s", m)
	}
	return nil
}

// TLSKey derives from a seed the private key that is used only for TLS.
func TLSKey(seed [32]byte) ed25519.PrivateKey {
	h := hmac.New(sha256.New, seed[:])
	h.Write([]byte("edgebft tls"))
	return ed25519.NewKeyFromSeed(h.Sum(nil))
}

// MemberOf returns a directory entry with the public keys derived from a seed.
func MemberOf(first protocols.NodeID, count int, address string, seed [32]byte) (Member, error) {
	p, err := auth.PublicOf(seed)
	if err != nil {
		return Member{}, err
	}
	return Member{First: first, Count: count, Address: address, TLS: [32]byte(TLSKey(seed).Public().(ed25519.PublicKey)), Public: p}, nil
}

// Authority is a certificate authority (CA).
type Authority struct {
	Certificate *x509.Certificate
	key         ed25519.PrivateKey
}

// NewAuthority creates a CA whose certificate is valid for the given duration from the given time.
func NewAuthority(name string, now time.Time, good time.Duration) (*Authority, error) {
	return NewAuthorityBetween(name, now.Add(-time.Hour), now.Add(good))
}

// NewAuthorityBetween creates a CA whose certificate is valid between the given times.
func NewAuthorityBetween(name string, from, to time.Time) (*Authority, error) {
	pub, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	t := &x509.Certificate{
		SerialNumber: newSerialNumber(), Subject: pkix.Name{CommonName: name},
		NotBefore: from, NotAfter: to,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, pub, key)
	if err != nil {
		return nil, err
	}
	c, err := x509.ParseCertificate(der)
	return &Authority{Certificate: c, key: key}, err
}

// LoadAuthority loads a CA from a private key written by KeyPEM. It uses the last of the given certificates that
// matches the key.
func LoadAuthority(key []byte, among []*x509.Certificate) (*Authority, error) {
	block, _ := pem.Decode(key)
	if block == nil || block.Type != "PRIVATE KEY" {
		return nil, errors.New("no private key found; expected a PEM block of type PRIVATE KEY")
	}
	x, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	k, ok := x.(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("found a key of type %T, not an Ed25519 key", x)
	}
	for _, c := range slices.Backward(among) {
		if k.Public().(ed25519.PublicKey).Equal(c.PublicKey) {
			return &Authority{Certificate: c, key: k}, nil
		}
	}
	return nil, errors.New("the key does not belong to any CA that the cluster trusts")
}

// CertificatePEM returns the CA's certificate in PEM.
func (a *Authority) CertificatePEM() []byte { return CertificatePEM(a.Certificate) }

// CertificatePEM returns a certificate in PEM.
func CertificatePEM(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

// KeyPEM returns the CA's private key in PEM.
func (a *Authority) KeyPEM() []byte {
	der, err := x509.MarshalPKCS8PrivateKey(a.key)
	if err != nil {
		panic(err) // an Ed25519 key can always be encoded
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

func newSerialNumber() *big.Int {
	n, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		panic(err) // cannot continue without the system's random source
	}
	return n
}

// Issue creates the identity of a process. Its certificate is valid from one hour before now.
func (a *Authority) Issue(first protocols.NodeID, seed [32]byte, now time.Time, good time.Duration) (*Identity, error) {
	key := TLSKey(seed)
	id, err := a.IssueFor(first, [32]byte(key.Public().(ed25519.PublicKey)), now, good)
	if err != nil {
		return nil, err
	}
	id.Seed, id.Certificate.PrivateKey = seed, key
	return id, nil
}

// IssueFor is like Issue but takes the TLS public key instead of the seed. The returned identity has no seed.
func (a *Authority) IssueFor(first protocols.NodeID, key [32]byte, now time.Time, good time.Duration) (*Identity, error) {
	return a.IssueBetween(first, key, now.Add(-time.Hour), now.Add(good))
}

// IssueBetween is like IssueFor, but the certificate is valid between the given times.
func (a *Authority) IssueBetween(first protocols.NodeID, key [32]byte, from, to time.Time) (*Identity, error) {
	t := &x509.Certificate{
		SerialNumber: newSerialNumber(), Subject: pkix.Name{CommonName: fmt.Sprintf("node %d", first)}, DNSNames: []string{serverName},
		NotBefore: from, NotAfter: to,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, t, a.Certificate, ed25519.PublicKey(key[:]), a.key)
	if err != nil {
		return nil, err
	}
	return &Identity{First: first, Certificate: tls.Certificate{Certificate: [][]byte{der}}}, nil
}

// CertificatePEM returns the certificate in PEM.
func (id *Identity) CertificatePEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: id.Certificate.Certificate[0]})
}
