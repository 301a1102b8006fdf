// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/workloads/market"
)

// tradePortals are the portals of a round: up to two hostile ones, and then the correct one.
type tradePortals struct {
	urls   string
	faults []string
	// On average, one in requestsPerFault requests gets a fault. Except for submissions, the first faultFreeRequests
	// requests get none.
	requestsPerFault, faultFreeRequests int
	recordedResponses                   map[string]*httptest.ResponseRecorder
	// noStreams makes the portals refuse event streams, as if other programs at the same address had used up the limit.
	noStreams bool
	mayHang   bool

	descriptions map[string][]byte
	device       http.HandlerFunc // serves the requests that the portal would relay to a device
	onSubmit     func()
}

var portalFaultKinds = []string{
	"drop", "forge receipt", "forge rejection", "hold back", "delay", "hang", "error", "stale", "false fields",
	"withhold events", "forge events",
}

func (r *tradeRound) openPortals() {
	r.descriptions, r.recordedResponses = map[string][]byte{}, map[string]*httptest.ResponseRecorder{}
	r.urls = portaltest.InMemory(r.t, http.HandlerFunc(r.serveCorrectly))
	if r.seed%5 != 4 {
		return
	}
	for range r.oneOf(1, 1, 2) {
		r.urls = portaltest.InMemory(r.t, http.HandlerFunc(r.serveWithFaults)) + "," + r.urls
	}
	for range r.oneOf(1, 2, 5) {
		r.faults = append(r.faults, portalFaultKinds[r.IntN(len(portalFaultKinds))])
	}
	// Always include a fault that affects transactions, because few requests are transactions.
	r.faults = append(r.faults, portalFaultKinds[r.IntN(4)])
	r.requestsPerFault, r.faultFreeRequests = int(r.oneOf(1, 1, 3)), int(r.oneOf(0, 12, 30))
}

func (r *tradeRound) serveCorrectly(w http.ResponseWriter, q *http.Request) {
	r.mu.Lock()
	path := q.URL.Path
	switch {
	case r.noStreams && path == "/v1/events":
		w.WriteHeader(http.StatusTooManyRequests)
	case r.descriptions[path] != nil:
		_, _ = w.Write(r.descriptions[path])
	case strings.HasSuffix(path, "/offer"), strings.HasSuffix(path, "/promises"), strings.HasSuffix(path, "/close"):
		r.device(w, q)
	default:
		if q.Method == http.MethodPost && r.onSubmit != nil {
			r.onSubmit()
		}
		defer r.portal.ServeHTTP(w, q)
	}
	r.mu.Unlock()
}

var jsonFieldPattern = regexp.MustCompile(`"\w+":("\d{1,20}"|"[a-z]{4,10}"|\d+)`)

func (r *tradeRound) serveWithFaults(w http.ResponseWriter, q *http.Request) {
	body, _ := io.ReadAll(q.Body)
	forward := func(ctx context.Context) *httptest.ResponseRecorder {
		response, twin := httptest.NewRecorder(), q.Clone(ctx)
		twin.Body = io.NopCloser(bytes.NewReader(body))
		r.serveCorrectly(response, twin)
		return response
	}
	x, _, _ := market.DecodeTx(body)
	submits, streams := q.URL.Path == "/v1/transactions", q.URL.Path == "/v1/events"
	r.mu.Lock()
	possible := slices.DeleteFunc(slices.Clone(r.faults), func(fault string) bool {
		return !submits && slices.Index(portalFaultKinds, fault) < 4 || !streams && strings.HasSuffix(fault, "events")
	})
	fault, random := "none", r.IntN(1<<20)
	if r.faultFreeRequests--; (r.faultFreeRequests < 0 || submits) && len(possible) > 0 && r.IntN(r.requestsPerFault) == 0 {
		fault = possible[r.IntN(len(possible))]
	}
	r.coverage["portal: "+fault]++
	r.mu.Unlock()
	switch fault {
	case "hold back":
		time.AfterFunc(time.Duration(random%50)*time.Second, func() {
			if r.ctx.Err() == nil {
				forward(r.ctx)
			}
		})
		fallthrough
	case "forge rejection":
		if fault == "forge rejection" && random%3 > 0 {
			forward(q.Context())
		}
		codes := []market.Code{market.ErrNonceReplay, market.ErrExpired, market.ErrFee, market.ErrPhase}
		w.WriteHeader(http.StatusConflict)
		fmt.Fprintf(w, `{"code":%d,"nextNonce":"%d"}`, codes[random%4], x.Nonce+1)
		return
	case "drop", "forge receipt":
		fmt.Fprintf(w, `{"certified":%v,"applied":"999999999"}`, fault != "drop")
		return
	case "error":
		w.WriteHeader([]int{403, 404, 429, 500, 503}[random%5])
		fmt.Fprint(w, "{}")
		return
	case "forge events":
		r.forgeEvents(w, q)
		return
	case "hang", "withhold events":
		<-q.Context().Done()
		return
	case "delay":
		_ = ctxtime.Sleep(q.Context(), 1900*time.Millisecond)
	}
	if streams {
		r.serveCorrectly(w, q)
		return
	}
	response := forward(q.Context())
	r.mu.Lock()
	defer r.mu.Unlock()
	if old := r.recordedResponses[q.URL.String()]; fault == "stale" && old != nil {
		response = old
	}
	r.recordedResponses[q.URL.String()] = response
	text := response.Body.String()
	if fault == "false fields" {
		text = jsonFieldPattern.ReplaceAllStringFunc(text, r.falsify)
	}
	w.WriteHeader(response.Code)
	fmt.Fprint(w, text)
}

func (r *tradeRound) falsify(field string) string {
	switch name, value, _ := strings.Cut(field, ":"); {
	case r.IntN(4) != 0:
		return field
	case value[0] != '"':
		return fmt.Sprintf("%s:%d", name, r.IntN(400))
	case value[1] > '9':
		return fmt.Sprintf("%s:%q", name, []string{"commit", "reveal", "failed", "open", "closed"}[r.IntN(5)])
	default:
		return fmt.Sprintf(`%s:"%d"`, name, r.drawNumber(0, 90, r.drawOpponent(), 5*dayMS))
	}
}

func (r *tradeRound) forgeEvents(w http.ResponseWriter, q *http.Request) {
	for ctxtime.Sleep(q.Context(), 2*time.Second) == nil {
		r.mu.Lock()
		object := "junk"
		if len(r.auctions) > 0 && r.IntN(8) != 0 {
			object = fmt.Sprintf("%x", r.auctions[r.IntN(len(r.auctions))])
		}
		fmt.Fprintf(w, "event: auctionAwarded\nid: %d.0\ndata: {\"object\":%q,\"account\":\"%d\",\"applied\":\"%d\"}\n\n",
			r.Uint32(), object, r.drawOpponent(), r.drawNumber(1))
		r.mu.Unlock()
		w.(http.Flusher).Flush()
	}
}
