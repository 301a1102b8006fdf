// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/edgebft/edgebft/internal/base/httpclient"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// maxResponseBytes bounds a follower's response. The largest response is the chain of epochs (membership changes).
const maxResponseBytes = 16 << 20

// noRedirectClient does not let an untrusted follower redirect requests to other servers.
var noRedirectClient = http.Client{
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Reader reads the keys of an edgebft.Store from an untrusted follower. A Reader is safe for concurrent use.
type Reader struct {
	followerURL string

	mu           sync.Mutex // guards the remaining fields
	epochHistory *epoch.Trail
	verifier     protocols.Auth
	cachedClaim  freshnessClaim // the latest quorum statement whose height the follower has reached
}

// NewReader returns a Reader for a follower's URL, such as http://127.0.0.1:8480. It trusts the public keys in dir,
// a directory with the cluster's public files. It needs no identity and never connects to a replica.
func NewReader(dir, follower string, opts ...Option) (*Reader, error) {
	if u, err := url.Parse(follower); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("%q is not a valid follower URL; write http://HOST:PORT", follower)
	}
	var o options
	for _, apply := range opts {
		apply(&o)
	}
	if err := o.extensions.Check(); err != nil {
		return nil, err
	}
	names := cluster.Catalog(o.extensions.Registry(), &o.extensions)
	names.Apps = nil // accept any application
	c, err := cluster.LoadCluster(filepath.Join(dir, cluster.ClusterFile), names)
	if err != nil {
		return nil, err
	}
	system, err := cluster.NewSystem(c, nil)
	if err != nil {
		return nil, err
	}
	r := &Reader{followerURL: strings.TrimSuffix(follower, "/"), epochHistory: epoch.NewTrail(c.Founding())}
	if r.verifier, err = system.Verifier(); err != nil {
		return nil, err
	}
	epochs, err := os.ReadFile(c.Path(cluster.EpochsFile))
	if err == nil {
		err = r.addEpochs(epochs)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", c.Path(cluster.EpochsFile), err)
	}
	return r, nil
}

// Get returns a key's value, or nil if the key is absent. applied is the number of operations that the result reflects.
// Get verifies the Merkle proof, the replicas' certificate of the root, and the membership changes that led to these
// replicas.
//
// A follower can answer from an old state. Use [Reader.GetFresh] to bound the age of the state.
func (r *Reader) Get(ctx context.Context, key string) (value []byte, applied uint64, err error) {
	if value, applied, err = r.get(ctx, "/v1/proof", keyproof.Table, key); err != nil {
		return nil, 0, fmt.Errorf("reading %.64q from %s: %w", key, r.followerURL, err)
	}
	return value, applied, nil
}

func (r *Reader) get(ctx context.Context, path string, table byte, key string) ([]byte, uint64, error) {
	body, err := r.fetch(ctx, http.MethodPost, path, key)
	if err != nil {
		return nil, 0, err
	}
	var answer struct {
		Result, Certificate []byte
		Proof               *keyproof.Proof
	}
	if json.Unmarshal(body, &answer) != nil || answer.Proof == nil {
		return nil, 0, fmt.Errorf("the response %.64q has no valid proof", body)
	}
	c, err := smr.DecodeCertificate(answer.Certificate)
	if err != nil {
		return nil, 0, err
	}
	if err := r.verifyCertificate(ctx, &c); err != nil {
		return nil, 0, err
	}
	return answer.Result, c.Applied, answer.Proof.VerifyIn(table, c.Root, c.Applied, key, answer.Result)
}

func (r *Reader) verifyCertificate(ctx context.Context, c *smr.Certificate) error {
	return r.verifyInEpoch(ctx, c.Epoch, func() error {
		return cmp.Or(r.epochHistory.Certified(c, r.verifier), r.epochHistory.Current(c))
	})
}

// verifyInEpoch calls the function check with r.mu held. The error epoch.ErrLater from that function means that the
// Reader lacks an epoch. verifyInEpoch then fetches the chain of epochs and retries once.
func (r *Reader) verifyInEpoch(ctx context.Context, number uint64, check func() error) error {
	verify := func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		return check()
	}
	if err := verify(); !errors.Is(err, epoch.ErrLater) {
		return err
	}
	epochs, err := r.fetch(ctx, http.MethodGet, "/epochs", "")
	if err == nil {
		err = r.addEpochs(epochs)
	}
	if err != nil {
		return fmt.Errorf("verifying the membership changes up to epoch %d: %w", number, err)
	}
	return verify()
}

func (r *Reader) addEpochs(epochs []byte) error {
	links, err := epoch.Saved(epochs)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	_, err = r.epochHistory.Learn(&epoch.Links{Links: links}, r.verifier)
	return err
}

func (r *Reader) fetch(ctx context.Context, method, path, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, r.followerURL+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := httpclient.Do(&noRedirectClient, request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > maxResponseBytes:
		return nil, fmt.Errorf("the response exceeds %d bytes", maxResponseBytes)
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("status %d: %#.256q", response.StatusCode, bytes.TrimSpace(data))
	}
	return data, nil
}
