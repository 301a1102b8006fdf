// SPDX-License-Identifier: Apache-2.0

package mix

import "github.com/edgebft/edgebft/workloads/market"

// rolloutDevices is the number of devices per model that have accounts and acknowledge new firmware.
const rolloutDevices = 8

// rollout is a new version of a model's firmware: its maker announces it, devices install it, and the owner of
// the last one buys a feature.
type rollout struct {
	model   int
	version uint32
	image   market.Hash
	pending int
}

const (
	stepAnnounce uint8 = iota
	stepAck
	stepUnlock
)

func (g *Generator) startRollout() bool {
	n := min(g.c.oems.n, g.c.deviceAccounts.n)
	from := g.uniform(n)
	for i := range min(n, 32) {
		if m := (from + i) % n; !g.rolling[m] {
			g.rolling[m] = true
			g.after(0, &rollout{model: m}, g.account(g.c.oems, m), stepAnnounce, 0)
			return true
		}
	}
	return false
}

func (s *rollout) payload(g *Generator, step uint8, device int) (market.Payload, []market.Signer) {
	maker, model := &g.account(g.c.oems, s.model).w, modelID(g.cfg.Shard, s.model)
	switch step {
	case stepAnnounce: // the nonce keeps versions increasing, even after an earlier load
		s.version, s.image = uint32(maker.Nonce+1), salt(maker.Seed, model, maker.Nonce)
		return &market.FirmwareAnnounce{Model: model, Version: s.version, ImageHash: s.image, Size: 1 << 20}, nil
	case stepAck:
		return &market.FirmwareAck{Device: g.c.devices[device].id, Version: s.version, ImageHash: s.image}, nil
	}
	return &market.FeatureUnlock{Device: g.c.devices[device].id, Feature: 1, Until: uint64(g.clock() + topicMS), Price: 200},
		[]market.Signer{maker.Signer(market.RoleCounterparty)}
}

func (s *rollout) result(g *Generator, j *job, code market.Code, _ []byte) {
	if code != market.OK {
		g.stats.GivenUp++
	}
	switch {
	case j.step == stepAnnounce && code == market.OK:
		for d := s.model; d < g.c.deviceAccounts.n; d += g.c.oems.n {
			s.pending++
			g.after(g.clock()+g.pause(), s, g.account(g.c.deviceAccounts, d), stepAck, d)
		}
	case j.step == stepAck:
		if s.pending--; s.pending == 0 {
			g.after(0, s, g.account(g.c.users, g.c.devices[j.arg].owner), stepUnlock, j.arg)
		}
	default:
		g.rolling[s.model] = false
	}
}
