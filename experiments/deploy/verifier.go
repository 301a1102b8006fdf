// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// verifier checks states of a cluster by what its public files say.
type verifier struct {
	c      *Cluster
	system *node.System
	auth   protocols.Auth
}

func (c *Cluster) newVerifier() (*verifier, error) {
	x, err := node.NewSystem(c.Cluster, c.Resolved())
	if err != nil {
		return nil, err
	}
	// Only the public keys of others count; its own are drawn.
	var seed [32]byte
	if _, err := rand.Read(seed[:]); err != nil {
		return nil, err
	}
	d := x.Directory
	keys, err := auth.Algorithms{MAC: d.MAC, Signatures: d.Signatures}.Process(d.Cluster, seed, d)
	if err != nil {
		return nil, err
	}
	return &verifier{c, x, auth.New(keys(protocols.FirstClient), "", nil)}, nil
}

// revive checks the certificate, whose signers are the members to whom links lead, and that the state is the certified one.
func (v *verifier) revive(links []epoch.Link, cert *smr.Certificate, state protocols.State) (*smr.Executor, error) {
	members, err := v.c.Proven(links, v.auth)
	if err != nil {
		return nil, err
	}
	if err := smr.VerifyCertificate(cert, v.auth, members.Certified(v.auth), len(members.Members), int(members.F)); err != nil {
		return nil, err
	}
	if cert.State == (protocols.Digest{}) {
		return nil, errors.New("the certificate covers a block, not the whole state")
	}
	x, err := v.system.Revive(v.auth, members, state, cert.State)
	if err != nil {
		return nil, err
	}
	if x.Executed() != cert.Applied {
		return nil, fmt.Errorf("the state reflects %d requests, but the certificate is for %d", x.Executed(), cert.Applied)
	}
	return x, nil
}

// stream is a protocols.State that is read once, from its beginning to its end.
type stream struct {
	io.Reader
	size, at int64
}

// ReadAt implements io.ReaderAt for the place behind what was read last.
func (s *stream) ReadAt(b []byte, at int64) (int, error) {
	if at != s.at {
		return 0, fmt.Errorf("non-sequential read of the state: offset %d, expected %d", at, s.at)
	}
	n, err := io.ReadFull(s.Reader, b)
	s.at += int64(n)
	return n, err
}

// Write implements io.Writer.
func (*stream) Write([]byte) (int, error) { return 0, errors.ErrUnsupported }

// Size implements protocols.State.
func (s *stream) Size() int64 { return s.size }

// Release implements protocols.State.
func (*stream) Release() {}
