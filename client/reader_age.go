// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// freshnessClaim is a verified statement by a quorum of replicas: the state at this height includes every write that
// was acknowledged before the local time requestedAt.
type freshnessClaim struct {
	requestedAt   time.Time
	epoch, height uint64
}

// age returns the time since the claim was requested. It takes the larger of the wall-clock and monotonic durations,
// because the wall clock can be set back and the monotonic clock can stop while the machine is suspended.
func (c freshnessClaim) age() time.Duration {
	return max(time.Since(c.requestedAt), time.Since(c.requestedAt.Round(0)))
}

// GetFresh is like Get, but reads a state that holds every write acknowledged more than maxAge before the call. With a
// maxAge of 0, it sees all writes that were acknowledged before the call.
//
// GetFresh does not rely on the follower's report of how old its state is. Instead, GetFresh sends a random nonce
// through the follower to the replicas, verifies the heights that a quorum has signed with that nonce, and rejects a
// state below those heights. Later calls reuse this proof while it is younger than their maxAge. GetFresh returns an
// error if it needs a new proof and the follower reaches no quorum, or if the follower does not catch up. A correct
// follower waits up to about 10 seconds for the quorum, and as long again to catch up; use ctx to bound the call.
func (r *Reader) GetFresh(
	ctx context.Context, key string, maxAge time.Duration,
) (value []byte, applied uint64, err error) {
	if maxAge < 0 {
		return nil, 0, fmt.Errorf("%v is not a valid maximum age; give 0 or more", maxAge)
	}
	if value, applied, err = r.getFresh(ctx, key, maxAge); err != nil {
		return nil, 0, fmt.Errorf("reading %.64q from %s with a maximum age of %v: %w", key, r.followerURL, maxAge, err)
	}
	return value, applied, nil
}

func (r *Reader) getFresh(ctx context.Context, key string, maxAge time.Duration) ([]byte, uint64, error) {
	claim, err := r.recentFreshnessClaim(ctx, maxAge)
	if err != nil {
		return nil, 0, err
	}
	value, applied, err := r.get(ctx, fmt.Sprintf("/v1/proof?min_height=%d", claim.height), keyproof.Table, key)
	if err != nil {
		return nil, 0, err
	}
	if applied < claim.height {
		return nil, 0, fmt.Errorf("the state has height %d, but the replicas have reached %d; read from another follower",
			applied, claim.height)
	}
	// Cache the replicas' statement of their height only now that the follower has reached that height. Until then, the
	// height could be inflated or could still be rolled back.
	r.mu.Lock()
	defer r.mu.Unlock()
	if claim.requestedAt.After(r.cachedClaim.requestedAt) {
		r.cachedClaim = claim
	}
	return value, applied, nil
}

// recentFreshnessClaim returns the cached freshnessClaim if it is from the current epoch and younger than maxAge.
// Otherwise it fetches and verifies a new claim.
func (r *Reader) recentFreshnessClaim(ctx context.Context, maxAge time.Duration) (freshnessClaim, error) {
	r.mu.Lock()
	claim, known := r.cachedClaim, r.epochHistory.Record().Epoch
	r.mu.Unlock()
	if !claim.requestedAt.IsZero() && claim.epoch == known && claim.age() < maxAge {
		return claim, nil
	}
	// Send the highest possible epoch number. With a lower number, the follower could reply with the epochs that the
	// reader lacks instead of a proof.
	claim, request := freshnessClaim{requestedAt: time.Now()}, &follow.GetProof{Epoch: math.MaxUint64, Urgent: true}
	_, _ = rand.Read(request.Nonce[:]) // never fails
	proof, err := r.fetchAgeProof(ctx, request)
	if err != nil {
		return claim, err
	}
	err = r.verifyInEpoch(ctx, proof.Epoch, func() error {
		record := r.epochHistory.Record()
		if proof.Epoch > record.Epoch {
			return epoch.ErrLater
		} else if proof.Epoch < record.Epoch {
			return fmt.Errorf("the proof of age is from epoch %d, but epoch %d has begun; retry", proof.Epoch, record.Epoch)
		}
		claim.epoch, claim.height = proof.Epoch, proof.Position(r.epochHistory)
		return proof.Verify(r.verifier, record, request.Nonce)
	})
	return claim, err
}

func (r *Reader) fetchAgeProof(ctx context.Context, request *follow.GetProof) (*follow.AgeProof, error) {
	body, err := r.fetch(ctx, http.MethodPost, "/v1/follow", string(follow.Encode(request)))
	if err != nil {
		return nil, err
	}
	reply, err := follow.Decode(body)
	if err != nil {
		return nil, err
	}
	switch m := reply.(type) {
	case *follow.AgeProof:
		return m, nil
	case *follow.Refused:
		return nil, fmt.Errorf("the follower has no proof of age: %.256q; retry, or read from another follower", m.Reason)
	}
	return nil, fmt.Errorf("the response %.64q is not a valid proof of age", body)
}
