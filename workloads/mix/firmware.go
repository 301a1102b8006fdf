// SPDX-License-Identifier: Apache-2.0

package mix

import "github.com/edgebft/edgebft/workloads/market"

// devicesPerRollout is the number of devices per model that have accounts and acknowledge new firmware.
const devicesPerRollout = 8

// firmwareRollout is a session that releases new firmware for a device model. The maker announces the firmware, and the
// devices install it. The owner of the last device then buys a feature.
type firmwareRollout struct {
	modelIndex  int
	version     uint32
	imageHash   market.Hash
	pendingAcks int
}

const (
	stepAnnounce uint8 = iota
	stepAck
	stepUnlock
)

func (g *Generator) startRollout() bool {
	n := min(g.shard.oems.n, g.shard.deviceAccounts.n)
	from := g.uniform(n)
	for i := range min(n, 32) {
		if m := (from + i) % n; !g.rolloutActive[m] {
			g.rolloutActive[m] = true
			g.schedule(0, &firmwareRollout{modelIndex: m}, g.account(g.shard.oems, m), stepAnnounce, 0)
			return true
		}
	}
	return false
}

func (s *firmwareRollout) buildPayload(g *Generator, step uint8, device int) (market.Payload, []market.Signer) {
	maker, model := &g.account(g.shard.oems, s.modelIndex).wallet, modelID(g.cfg.Shard, s.modelIndex)
	switch step {
	case stepAnnounce: // derive the version from the nonce, so that it exceeds the versions of earlier runs
		s.version, s.imageHash = uint32(maker.Nonce+1), deriveSalt(maker.Seed, model, maker.Nonce)
		return &market.FirmwareAnnounce{Model: model, Version: s.version, ImageHash: s.imageHash, Size: 1 << 20}, nil
	case stepAck:
		return &market.FirmwareAck{Device: g.shard.devices[device].id, Version: s.version, ImageHash: s.imageHash}, nil
	}
	return &market.FeatureUnlock{Device: g.shard.devices[device].id, Feature: 1, Until: uint64(g.clockMS() + topicAccessMS), Price: 200},
		[]market.Signer{maker.Signer(market.RoleCounterparty)}
}

func (s *firmwareRollout) onResult(g *Generator, j *job, code market.Code, _ []byte) {
	if code != market.OK {
		g.stats.GivenUp++
	}
	switch {
	case j.step == stepAnnounce && code == market.OK:
		for d := s.modelIndex; d < g.shard.deviceAccounts.n; d += g.shard.oems.n {
			s.pendingAcks++
			g.schedule(g.clockMS()+g.randomDelayMS(), s, g.account(g.shard.deviceAccounts, d), stepAck, d)
		}
	case j.step == stepAck:
		if s.pendingAcks--; s.pendingAcks == 0 {
			g.schedule(0, s, g.account(g.shard.users, g.shard.devices[j.arg].owner), stepUnlock, j.arg)
		}
	default:
		g.rolloutActive[s.modelIndex] = false
	}
}
