// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/edgebft/edgebft/protocols"
)

// These names are for the tests over package kvstore, which imports this package through the marketplace.
var (
	NewRequest = request
	ReplayOn   = (*Executor).replay
)

func NewPanicJournal() protocols.Journal {
	return panicJournal{panics: map[uint64][]protocols.Digest{}}
}

func NewExecutorOver(t *testing.T, app protocols.Application, journal protocols.Journal) *Executor {
	x := newMicroExecutor(newDiskEnv(t))
	x.app = app
	x.UseJournal(journal)
	return x
}
