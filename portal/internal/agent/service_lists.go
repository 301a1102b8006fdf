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

	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/portal/client"
)

// Lists have no proofs, so a portal could omit a service in which a party must act, or invent a service's terms. A
// party with several portals therefore reads each list from all portals. Where the portals differ, it reads the record
// with a proof.

const (
	// listTimeout is the time within which a correct portal responds. If a portal takes longer than maxWaitForFreshList,
	// the party uses that portal's previous response.
	listTimeout         = 2 * time.Second
	maxWaitForFreshList = 250 * time.Millisecond
	// maxDisprovedEntries limits how many entries of one portal's list may be contradicted by proofs. At the limit, the
	// rest of that list is ignored. maxListEntries bounds the number of entries that are read from one portal.
	maxDisprovedEntries = 8
	maxListEntries      = 1 << 14
)

// withUnprovedReadTimeout returns a context with a short timeout, for requests whose responses have no proof. The
// portal in use could otherwise block the party's work by never responding. With only one portal, no timeout applies.
func (p *party) withUnprovedReadTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if len(p.portals) > 1 {
		return context.WithTimeout(ctx, listTimeout/2)
	}
	return ctx, func() {}
}

// listCache caches the responses of a party's portals for one list path.
type listCache[T any] struct {
	mu         sync.Mutex
	answers    []listAnswer[T] // by portal
	lastResult []T             // the previous result
}

type listAnswer[T any] struct {
	records        []T
	ledgerHeight   uint64
	err            error
	refreshPending bool // a newer request is under way
}

// refresh requests the list from every portal that has answered the previous request, and returns the latest answers.
func (l *listCache[T]) refresh(ctx context.Context, portals []*client.Client, path string) []listAnswer[T] {
	wait := maxWaitForFreshList
	if l.mu.Lock(); l.answers == nil {
		l.answers, wait = make([]listAnswer[T], len(portals)), listTimeout
	}
	var running sync.WaitGroup
	for i, portal := range portals {
		if l.answers[i].refreshPending {
			continue
		}
		l.answers[i].refreshPending = true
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
	for after := ""; len(a.records) < maxListEntries; {
		var x page[T]
		a.err = portal.Get(ctx, path+after, &x)
		a.records, a.ledgerHeight = append(a.records, x.Items...), cmp.Or(a.ledgerHeight, x.Applied)
		if after = "&after=" + url.QueryEscape(x.Next); a.err != nil || x.Next == "" {
			break
		}
	}
	return a
}

// fetchList fetches a list and filters it. The callback route returns the API path of a record to keep, or "" to drop
// the record.
func fetchList[T any](ctx context.Context, p *party, path string, route func(*T) string,
) (list []T, applied uint64, err error) {
	if len(p.portals) > 1 {
		stored, _ := p.listCaches.LoadOrStore(path, new(listCache[T]))
		l := stored.(*listCache[T])
		answers := slices.DeleteFunc(l.refresh(ctx, p.portals, path), func(a listAnswer[T]) bool {
			_, responded := errors.AsType[*client.Problem](a.err)
			return a.err != nil && !responded // ignore portals that are down: the correct portal is assumed to respond
		})
		if slices.ContainsFunc(answers, func(a listAnswer[T]) bool { return a.err == nil && a.ledgerHeight != 0 }) {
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

// merge combines the portals' lists. It accepts a record on which the current responses of all portals agree, and reads
// every other record with its proof. It also rereads the records of the previous result, so that no record is lost
// while the correct portal is slow.
func (l *listCache[T]) merge(ctx context.Context, c *client.Client, answers []listAnswer[T], route func(*T) string,
) (list []T, applied uint64, err error) {
	first, votes := make(map[string]*T), make(map[string]int)
	for i, a := range answers {
		if a.ledgerHeight != 0 {
			applied = min(cmp.Or(applied, a.ledgerHeight), a.ledgerHeight)
		}
		for _, x := range a.records {
			path := route(&x)
			if first[path] = cmp.Or(first[path], &x); !a.refreshPending && votes[path] == i &&
				reflect.DeepEqual(first[path], &x) {
				votes[path]++
			}
		}
	}
	l.mu.Lock()
	sources := append(answers, listAnswer[T]{records: l.lastResult})
	l.mu.Unlock()
	seen := map[string]bool{"": true}
	for i, a := range sources {
		refuted := 0
		for _, x := range a.records {
			path := route(&x)
			if seen[path] || refuted == maxDisprovedEntries && i < len(answers) {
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
	l.lastResult = slices.Clone(list)
	return list, applied, nil
}
