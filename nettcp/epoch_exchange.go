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

// Epochs lets processes exchange membership changes although they cannot connect as usual. A replica that has missed
// changes rejects the new keys, and may know too few members to confirm its log. So a host periodically offers an
// exchange to every member that it is not connected to. The exchange needs only a certificate from the cluster's CA,
// because membership proofs authenticate themselves. The methods must be safe for concurrent use.
type Epochs interface {
	// Current returns the number of the last known epoch.
	Current() uint64
	// After returns the proof of some epochs that follow the given one, or nil.
	After(epoch uint64) []byte
	// Learn verifies and adopts a proof from another process.
	Learn(proof []byte)
}

const (
	epochsProtocol   = "edgebft-epochs/1" // ALPN name
	maxEpochProof    = 8 << 20
	exchangeTimeout  = time.Minute
	minExchangePause = 2 * time.Second
	maxExchangePause = 30 * time.Second
)

// epochExchanges limits the exchanges by the peer's public key.
type epochExchanges struct {
	accepted sync.Map // keys with an accepted exchange in progress

	mu      sync.Mutex
	first   time.Time
	repeats backoff.Repeats[string]
}

// allowProof reports whether a proof may be sent to or read from a peer. It backs off while neither side advances.
func (h *Host) allowProof(t *tls.Conn, own, other uint64) bool {
	x, peer := &h.exchanges, t.ConnectionState().PeerCertificates[0]
	x.mu.Lock()
	if x.first.IsZero() {
		x.first = time.Now()
	}
	ok, warn := x.repeats.Allow(time.Since(x.first), string(peer.RawSubjectPublicKeyInfo), own+min(own, other))
	x.mu.Unlock()
	if !ok {
		h.count.refused.Add(1)
	}
	if warn {
		h.logger.Warn("a peer repeats an epoch exchange without progress; backing off",
			"peer", peer.Subject.CommonName, "address", t.RemoteAddr().String(), "epoch", own, "peer_epoch", other)
	}
	return ok
}

// offerEpochs runs until the host stops or the replica leaves the cluster.
func (h *Host) offerEpochs(p *peer) {
	for pause := minExchangePause; p.membership.Load() == peerActive; {
		if !h.sleep(pause) {
			return
		}
		if !p.connected() && !p.shaping.cut() && h.dialEpochs(h.member(p.member.First)) {
			pause = min(2*pause, maxExchangePause)
		} else {
			pause = minExchangePause
		}
	}
}

// dialEpochs reports whether the member's address accepted a connection.
func (h *Host) dialEpochs(m *Member) bool {
	ctx, cancel := context.WithTimeout(h.ctx, h.limits.Handshake)
	defer cancel()
	raw, err := h.rawDial(ctx, m)
	if err != nil || !h.conns.add(raw) {
		return false
	}
	defer h.conns.remove(raw)
	defer raw.Close()
	cfg := h.tlsConfig(func(*Member) {})
	cfg.NextProtos = []string{epochsProtocol}
	if t := tls.Client(raw, cfg); t.HandshakeContext(ctx) == nil && t.ConnectionState().NegotiatedProtocol == epochsProtocol {
		h.exchangeEpochs(t)
	}
	return true
}

// acceptEpochs allows one exchange per key, so that a revoked key cannot crowd out the members. Limits.Pending bounds
// their total.
func (h *Host) acceptEpochs(t *tls.Conn) {
	key := string(t.ConnectionState().PeerCertificates[0].RawSubjectPublicKeyInfo)
	if _, busy := h.exchanges.accepted.LoadOrStore(key, nil); !busy {
		defer h.exchanges.accepted.Delete(key)
		h.exchangeEpochs(t)
	}
}

// exchangeEpochs sends this side's epoch number, and then the proof if the other side is behind. Errors are left to the
// next attempt.
func (h *Host) exchangeEpochs(t *tls.Conn) {
	defer t.Close()
	own, other := h.cfg.Epochs.Current(), uint64(0)
	if t.SetDeadline(time.Now().Add(exchangeTimeout)) != nil || binary.Write(t, binary.BigEndian, own) != nil || binary.Read(t, binary.BigEndian, &other) != nil {
		return
	}
	if own == other || !h.allowProof(t, own, other) {
		return
	}
	if own > other {
		_, _ = t.Write(h.cfg.Epochs.After(other))
	} else if proof, err := io.ReadAll(io.LimitReader(t, maxEpochProof)); err == nil {
		h.cfg.Epochs.Learn(proof)
	}
}
