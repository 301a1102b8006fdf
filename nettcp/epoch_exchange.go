// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
)

// Epochs lets two processes exchange membership changes when they cannot establish an ordinary connection. Its methods
// must be safe for concurrent use.
//
// A replica that has missed membership changes may be unable to connect for two reasons. It rejects the keys of new
// members, and it may know too few current members to collect the watermarks that Config.Confirm requires. A host
// therefore periodically offers an exchange to every member that it is not connected to. The exchange needs only a
// certificate from the cluster's CA, because membership proofs authenticate themselves.
type Epochs interface {
	// Current returns the number of the last known epoch.
	Current() uint64
	// After returns a proof of one or more membership changes after the given epoch, or nil.
	After(epoch uint64) []byte
	// Learn verifies and adopts a proof from another process.
	Learn(proof []byte)
}

const (
	epochExchangeProtocol = "edgebft-epochs/1" // ALPN name
	maxEpochProofBytes    = 8 << 20
	epochExchangeTimeout  = time.Minute
	minExchangePause      = 2 * time.Second
	maxExchangePause      = 30 * time.Second
)

// epochExchanges limits the concurrency and rate of epoch exchanges per peer. Peers are identified by public key.
type epochExchanges struct {
	inboundKeys sync.Map // public keys of the peers with an inbound exchange in progress

	mu           sync.Mutex
	clockOrigin  time.Time
	retryBackoff backoff.Repeats[string]
}

// allowEpochProof reports whether a proof of membership changes may be sent to or read from a peer now. It applies a
// backoff to repeated exchanges in which neither side's epoch advances.
func (h *Host) allowEpochProof(t *tls.Conn, own, other uint64) bool {
	x, peer := &h.epochExchanges, t.ConnectionState().PeerCertificates[0]
	x.mu.Lock()
	if x.clockOrigin.IsZero() {
		x.clockOrigin = time.Now()
	}
	ok, warn := x.retryBackoff.Allow(time.Since(x.clockOrigin), string(peer.RawSubjectPublicKeyInfo), own+min(own, other))
	x.mu.Unlock()
	if !ok {
		h.counters.refused.Add(1)
	}
	if warn {
		h.logger.Warn("a peer repeats an epoch exchange without progress; backing off",
			"peer", peer.Subject.CommonName, "address", t.RemoteAddr().String(), "epoch", own, "peer_epoch", other)
	}
	return ok
}

// offerEpochExchanges periodically attempts an epoch exchange with replica p while p is not connected. It runs until
// the host stops or p leaves the cluster.
func (h *Host) offerEpochExchanges(p *peer) {
	for pause := minExchangePause; p.membership.Load() == peerActive; {
		if !h.sleep(pause) {
			return
		}
		if !p.isConnected() && !p.shaping.isPartitioned() && h.dialEpochExchange(h.member(p.member.First)) {
			pause = min(2*pause, maxExchangePause)
		} else {
			pause = minExchangePause
		}
	}
}

// dialEpochExchange attempts an epoch exchange with a member. It reports whether the member's address accepted a
// connection, even if the exchange then failed.
func (h *Host) dialEpochExchange(m *Member) bool {
	ctx, cancel := context.WithTimeout(h.ctx, h.limits.Handshake)
	defer cancel()
	raw, err := h.dialTCP(ctx, m)
	if err != nil || !h.conns.add(raw) {
		return false
	}
	defer h.conns.remove(raw)
	defer raw.Close()
	cfg := h.tlsConfig(func(*Member) {})
	cfg.NextProtos = []string{epochExchangeProtocol}
	if t := tls.Client(raw, cfg); t.HandshakeContext(ctx) == nil && t.ConnectionState().NegotiatedProtocol == epochExchangeProtocol {
		h.exchangeEpochs(t)
	}
	return true
}

// acceptEpochExchange serves an inbound epoch exchange. It allows one exchange at a time per public key, so that the
// holder of a revoked key cannot crowd out the members. Limits.Pending bounds the total number of exchanges.
func (h *Host) acceptEpochExchange(t *tls.Conn) {
	key := string(t.ConnectionState().PeerCertificates[0].RawSubjectPublicKeyInfo)
	if _, busy := h.epochExchanges.inboundKeys.LoadOrStore(key, nil); !busy {
		defer h.epochExchanges.inboundKeys.Delete(key)
		h.exchangeEpochs(t)
	}
}

// exchangeEpochs sends this host's epoch number and reads the peer's. The side with the higher epoch then sends a proof
// of the later epochs. Errors are ignored, because the exchange is retried periodically.
func (h *Host) exchangeEpochs(t *tls.Conn) {
	defer t.Close()
	own, other := h.cfg.Epochs.Current(), uint64(0)
	if t.SetDeadline(time.Now().Add(epochExchangeTimeout)) != nil || binary.Write(t, binary.BigEndian, own) != nil || binary.Read(t, binary.BigEndian, &other) != nil {
		return
	}
	if own == other || !h.allowEpochProof(t, own, other) {
		return
	}
	if own > other {
		_, _ = t.Write(h.cfg.Epochs.After(other))
	} else if proof, err := io.ReadAll(io.LimitReader(t, maxEpochProofBytes)); err == nil {
		h.cfg.Epochs.Learn(proof)
	}
}
