// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/url"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/system/warn"
	"github.com/edgebft/edgebft/portal/client"
)

// Lists have no proofs, so a portal could hide a party's duties or invent terms. A party with several portals therefore
// reads its lists from all of them, and proves each record on which they differ.

const (
	// listTimeout is the time within which a correct portal responds. If a portal takes longer than listWait, its
	// previous response is used.
	listTimeout = 2 * time.Second
	listWait    = 250 * time.Millisecond
	// maxRefuted bounds the proofs that one portal's false entries cause, and maxListed the memory for its list.
	maxRefuted = 8
	maxListed  = 1 << 14
)

// withUnprovedTimeout bounds the time for responses that have no proof. The portal in use could otherwise keep a party
// from its duties by withholding one.
func (p *party) withUnprovedTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if len(p.portals) > 1 {
		return context.WithTimeout(ctx, listTimeout/2)
	}
	return ctx, func() {}
}

// listing caches the responses of a party's portals for one list path.
type listing[T any] struct {
	mu      sync.Mutex
	answers []listAnswer[T] // by portal
	last    []T             // the previous result
}

type listAnswer[T any] struct {
	records []T
	applied uint64
	err     error
	pending bool // a newer request is under way
}

// refresh asks all portals that have answered their previous request, and returns the latest answers.
func (l *listing[T]) refresh(ctx context.Context, portals []*client.Client, path string) []listAnswer[T] {
	wait := listWait
	if l.mu.Lock(); l.answers == nil {
		l.answers, wait = make([]listAnswer[T], len(portals)), listTimeout
	}
	var running sync.WaitGroup
	for i, portal := range portals {
		if l.answers[i].pending {
			continue
		}
		l.answers[i].pending = true
		running.Go(func() {
			a := readList[T](ctx, portal, path)
			l.mu.Lock()
			defer l.mu.Unlock()
			l.answers[i] = a
		})
	}
	l.mu.Unlock()
	waiting, done := context.WithTimeout(ctx, wait)
	go func() {
		running.Wait()
		done()
	}()
	<-waiting.Done()
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.answers)
}

// readList reads all pages of a list. Unlike forEachItem, it does not retry.
func readList[T any](ctx context.Context, portal *client.Client, path string) (a listAnswer[T]) {
	ctx, cancel := context.WithTimeout(warn.To(ctx, io.Discard), 5*listTimeout)
	defer cancel()
	for after := ""; len(a.records) < maxListed; {
		var x page[T]
		a.err = portal.Get(ctx, path+after, &x)
		a.records, a.applied = append(a.records, x.Items...), cmp.Or(a.applied, x.Applied)
		if after = "&after=" + url.QueryEscape(x.Next); a.err != nil || x.Next == "" {
			break
		}
	}
	return a
}

// fetchList returns the wanted records of a list. route returns the path of a record, or "" if it is not wanted.
func fetchList[T any](ctx context.Context, p *party, path string, route func(*T) string,
) (list []T, applied uint64, err error) {
	if len(p.portals) > 1 {
		stored, _ := p.listings.LoadOrStore(path, new(listing[T]))
		l := stored.(*listing[T])
		answers := slices.DeleteFunc(l.refresh(ctx, p.portals, path), func(a listAnswer[T]) bool {
			_, responded := errors.AsType[*client.Problem](a.err)
			return a.err != nil && !responded // ignore portals that are down: the correct portal is assumed to respond
		})
		if slices.ContainsFunc(answers, func(a listAnswer[T]) bool { return a.err == nil && a.applied != 0 }) {
			return l.merge(ctx, p.client, answers, route)
		}
	}
	applied, err = forEachItem(ctx, p.client, path, func(x T) {
		if route(&x) != "" {
			list = append(list, x)
		}
	})
	return list, applied, err
}

// merge accepts the records that all portals have just reported alike, and reads the others with their proofs. It
// also rereads the records of the previous result, so that none is lost while the correct portal is slow.
func (l *listing[T]) merge(ctx context.Context, c *client.Client, answers []listAnswer[T], route func(*T) string,
) (list []T, applied uint64, err error) {
	first, votes := make(map[string]*T), make(map[string]int)
	for i, a := range answers {
		if a.applied != 0 {
			applied = min(cmp.Or(applied, a.applied), a.applied)
		}
		for _, x := range a.records {
			path := route(&x)
			if first[path] = cmp.Or(first[path], &x); !a.pending && votes[path] == i && reflect.DeepEqual(first[path], &x) {
				votes[path]++
			}
		}
	}
	l.mu.Lock()
	sources := append(answers, listAnswer[T]{records: l.last})
	l.mu.Unlock()
	seen := map[string]bool{"": true}
	for i, a := range sources {
		refuted := 0
		for _, x := range a.records {
			path := route(&x)
			if seen[path] || refuted == maxRefuted && i < len(answers) {
				continue
			}
			if seen[path] = true; votes[path] < len(answers) {
				x = *new(T)
				if err := getWithRetry(ctx, c, path, &x); err != nil && !isNotFound(err) {
					return nil, 0, err
				}
			}
			if route(&x) == path {
				list = append(list, x)
			} else {
				refuted++
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = slices.Clone(list)
	return list, applied, nil
}
