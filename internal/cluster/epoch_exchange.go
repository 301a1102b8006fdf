// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"crypto/rand"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// maxLinksPerExchange is the maximum number of epoch links that peers exchange at once.
const maxLinksPerExchange = 64

// epochExchange implements nettcp.Epochs.
type epochExchange struct {
	system  *System
	onLearn func(all []epoch.Link)
}

// EpochExchange returns the value for nettcp.Config.Epochs in a client process. When a peer sends later epochs, the
// process's clients adopt them within seconds.
func (x *System) EpochExchange() nettcp.Epochs {
	return NewEpochExchange(x, func(all []epoch.Link) { OfferEpochs(x, all) })
}

// NewEpochExchange returns a value for nettcp.Config.Epochs. Whenever a peer sends a valid proof of later epochs, the
// returned exchange calls onLearn with the whole chain of epochs.
func NewEpochExchange(x *System, onLearn func(all []epoch.Link)) nettcp.Epochs {
	return &epochExchange{x, onLearn}
}

// OfferEpochs makes a verified chain of epochs available to the nodes of this process, which poll for it.
func OfferEpochs(x *System, links []epoch.Link) { x.linksFromPeers.Store(&links) }

// Current implements nettcp.Epochs.
func (e *epochExchange) Current() uint64 {
	r, _ := LatestEpoch(e.system)
	return r.Epoch
}

// After implements nettcp.Epochs.
func (e *epochExchange) After(number uint64) []byte {
	_, links := LatestEpoch(e.system)
	links = links[min(number, uint64(len(links))):]
	proof, _ := epoch.Save(links[:min(len(links), maxLinksPerExchange)]) // links always encode
	return proof
}

// Learn implements nettcp.Epochs.
func (e *epochExchange) Learn(proof []byte) {
	later, err := epoch.Saved(proof)
	if err != nil || len(later) == 0 || len(later) > maxLinksPerExchange {
		return
	}
	record, links := LatestEpoch(e.system)
	verifier, err := e.system.Verifier()
	if err != nil {
		return
	}
	if _, err := epoch.Prove(record, later, verifier); err == nil {
		e.onLearn(slices.Concat(links, later))
	}
}

// Verifier returns an Auth that is only useful for verifying the cluster's signatures, because its private keys are
// random.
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

// EpochStore is a process's own copy of EpochsFile. It is safe for concurrent use.
type EpochStore struct {
	Path string

	mu             sync.Mutex
	savedLinkCount int // length of the saved chain
}

// Save writes a chain of epochs unless a chain of at least that length has been saved.
func (f *EpochStore) Save(links []epoch.Link) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(links) <= f.savedLinkCount {
		return nil
	}
	err := saveEpochs(f.Path, links)
	if err == nil {
		f.savedLinkCount = len(links)
	}
	return err
}
