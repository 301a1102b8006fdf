// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"errors"
	"fmt"
	"io"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// verifier verifies states against a cluster's public files.
type verifier struct {
	c      *Cluster
	system *node.System
	auth   protocols.Auth
	// acceptSingleSigner accepts a state that only one member has signed.
	acceptSingleSigner bool
}

func (c *Cluster) newVerifier() (*verifier, error) {
	x, err := node.NewSystem(c.Cluster, c.Resolved())
	if err != nil {
		return nil, err
	}
	a, err := x.Verifier()
	return &verifier{c: c, system: x, auth: a}, err
}

// verifyAndLoad checks that the members at the end of the epoch chain signed the certificate and that the state matches
// the certificate. It returns an executor with that state.
func (v *verifier) verifyAndLoad(links []epoch.Link, cert *smr.Certificate, state protocols.State) (*smr.Executor, error) {
	members, err := v.c.Proven(links, v.auth)
	if err != nil {
		return nil, err
	}
	f := int(members.F)
	if v.acceptSingleSigner {
		f = 0
	} else if len(cert.Signers) == 1 && f > 0 {
		return nil, fmt.Errorf("the state is signed by one replica, as in an offline backup, and at least f+1 = %d are needed; add --trust-replica if that replica was not compromised", f+1)
	}
	if err := smr.VerifyCertificate(cert, v.auth, members.Certified(v.auth), len(members.Members), f); err != nil {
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

// sequentialState is a protocols.State that is read once, from its beginning to its end.
type sequentialState struct {
	io.Reader
	size, offset int64
}

// ReadAt implements io.ReaderAt for sequential reads only.
func (s *sequentialState) ReadAt(b []byte, at int64) (int, error) {
	if at != s.offset {
		return 0, fmt.Errorf("non-sequential read of the state: offset %d, expected %d", at, s.offset)
	}
	n, err := io.ReadFull(s.Reader, b)
	s.offset += int64(n)
	return n, err
}

// Write implements io.Writer.
func (*sequentialState) Write([]byte) (int, error) { return 0, errors.ErrUnsupported }

// Size implements protocols.State.
func (s *sequentialState) Size() int64 { return s.size }

// Release implements protocols.State.
func (*sequentialState) Release() {}
