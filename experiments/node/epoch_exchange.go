// SPDX-License-Identifier: Apache-2.0

package node

import (
	"crypto/rand"
	"errors"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// errMissedEpochs ends an incarnation of a replica that has learned of reconfigurations while it had no quorum.
var errMissedEpochs = errors.New("this replica has missed reconfigurations")

// maxExchanged bounds the links of one exchange.
const maxExchanged = 64

// epochExchange implements nettcp.Epochs.
type epochExchange struct {
	system  *System
	onLearn func(all []epoch.Link)
}

// EpochExchange returns the nettcp.Config.Epochs of a client process. Its clients adopt what it learns within seconds.
func (x *System) EpochExchange() nettcp.Epochs {
	return &epochExchange{x, func(all []epoch.Link) { x.exchanged.Store(&all) }}
}

// Current implements nettcp.Epochs.
func (e *epochExchange) Current() uint64 {
	r, _ := e.system.latest()
	return r.Epoch
}

// After implements nettcp.Epochs.
func (e *epochExchange) After(number uint64) []byte {
	_, links := e.system.latest()
	links = links[min(number, uint64(len(links))):]
	proof, _ := epoch.Save(links[:min(len(links), maxExchanged)]) // links always encode
	return proof
}

// Learn implements nettcp.Epochs.
func (e *epochExchange) Learn(proof []byte) {
	later, err := epoch.Saved(proof)
	if err != nil || len(later) == 0 || len(later) > maxExchanged {
		return
	}
	record, links := e.system.latest()
	verifier, err := e.system.Verifier()
	if err != nil {
		return
	}
	if _, err := epoch.Prove(record, later, verifier); err == nil {
		e.onLearn(slices.Concat(links, later))
	}
}

// Verifier returns an Auth that verifies the cluster's signatures. Its own keys are random.
func (x *System) Verifier() (protocols.Auth, error) {
	var seed [32]byte
	if _, err := rand.Read(seed[:]); err != nil {
		return nil, err
	}
	d := x.Directory
	keys, err := auth.Algorithms{MAC: d.MAC, Signatures: d.Signatures}.Process(d.Cluster, seed, d)
	if err != nil {
		return nil, err
	}
	return auth.New(keys(protocols.FirstClient), "", nil), nil
}

// epochsFile is a process's own copy of EpochsFile. It is safe for concurrent use.
type epochsFile struct {
	path  string
	mu    sync.Mutex
	saved int // links
}

func (f *epochsFile) save(links []epoch.Link) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(links) <= f.saved {
		return nil
	}
	err := saveEpochs(f.path, links)
	if err == nil {
		f.saved = len(links)
	}
	return err
}
