// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxEpochLinks is the maximum number of validator reconfigurations in a response. Each takes about 1 kB.
const maxEpochLinks = 64

// epochs is the history of validator reconfigurations. docs/reference/http-api.md describes how to verify it.
type epochs struct {
	Epoch    uint64     `doc:"Latest epoch known to this portal."`
	Founders founders   `doc:"The validators of epoch 0. They are those of the genesis, unless the marketplace was restored from a backup after they had changed."`
	Links    []handover `doc:"Up to 64 reconfigurations, starting at the requested epoch."`
}

// founders describes the validators of epoch 0.
type founders struct {
	Faults uint32
	Keys   []market.Key
}

// handover is the signed statement with which the validators of an epoch end that epoch and name the next one.
type handover struct {
	Applied    uint64
	State      market.Hash
	Record     plain.Hex   `doc:"Record of the next epoch, in MessagePack."`
	Signatures []certifier `doc:"Validators are identified by ID here, not by their index in the epoch."`
}

func (s *server) addEpochRoutes() {
	if s.options.Epochs == nil {
		return
	}
	registerGet(s, "epochs", "/v1/epochs", "List validator reconfigurations with their proofs", func(in *struct {
		From number `query:"from" doc:"The last epoch whose validators you know."`
	},
	) (epochs, error) {
		first, links := s.options.Epochs()
		x := epochs{Epoch: uint64(len(links)), Founders: founders{Faults: first.F}, Links: []handover{}}
		for i := range first.Members {
			x.Founders.Keys = append(x.Founders.Keys, market.Key(first.Members[i].Verify))
		}
		links = links[min(in.From.Value, x.Epoch):]
		for i := range links[:min(len(links), maxEpochLinks)] {
			l, err := handoverOf(&links[i])
			if err != nil {
				return x, err
			}
			x.Links = append(x.Links, l)
		}
		return x, nil
	})
}

func handoverOf(l *epoch.Link) (handover, error) {
	record, err := l.Record.MarshalMsg(nil)
	x := handover{Applied: l.Applied, State: market.Hash(l.State), Record: record}
	for i, signer := range l.Signers {
		x.Signatures = append(x.Signatures, certifier{int32(signer), l.Signatures[i]})
	}
	return x, err
}
