// SPDX-License-Identifier: Apache-2.0

package page

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/portal/internal/monitor"
)

// consensusView is the template data for the upper part of the operator's page, which shows the state of consensus.
type consensusView struct {
	monitor.Snapshot
	Throughput, Latency string
	Changes             []consensusChange // the latest first
	// Buttons is true if the page shows buttons that stop and restart validators. MayStop is false while f validators are
	// down.
	Buttons, MayStop bool
}

type consensusChange struct{ Label, Age string }

func (s *server) consensusData() *consensusView {
	if s.options.Consensus == nil {
		return nil
	}
	x := &consensusView{
		Snapshot: s.options.Consensus(), Throughput: "–", Latency: "–", Buttons: s.options.SetValidator != nil,
	}
	sum := 0.0
	for i, sample := range x.Samples[max(0, len(x.Samples)-10):] {
		sum += sample.Throughput
		x.Throughput = fmt.Sprintf("%.1f tx/s", sum/float64(i+1))
		if sample.Latency != nil {
			x.Latency = fmt.Sprintf("%.1f ms", *sample.Latency)
		}
	}
	for _, e := range slices.Backward(x.Events[max(0, len(x.Events)-6):]) {
		x.Changes = append(x.Changes,
			consensusChange{e.Label, formatAgo(s.options.Now().Sub(time.UnixMilli(int64(1000 * e.Time))))})
	}
	down := 0
	for _, v := range x.Validators {
		if !v.Up {
			down++
		}
	}
	x.MayStop = down < x.F
	return x
}

func (s *server) addConsensusRoutes() {
	if s.options.Consensus != nil {
		s.mux.HandleFunc("GET /operator/history", s.serveConsensusHistory)
	}
	if s.options.SetValidator != nil {
		s.mux.Handle("POST /operator/validators/{id}/stop", protectDemoControl(s.setValidatorHandler(false)))
		s.mux.Handle("POST /operator/validators/{id}/restart", protectDemoControl(s.setValidatorHandler(true)))
	}
}

func (s *server) serveConsensusHistory(w http.ResponseWriter, _ *http.Request) {
	x := s.options.Consensus()
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(map[string]any{"samples": x.Samples, "events": x.Events}) // the client may have left
}

func (s *server) setValidatorHandler(running bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.Atoi(r.PathValue("id"))
		if err != nil {
			http.Error(w, fmt.Sprintf("%q is not a valid validator number", r.PathValue("id")), http.StatusBadRequest)
			return
		}
		err = s.options.SetValidator(r.Context(), id, running)
		if exit.Code(err) == exit.Usage { // a refusal, whose text is meant for the visitor
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		if err != nil {
			s.options.Log.Warn("cannot stop or restart a validator", "validator", id, "error", err)
			text := "validator %d was not stopped."
			if running {
				text = "validator %d did not restart."
			}
			http.Error(w, fmt.Sprintf(text, id)+" The portal's log has the cause.", http.StatusConflict)
			return
		}
		http.Redirect(w, r, "/operator", http.StatusSeeOther)
	}
}
